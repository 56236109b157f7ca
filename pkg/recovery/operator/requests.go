package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Admit returns hosts to service now, with the instances that remain on them, and waits for the results. A host that is
// kept off is powered on first. It refuses a host in maintenance. On success each host is up in Nova, and enabled unless
// an operator disabled it; its instances are started and its record is deleted. An error describes
// what blocks the supervisors.
func (o Commands) Admit(ctx context.Context, hosts ...string) error {
	return o.request(ctx, record.RequestAdmit, hosts, o.checkAdmit)
}

// target is a host for which a request is made.
type target struct {
	name string // as the operator gave it
	lookupResult
	compute nova.Service
	// needed is false if the host is already as the request would leave it.
	needed bool
}

func (t target) asHost() Host {
	h := Host{Name: t.name, Service: t.compute, Recorded: t.record != nil}
	if h.Recorded {
		h.Record = *t.record
	}
	return h
}

// request checks all hosts, then stores all requests, and only then waits. A host that returns may end a storm hold, and
// the supervisors would evacuate any host whose request is not stored by then. For the same reason, nothing is stored
// if one host fails its check.
func (o Commands) request(ctx context.Context, request record.OperatorRequest, hosts []string,
	check func(context.Context, string, lookupResult) (target, error)) error {
	in, err := takeInventory(ctx, o.Nova, o.Records, o.Domain)
	if err != nil {
		return err
	}
	targets, refusals := make([]target, len(hosts)), make([]error, len(hosts))
	for n, host := range hosts {
		var f lookupResult
		if f, refusals[n] = in.find(host); refusals[n] == nil {
			targets[n], refusals[n] = check(ctx, host, f)
		}
	}
	switch err := errors.Join(refusals...); {
	case err != nil && len(hosts) > 1:
		return fmt.Errorf("%w\nNothing was changed, for any of the hosts", err)
	case err != nil:
		return err
	}
	if request == record.RequestAdmit {
		if err := o.waiveProofs(ctx); err != nil {
			return err
		}
	}
	results := &results{Commands: o}
	var stored []pending
	storing := context.WithoutCancel(ctx) // Ctrl-C must not leave the requests half stored
	for _, t := range targets {
		r, waits, err := o.store(storing, t, request)
		if err != nil {
			storing = ctx // the CIB may be gone, and each further attempt would run into its timeout
		}
		if waits {
			stored = append(stored, pending{t.name, r, r})
		} else {
			results.finish(t.name, err)
		}
	}
	return results.await(ctx, stored)
}

// await sees that a supervisor runs, and follows the stored requests.
func (r *results) await(ctx context.Context, stored []pending) error {
	if len(stored) > 0 && r.StartSupervisor != nil {
		if err := r.StartSupervisor(); err != nil {
			return err
		}
	}
	return r.follow(ctx, stored)
}

func (o Commands) checkAdmit(ctx context.Context, host string, f lookupResult) (target, error) {
	if f.unresolved != nil { // because of that record, a gate would keep the host's nova-compute from starting
		return target{}, fmt.Errorf("host %s: it is not known yet whether the record of %s also belongs to this host. Run "+
			"'nova-evac host %[1]s' to merge the records, or 'nova-evac forget %[2]s' to delete the other one",
			host, f.unresolved.Host)
	}
	service, err := f.service(host)
	t := target{host, f, service, true}
	if err == nil {
		err = o.CheckAdmit(ctx, t.asHost())
	}
	switch {
	case err != nil:
	case service.Host == "":
		err = fmt.Errorf("host %s: the name matches no unique host in Nova, so it cannot return to service; "+
			"'nova-evac forget %[1]s' deletes its record", host)
	case f.record != nil:
		err = o.checkRecord(t, *f.record, record.RequestAdmit)
	case o.Rebooted[service.Host].Off > 0:
	case service.Up && !service.ForcedDown && !service.Marked():
		t.needed = false
	case !service.Up && !service.ForcedDown: // otherwise the supervisors check its instances
		err = o.checkLiveMigrations(ctx, service.Host)
	}
	return t, err
}

// checkRecord returns an error if a request must not be written into r. The supervisors take a request in a record that
// asks for a purge as proof of the purge, so the operator must have confirmed it.
func (o Commands) checkRecord(t target, r record.Stored, request record.OperatorRequest) error {
	switch {
	case r.PurgeDue && !o.PurgeConfirmed[t.name]:
		return fmt.Errorf("host %s: %s", t.name, r.TextForAdmit(cmp.Or(t.compute.Host, r.Host)))
	case request == record.RequestForget && hasEvacuator(r):
		return beingEvacuatedError(t.name, r, true)
	}
	return nil
}

// checkLiveMigrations returns an error if a live migration may have left the guest of one of host's instances on its
// destination. Booting the dead host would start a second copy (split brain).
func (o Commands) checkLiveMigrations(ctx context.Context, host string) error {
	servers, err := o.Nova.Servers(ctx, host)
	if err != nil {
		return err
	}
	migrations, err := o.Nova.LiveMigrations(ctx, host, servers, o.Now())
	if err != nil || len(migrations) == 0 {
		return err
	}
	id := slices.Min(slices.Collect(maps.Keys(migrations)))
	return fmt.Errorf("host %s: instance %s was being live-migrated to %s, and may be running "+
		"there. Booting the host would start a second copy (split brain). Evacuate the host first: nova-evac host "+
		"--fence %[1]s", host, id, migrations[id].Dest)
}

// store writes a request into all records of a host, and creates one if there is none. waits is false, without an
// error, if nothing remains to be done.
func (o Commands) store(
	ctx context.Context, t target, request record.OperatorRequest,
) (r record.Stored, waits bool, err error) {
	if !t.needed && request == record.RequestAdmit && t.compute.MayEnable(nova.Admit) {
		return r, false, o.Nova.Enable(ctx, t.compute)
	}
	if !t.needed {
		return r, false, nil
	}
	for _, other := range t.others {
		_, _, err := store.Modify(ctx, o.Records, other.Host, func(r record.Stored, found bool) (record.Record, bool) {
			return r.WithRequest(request, o.Now()), found && r.Err == nil && o.checkRecord(t, r, request) == nil
		})
		if err != nil {
			return r, false, err
		}
	}
	name, node, recorded := t.compute.Host, "", t.record != nil
	if recorded {
		name = t.record.Host
	} else if o.Node != nil {
		if node, err = o.Node(ctx, name, t.name); err != nil {
			return r, false, err
		}
	}
	reboot := o.Rebooted[t.compute.Host]
	if request == record.RequestForget && t.compute.OutOfService() { // what is forgotten then is its fencing
		reboot = Reboot{}
	}
	var refused error
	var repeated *record.Stored
	r, written, err := store.Modify(ctx, o.Records, name, func(r record.Stored, found bool) (record.Record, bool) {
		next := r.Record
		refused = o.checkRecord(t, r, request)
		switch {
		case refused != nil:
			return next, false
		case found && r.Err == nil && r.Request == request:
			// A write would restart the time after which the host is overdue.
			repeated = &r
			return next.WithRequest(request, r.Updated), r.RequestHadPowerOn // the host may be off again
		case !found && recorded:
			return next, false // a supervisor has returned the host to service
		case !found && reboot.Off > 0 && t.compute.Up:
			next = record.NewlyRebooted(name, node, reboot.Outage, reboot.Off, record.Stamp{At: o.Now()})
		case reboot.follows(r) && t.compute.Up && !t.compute.OutOfService():
			next = r.RebootedAgain(reboot.Outage, reboot.Off, record.Stamp{At: o.Now()})
		case !found:
			next = newRecord(t.compute, node, o.Now())
		case r.Err != nil:
			next = r.FencedUnreadable(r.Node, record.Stamp{At: o.Now()})
		}
		return next.WithRequest(request, o.Now()), true
	})
	if repeated != nil && !written && err == nil {
		return *repeated, true, nil
	}
	return r, written && err == nil, cmp.Or(err, refused)
}

// newRecord builds a record for a host that has none, from its Nova marker if there is one.
func newRecord(service nova.Service, node string, now time.Time) record.Record {
	if marker, fenced := service.FencingMarker(); fenced {
		marker.Node = cmp.Or(marker.Node, node)
		return record.FromMarker(service.Host, marker, now)
	}
	r := record.NewlyFenced(service.Host, node, record.Stamp{At: now.Add(-assumedOutage)})
	r.Updated = now
	if service.ForcedDown { // evacuations may be in progress, and must finish first
		return r
	}
	return r.WithPhase(record.Returning) // the host was never forced down, so its instances remain on it
}

// assumedOutage is how long a host without a record is assumed to have been down. Before it returns to service, the
// supervisors check the evacuations from it within that period.
const assumedOutage = 24 * time.Hour
