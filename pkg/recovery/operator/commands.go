// Package operator implements the commands with which an operator controls an evacuation: host, hold, resume, admit,
// forget, retry, disarm and arm. They write to the records, and the supervisors carry them out.
package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// Nova is the part of the Nova API that the commands use.
type Nova interface {
	evacuate.Nova
	Enable(ctx context.Context, service nova.Service) error
}

// ErrNoRecord is returned for a host that has no record.
var ErrNoRecord = errors.New("there is no record of the host: it was not fenced, or returned to service")

// Commands writes operator requests and holds into the records. The supervisors carry them out.
type Commands struct {
	Records store.Store
	// Nova is changed by Retry, and by Admit for a host that awaits its network. Hold and Resume do not need it.
	Nova   Nova
	Domain string
	Now    func() time.Time
	// Members provides the cluster's membership. It is nil if there is no cluster.
	Members interface {
		View(ctx context.Context) (cluster.View, error)
	}
	// Fencings returns the cluster's fencing history. It is nil if there is no cluster.
	Fencings func(ctx context.Context) ([]cluster.Fencing, error)
	// Node returns the cluster node of the host that has one of these names, or "" if the host is not a node. Node is
	// nil if there is no cluster.
	Node func(ctx context.Context, names ...string) (string, error)
	// Monitors is used only if AsksMonitors.
	Monitors     instancemonitor.Monitors
	AsksMonitors bool
	// APITimeout is how long a request can remain inside Nova's API before it takes effect.
	APITimeout time.Duration
	// PurgeConfirmed has the hosts, by the names given to Admit or Forget, of which the operator has stated that their
	// RPC queues are empty. Set it only for those that awaited the purge when they were shown to the operator. Both
	// commands refuse any other host that awaits one.
	PurgeConfirmed map[string]bool
	// DisksAtStake are those results of UnprovenDisks that the operator has seen and accepted. Admit waives their
	// proofs.
	DisksAtStake []verify.Verification
	// Rebooted are the hosts whose last boot has no record, by their names in Nova. Admit starts their guests, and
	// Forget leaves them off.
	Rebooted map[string]Reboot
	// StartSupervisor starts a supervisor in this process if none runs in the cluster. It is called only after the
	// requests are written: a supervisor started earlier would evacuate a host that is to be forgotten. Optional.
	StartSupervisor func() error
	// Notice receives progress messages while Admit and Forget wait, and Finished each host's result as soon as it is
	// known. Both are optional.
	Notice   func(host, text string)
	Finished func(host string, err error)
}

// Reboot describes a boot without a fencing that has left Off guests off.
type Reboot struct {
	Outage record.Outage
	Off    int
}

// follows reports whether the boot needs a record in place of r, which only remains of an earlier one.
func (b Reboot) follows(r record.Stored) bool {
	isRecorded := r.IsReboot() && !r.Outage.To.Before(b.Outage.To)
	return b.Off > 0 && r.Err == nil && r.AwaitsGuests() && r.Owner == "" && !isRecorded
}

// Hold keeps a host that is out of service from being switched on or off, until it is resumed or back in service. It
// also prevents the host's evacuation from starting, or stops it. Nova finishes the evacuations already in progress.
// The reason, which may be empty, appears in the host's record.
func (o Commands) Hold(ctx context.Context, host, reason string) error {
	return o.change(ctx, host, func(r record.Record) (record.Record, error) {
		switch {
		case r.ReportsGuestsDown():
			return r, errors.New("it is back in service: there is nothing to hold")
		case !r.Unfinished():
			return r.Held(record.HeldByOperator, record.Join(record.PowerHoldMessage(r, reason)), o.Now()), nil
		}
		if r.Hold == record.HeldByName { // an operator's hold would hide that the name is unresolved
			return r, fmt.Errorf("it is already held. %s", r.Status)
		}
		return r.Held(record.HeldByOperator, record.Join(record.OperatorHoldMessage(r.Host, reason)), o.Now()), nil
	})
}

// change applies update to the one record that matches the name host. If update returns an error, nothing is written.
func (o Commands) change(ctx context.Context, host string, update func(record.Record) (record.Record, error)) error {
	all, err := o.Records.Query(ctx)
	if err != nil {
		return err
	}
	matches := hostname.Recorded(all, host)
	switch {
	case len(matches) == 0:
		return fmt.Errorf("host %s: %w%s", host, ErrNoRecord, hostname.RecordedHint(host, all))
	case len(matches) > 1:
		return ambiguousNameError(host, matches)
	}
	var refused error
	_, _, err = store.Modify(ctx, o.Records, matches[0].Host, func(r record.Stored, found bool) (next record.Record, write bool) {
		switch {
		case !found:
			refused = ErrNoRecord
		case r.Err != nil:
			refused = r.Err
		default:
			next, refused = update(r.Record)
		}
		return next, refused == nil
	})
	if refused != nil {
		return fmt.Errorf("host %s: %w", host, refused)
	}
	return err
}

func ambiguousNameError(host string, matches []record.Stored) error {
	return fmt.Errorf("host %s: the name matches the records of %s: use the full name", host, hostname.Hosts(matches))
}
