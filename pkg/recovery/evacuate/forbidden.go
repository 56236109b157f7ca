package evacuate

import (
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// forbiddenMessage asks for an operator if Nova's policy refuses our user, or returns the zero Message. A first refusal
// does not count: the token may be older than the user's role, and the retry has a new one (see nova.Client.Ready).
func forbiddenMessage(plan Plan, s Situation) record.Message {
	isForbidden := func(i Verdict) bool {
		a := s.Attempts[i.ID]
		return a.Forbidden && a.Failures > 1 && i.State != record.InstanceRebuilding && i.Reason != HostAdmitted
	}
	if !slices.ContainsFunc(plan.Instances, isForbidden) {
		return record.Message{}
	}
	m := record.Message{
		Reason:  record.ReasonInstancesFailed,
		Problem: fmt.Sprintf("Nova's policy %s refuses nova-evac's user.", nova.EvacuationPolicy),
		Next:    "nova-evac keeps retrying.",
		Action:  "In Keystone, " + nova.GrantAdvice + ". Then: nova-evac check",
	}
	if s.CanReturn {
		m.Next = fmt.Sprintf("After a few attempts, the instances wait for %s to return, and start there.", s.History.Host)
	}
	return m
}
