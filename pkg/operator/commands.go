// Package operator has the commands with which an operator steers an evacuation: host, hold, resume, admit and forget.
// They write to the records and never change Nova; the supervisors carry them out.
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

// ErrNoRecord: the host has no record.
var ErrNoRecord = errors.New("there is no record of the host: it was not fenced, or returned to service")

// Commands writes into the records what an operator wants. The supervisors carry it out.
type Commands struct {
	Records cib.Records
	// Nova is asked, and never changed. Hold and Resume do not need it.
	Nova   evacuate.Nova
	Domain string
	Now    func() time.Time
	// Members says who is in the cluster; nil if there is no cluster.
	Members interface {
		View(ctx context.Context) (cluster.View, error)
	}
	// Node returns the cluster's node of the host that has one of these names; empty if the host is no node. Node is
	// nil if there is no cluster.
	Node func(ctx context.Context, names ...string) (string, error)
	// APITimeout is how long a request can live inside Nova's API before it takes effect.
	APITimeout time.Duration
	// Work starts a supervisor in this process, if none runs in the cluster. It is called when the wish is written: a
	// supervisor that ran before would evacuate a host that is to be forgotten. Optional.
	Work func() error
	// Notice is told what Admit and Forget wait for. Optional.
	Notice func(text string)
}

// Hold keeps a host's evacuation from beginning, or stops it. Nova finishes what is under way. The host's record shows
// the reason, if there is one.
func (o Commands) Hold(ctx context.Context, host, reason string) error {
	return o.change(ctx, host, func(r record.Record) (record.Record, error) {
		if !r.Unfinished() {
			return r, fmt.Errorf("it is %s: there is nothing to hold", r.Phase)
		}
		if r.Hold == record.HeldByName { // an operator's hold would hide that nobody knows which host it is
			return r, fmt.Errorf("it is held already. %s", r.Status)
		}
		return r.Held(record.HeldByOperator, record.Join(record.OperatorHoldMessage(r.Host, reason)), o.Now()), nil
	})
}

// Resume has a host evacuated whose evacuation is held, for whatever reason. If the host is on, the operator vouches
// that the instances still on it do not run there. If the cluster does not know the owner's node any more, the operator
// vouches that the owner is dead.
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
				return r, notKnownYet(host, r.Host)
			}
			r.NameConfirmed = true
		}
		if held {
			r = r.Held(record.Resumed, record.AwaitingOwner, o.Now())
		}
		return r, nil
	})
}

func (o Commands) change(ctx context.Context, host string, to func(record.Record) (record.Record, error)) error {
	all, err := o.Records.Query(ctx)
	if err != nil {
		return err
	}
	meant := hostname.Recorded(all, host)
	switch {
	case len(meant) == 0:
		return fmt.Errorf("host %s: %w", host, ErrNoRecord)
	case len(meant) > 1:
		return severalMeant(host, meant)
	}
	var refused error
	_, _, err = cib.Modify(ctx, o.Records, meant[0].Host, func(r cib.Stored, found bool) (next record.Record, write bool) {
		switch {
		case !found:
			refused = ErrNoRecord
		case r.Err != nil:
			refused = r.Err
		default:
			next, refused = to(r.Record)
		}
		return next, refused == nil
	})
	if refused != nil {
		return fmt.Errorf("host %s: %w", host, refused)
	}
	return err
}

func severalMeant(host string, meant []cib.Stored) error {
	return fmt.Errorf("host %s: the name fits the records of %s: say which", host, hostname.Hosts(meant))
}

// Find returns a host's record and its nova-compute. It is no error if the host has no record, or if Nova does not know
// the host.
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

// service returns the nova-compute of the host that was found under a name. It is empty if Nova does not tell which
// host the record means.
func (f found) service(name string) (nova.Service, error) {
	switch {
	case f.record == nil && f.unclear != nil:
		return nova.Service{}, notKnownYet(name, f.unclear.Host)
	case f.record == nil:
		return f.match.Service, f.match.Err()
	case f.match.State == hostname.Unique && f.cloud.Of(f.record.Record).State == hostname.Unique:
		return f.match.Service, nil
	}
	return nova.Service{}, nil
}

// notKnownYet returns the error that a record is held, and that nobody knows yet whether the record is of this host.
func notKnownYet(host, recorded string) error {
	return fmt.Errorf("host %s: nobody knows yet whether the record of %s is its: 'nova-evac status' says why; "+
		"if you mean that record, say %[2]s", host, recorded)
}

// Admit has a host return to service now, with the instances that are still on it. Nova then has the host up, and
// enabled unless an operator disabled it. The instances are started, and the record is deleted. A host that is kept off
// is powered on first. An error says what keeps the supervisors from it.
func (o Commands) Admit(ctx context.Context, host string) error {
	f, err := findHost(ctx, o.Nova, o.Records, host, o.Domain)
	if err != nil {
		return err
	}
	if f.unclear != nil { // because of that record, a gate would keep the host's nova-compute from starting
		return fmt.Errorf("host %s: nobody knows yet whether the record of %s is its, too: "+
			"'nova-evac host %[1]s' makes them one, 'nova-evac forget %[2]s' drops the other", host, f.unclear.Host)
	}
	service, err := f.service(host)
	switch {
	case err != nil:
		return err
	case service.Host == "":
		return fmt.Errorf("host %s: Nova does not say which host it is, so it cannot return to service; 'nova-evac forget %[1]s' drops its record", host)
	case f.record == nil && service.Up && !service.ForcedDown && (service.Enabled || !service.DisabledByUs()):
		return nil
	case f.record == nil && !service.Up && !service.ForcedDown: // otherwise the supervisors look at its instances
		if err := o.movedAway(ctx, service.Host); err != nil {
			return err
		}
	}
	return o.request(ctx, host, f, service, record.RequestAdmit)
}

// movedAway returns an error if an instance was being live-migrated from a host when that host died. The instance may
// run on the other host, and a start of the dead host would start it a second time.
func (o Commands) movedAway(ctx context.Context, host string) error {
	moving, err := o.Nova.LiveMigrations(ctx, host, o.Now())
	if err != nil || len(moving) == 0 {
		return err
	}
	id := slices.Min(slices.Collect(maps.Keys(moving)))
	return fmt.Errorf("host %s: instance %s was moving from it to %s when it died, and may run there. A start of the host would "+
		"start it twice: have its instances evacuated first: nova-evac host --fence %[1]s", host, id, moving[id])
}

// Forget has a host's record dropped. In Nova the host stays forced down and disabled, but the reason is no longer
// nova-evac's, so that no supervisor writes the record again.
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

// request writes a wish into all records of a host, and waits until it is carried out.
func (o Commands) request(ctx context.Context, host string, f found, service nova.Service, request record.OperatorRequest) error {
	for _, other := range f.others {
		_, _, err := cib.Modify(ctx, o.Records, other.Host, func(r cib.Stored, found bool) (record.Record, bool) {
			return r.WithRequest(request, o.Now()), found && r.Err == nil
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
	r, written, err := cib.Modify(ctx, o.Records, name, func(r cib.Stored, found bool) (record.Record, bool) {
		next := r.Record
		switch {
		case !found && recorded:
			return next, false // a supervisor has let the host in
		case !found:
			next = unrecorded(service, node, o.Now())
		case r.Err != nil:
			next = r.FencedUnreadable(r.Node, record.Stamp{At: o.Now()})
		}
		return next.WithRequest(request, o.Now()), true
	})
	if err != nil || !written {
		return err
	}
	if o.Work != nil {
		if err := o.Work(); err != nil {
			return err
		}
	}
	return o.follow(ctx, host, r)
}

// unrecorded returns a record for a host that has none.
func unrecorded(service nova.Service, node string, now time.Time) record.Record {
	if told, fenced := service.FencingMarker(); fenced {
		told.Node = cmp.Or(told.Node, node)
		return record.FromMarker(service.Host, told, now)
	}
	r := record.NewlyFenced(service.Host, node, record.Stamp{At: now.Add(-longDown)})
	if r.Updated = now; service.ForcedDown { // its instances may be on their way, and have to arrive first
		return r
	}
	return r.WithPhase(record.Returning) // Nova was not told that the host is dead, so its instances stay on it
}

// longDown is how long a host without a record may have been down. Before it is let in, the supervisors look at the
// evacuations from it since then.
const longDown = 24 * time.Hour

const (
	// followEvery is the pause between two looks at the record of a host that has a wish.
	followEvery = time.Second
	// patience is how long a command waits while its wish makes no progress. The supervisors go on after that.
	patience = 2 * time.Minute
)

// follow waits until the wish in a record is carried out, and tells Notice what the supervisors wait for. An error says
// why the wish was not carried out.
func (o Commands) follow(ctx context.Context, host string, r cib.Stored) error {
	last, changed := r, o.Now()
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("host %s: %w; the supervisors go on: 'nova-evac status' shows it", host, context.Cause(ctx))
		case <-tick.C:
		}
		all, err := o.Records.Query(ctx)
		now, found := cib.Find(all, r.Host)
		switch late := o.Now().Sub(changed) > patience+o.APITimeout; {
		case err != nil && late:
			return err
		case err != nil:
		case !found:
			return nil
		case now.Request != r.Request && now.Phase == record.Returning && now.Failed > 0: // the host is in service
			if o.Notice != nil {
				o.Notice(now.Status.String())
			}
			return nil
		case now.Gen != r.Gen && now.Request != r.Request:
			return fmt.Errorf("host %s: it was fenced again", host)
		case now.Request != r.Request:
			return fmt.Errorf("host %s: %s", host, now.Status)
		case late && now.Phase == last.Phase && now.Done == last.Done && now.Power == last.Power:
			return fmt.Errorf("host %s: %s The supervisors go on: 'nova-evac status' shows it", host, now.Status)
		default:
			if o.Notice != nil && now.Status != last.Status && now.Status.Reason != record.ReasonAwaitingOwner && !now.Status.IsZero() {
				o.Notice(now.Status.String())
			}
			if now.Phase != last.Phase || now.Done != last.Done || now.Power != last.Power {
				changed = o.Now()
			}
			last = now
		}
	}
}
