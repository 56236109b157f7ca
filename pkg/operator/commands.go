// Package operator implements the commands with which an operator controls an evacuation: host, hold, resume, admit,
// forget and retry. They write to the records, and the supervisors carry them out.
package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// ErrNoRecord is returned for a host that has no record.
var ErrNoRecord = errors.New("there is no record of the host: it was not fenced, or returned to service")

// Commands writes operator requests and holds into the records. The supervisors carry them out.
type Commands struct {
	Records cib.Records
	// Nova is changed by Retry alone. Hold and Resume do not need it.
	Nova   evacuate.Nova
	Domain string
	Now    func() time.Time
	// Members provides the cluster's membership. It is nil if there is no cluster.
	Members interface {
		View(ctx context.Context) (cluster.View, error)
	}
	// Node returns the cluster node of the host that has one of these names, or "" if the host is not a node. Node is
	// nil if there is no cluster.
	Node func(ctx context.Context, names ...string) (string, error)
	// APITimeout is how long a request can remain inside Nova's API before it takes effect.
	APITimeout time.Duration
	// PurgeConfirmed is the operator's confirmation that the host's RPC queue is empty. Set it only if the operator
	// was shown a record that asks for the purge. Without it, Admit refuses such a record.
	PurgeConfirmed bool
	// StartSupervisor starts a supervisor in this process if none runs in the cluster. It is called only after the
	// request is written: a supervisor started earlier would evacuate a host that is to be forgotten. Optional.
	StartSupervisor func() error
	// Notice receives progress messages while Admit and Forget wait. Optional.
	Notice func(text string)
}

// Hold prevents a host's evacuation from starting, or stops it. Nova finishes the evacuations already in progress. The
// reason, which may be empty, appears in the host's record.
func (o Commands) Hold(ctx context.Context, host, reason string) error {
	return o.change(ctx, host, func(r record.Record) (record.Record, error) {
		if !r.Unfinished() {
			return r, fmt.Errorf("it is %s: there is nothing to hold", r.Phase)
		}
		if r.Hold == record.HeldByName { // an operator's hold would hide that the name is unresolved
			return r, fmt.Errorf("it is already held. %s", r.Status)
		}
		return r.Held(record.HeldByOperator, record.Join(record.OperatorHoldMessage(r.Host, reason)), o.Now()), nil
	})
}

// Resume releases the hold on a host's evacuation, whatever its cause. If the host is powered on, the operator vouches
// that the remaining instances do not run there. If the cluster no longer knows the owner's node, the operator vouches
// that the owner is dead.
func (o Commands) Resume(ctx context.Context, host string) error {
	var view cluster.View
	if o.Members != nil {
		var err error
		if view, err = o.Members.View(ctx); err != nil {
			return err
		}
	}
	return o.change(ctx, host, func(r record.Record) (record.Record, error) {
		held := r.OnHold() || r.Hold == record.HeldBySource || r.Unfinished() && r.Request != ""
		lost := r.Owner != "" && o.Members != nil && view.Owner(r.Owner) == cluster.OwnerNodeUnknown
		if !held && !lost {
			return r, errors.New("it is not held")
		}
		if lost {
			r = r.Disowned(o.Now())
		}
		if r.Hold == record.HeldByName {
			if !strings.EqualFold(host, r.Host) {
				return r, unresolvedRecordError(host, r.Host)
			}
			r.NameConfirmed = true
		}
		if held {
			r = r.Held(record.Resumed, record.AwaitingOwner, o.Now())
		}
		return r, nil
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
		return fmt.Errorf("host %s: %w", host, ErrNoRecord)
	case len(matches) > 1:
		return ambiguousNameError(host, matches)
	}
	var refused error
	_, _, err = cib.Modify(ctx, o.Records, matches[0].Host, func(r cib.Stored, found bool) (next record.Record, write bool) {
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

func ambiguousNameError(host string, matches []cib.Stored) error {
	return fmt.Errorf("host %s: the name matches the records of %s: use the full name", host, hostname.Hosts(matches))
}

// Find returns a host's record, whether it has one, and its nova-compute service. A missing record is not an error. If
// the host has a record but no unique match in Nova, service is the zero value.
func (o Commands) Find(ctx context.Context,
	host string) (r cib.Stored, recorded bool, service nova.Service, err error) {
	f, err := findHost(ctx, o.Nova, o.Records, host, o.Domain)
	if err != nil {
		return r, false, service, err
	}
	if service, err = f.service(host); err != nil || f.record == nil {
		return r, false, service, err
	}
	return *f.record, true, service, nil
}

// service returns the nova-compute service of the host that was looked up as name. It returns the zero value if the
// host's record matches no unique host in Nova.
func (f lookupResult) service(name string) (nova.Service, error) {
	switch {
	case f.record == nil && f.unresolved != nil:
		return nova.Service{}, unresolvedRecordError(name, f.unresolved.Host)
	case f.record == nil:
		return f.match.Service, f.match.Err()
	case f.match.State == hostname.Unique && f.cloud.Of(f.record.Record).State == hostname.Unique:
		return f.match.Service, nil
	}
	return nova.Service{}, nil
}

// unresolvedRecordError returns the error for a held record, named recorded, that may or may not belong to host.
func unresolvedRecordError(host, recorded string) error {
	return fmt.Errorf("host %s: it is not known yet whether the record of %s belongs to this host; 'nova-evac "+
		"status' shows why. To select that record, use the name %[2]s", host, recorded)
}

// Admit returns a host to service now, with the instances that remain on it, and waits for the result. A host that is
// kept off is powered on first. On success the host is up in Nova, and enabled unless an operator disabled it; its
// instances are started and its record is deleted. An error describes what blocks the supervisors.
func (o Commands) Admit(ctx context.Context, host string) error {
	f, err := findHost(ctx, o.Nova, o.Records, host, o.Domain)
	if err != nil {
		return err
	}
	if f.unresolved != nil { // because of that record, a gate would keep the host's nova-compute from starting
		return fmt.Errorf("host %s: it is not known yet whether the record of %s also belongs to this host. Run "+
			"'nova-evac host %[1]s' to merge the records, or 'nova-evac forget %[2]s' to delete the other one", host, f.unresolved.Host)
	}
	service, err := f.service(host)
	switch {
	case err != nil:
		return err
	case service.Host == "":
		return fmt.Errorf("host %s: the name matches no unique host in Nova, so it cannot return to service; "+
			"'nova-evac forget %[1]s' deletes its record", host)
	case f.record == nil && service.Up && !service.ForcedDown && (service.Enabled || !service.DisabledByUs()):
		return nil
	case f.record == nil && !service.Up && !service.ForcedDown: // otherwise the supervisors check its instances
		if err := o.checkLiveMigrations(ctx, service.Host); err != nil {
			return err
		}
	}
	return o.request(ctx, host, f, service, record.RequestAdmit)
}

// checkLiveMigrations returns an error if an instance was being live-migrated from host when host died. The instance
// may run on the destination, and booting the dead host would start a second copy (split brain).
func (o Commands) checkLiveMigrations(ctx context.Context, host string) error {
	migrations, err := o.Nova.LiveMigrations(ctx, host, o.Now())
	if err != nil || len(migrations) == 0 {
		return err
	}
	id := slices.Min(slices.Collect(maps.Keys(migrations)))
	return fmt.Errorf("host %s: instance %s was being live-migrated to %s when the host failed, and may be running "+
		"there. Booting the host would start a second copy (split brain). Evacuate the host first: nova-evac host "+
		"--fence %[1]s", host, id, migrations[id])
}

// Forget has the supervisors delete a host's record, and waits for the result. The host remains forced down and
// disabled in Nova, but the Nova marker is replaced, so that no supervisor restores the record.
func (o Commands) Forget(ctx context.Context, host string) error {
	f, err := findHost(ctx, o.Nova, o.Records, host, o.Domain)
	if err != nil {
		return err
	}
	service, err := f.service(host)
	if err != nil || f.record == nil && (service.Enabled || !service.DisabledByUs()) {
		return err
	}
	return o.request(ctx, host, f, service, record.RequestForget)
}

// request writes an operator request into all records of a host, creating one if there is none, and waits until the
// request is carried out.
func (o Commands) request(ctx context.Context, host string, f lookupResult, service nova.Service, request record.OperatorRequest) error {
	// The supervisors take an admit request in a record that asks for a purge as proof of the purge.
	unconfirmed := func(r cib.Stored) bool {
		return request == record.RequestAdmit && r.Status.Reason == record.ReasonQueuedRPC && !o.PurgeConfirmed
	}
	for _, other := range f.others {
		_, _, err := cib.Modify(ctx, o.Records, other.Host, func(r cib.Stored, found bool) (record.Record, bool) {
			return r.WithRequest(request, o.Now()), found && r.Err == nil && !unconfirmed(r)
		})
		if err != nil {
			return err
		}
	}
	name, node, recorded := service.Host, "", f.record != nil
	if recorded {
		name = f.record.Host
	} else if o.Node != nil {
		var err error
		if node, err = o.Node(ctx, name, host); err != nil {
			return err
		}
	}
	var refused error
	r, written, err := cib.Modify(ctx, o.Records, name, func(r cib.Stored, found bool) (record.Record, bool) {
		next := r.Record
		switch {
		case unconfirmed(r):
			refused = fmt.Errorf("host %s: %s", host, r.Status)
			return next, false
		case !found && recorded:
			return next, false // a supervisor has returned the host to service
		case !found:
			next = newRecord(service, node, o.Now())
		case r.Err != nil:
			next = r.FencedUnreadable(r.Node, record.Stamp{At: o.Now()})
		}
		return next.WithRequest(request, o.Now()), true
	})
	if err != nil || !written {
		return cmp.Or(err, refused)
	}
	if o.StartSupervisor != nil {
		if err := o.StartSupervisor(); err != nil {
			return err
		}
	}
	return o.follow(ctx, host, r)
}

// newRecord builds a record for a host that has none, from its Nova marker if there is one.
func newRecord(service nova.Service, node string, now time.Time) record.Record {
	if marker, fenced := service.FencingMarker(); fenced {
		marker.Node = cmp.Or(marker.Node, node)
		return record.FromMarker(service.Host, marker, now)
	}
	r := record.NewlyFenced(service.Host, node, record.Stamp{At: now.Add(-assumedOutage)})
	if r.Updated = now; service.ForcedDown { // evacuations may be in progress, and must finish first
		return r
	}
	return r.WithPhase(record.Returning) // the host was never forced down, so its instances remain on it
}

// assumedOutage is how long a host without a record is assumed to have been down. Before it returns to service, the
// supervisors check the evacuations from it within that period.
const assumedOutage = 24 * time.Hour

const (
	// followInterval is the interval at which follow polls the record.
	followInterval = time.Second
	// stallTimeout, plus APITimeout, is how long a command waits without progress. The supervisors continue after the
	// command has given up.
	stallTimeout = 2 * time.Minute
)

// follow waits until the request in r is carried out, and reports status changes to Notice. An error describes why the
// request was not carried out.
func (o Commands) follow(ctx context.Context, host string, r cib.Stored) error {
	last, changed := r, o.Now()
	tick := time.NewTicker(followInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("host %s: %w; the supervisors continue: "+
				"'nova-evac status' shows the progress", host, context.Cause(ctx))
		case <-tick.C:
		}
		all, err := o.Records.Query(ctx)
		current, found := cib.Find(all, r.Host)
		switch stalled := o.Now().Sub(changed) > stallTimeout+o.APITimeout; {
		case err != nil && stalled:
			return err
		case err != nil:
		case !found:
			return nil
		case current.Request != r.Request && current.Phase == record.Returning && current.Failed > 0: // the host is in service
			if o.Notice != nil {
				o.Notice(current.Status.String())
			}
			return nil
		case current.Gen != r.Gen && current.Request != r.Request:
			return fmt.Errorf("host %s: it was fenced again", host)
		case current.Request != r.Request:
			return fmt.Errorf("host %s: %s", host, current.Status)
		case stalled && current.Phase == last.Phase && current.Done == last.Done && current.Power == last.Power:
			return fmt.Errorf("host %s: %s The supervisors continue: "+
				"'nova-evac status' shows the progress", host, current.Status)
		default:
			if o.Notice != nil && current.Status != last.Status && current.Status.Reason != record.ReasonAwaitingOwner && !current.Status.IsZero() {
				o.Notice(current.Status.String())
			}
			if current.Phase != last.Phase || current.Done != last.Done || current.Power != last.Power {
				changed = o.Now()
			}
			last = current
		}
	}
}
