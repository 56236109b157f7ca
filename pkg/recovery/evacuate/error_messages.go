package evacuate

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file words the errors of the cloud and the cluster that block a recovery.

// ErrorMessage returns the status message for an error of Nova, Keystone or the cluster that blocks an evacuation.
func ErrorMessage(err error) record.Message {
	m := record.Message{Reason: record.ReasonNovaUnavailable, Next: "nova-evac keeps retrying."}
	switch d, isUnusable := nova.Diagnose(err); {
	case isUnusable:
		m.Problem, m.Action = d.Problem+".", d.Action()
	case errors.As(err, new(*nova.Error)):
		m.Problem = fmt.Sprintf("Nova refuses a request that nova-evac depends on (%s).", record.Foreign(err.Error()))
		m.Action = "To see what is missing: nova-evac check"
	default:
		// On a busy controller, Pacemaker's answer may be seconds late. A loss of quorum has an alert of its own.
		m.Reason = record.ReasonClusterUnavailable
		m.Problem = fmt.Sprintf("This controller cannot act in the cluster (%s).", record.Foreign(err.Error()))
		m.Action = "Check the cluster: crm_mon -1"
		return m.Transient()
	}
	return TransientIf(err, m)
}

// TransientIf marks the message about an error as transient if a service of the cloud has failed or is unreachable. A
// refusal does not end by itself.
func TransientIf(err error, m record.Message) record.Message {
	var e *nova.Error
	if !errors.As(err, &e) || e.Code == http.StatusUnauthorized || nova.IsDenied(err) ||
		errors.Is(err, nova.ErrNotFound) {
		return m
	}
	return m.Transient()
}
