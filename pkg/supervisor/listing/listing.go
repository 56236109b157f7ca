// Package listing adds to the status the instances that are still on the recorded hosts, for `status --instances`.
package listing

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// observeTimeout is the timeout for one look at Nova. Only a Nova that has answered within it is given the time that a
// long list takes.
const observeTimeout = 8 * time.Second

// concurrentListings is how many hosts' instances are listed at once.
const concurrentListings = 8

// Inspector is the part of *inspection.Inspector that a Lister uses.
type Inspector interface {
	StillDown(
		ctx context.Context, r record.Record, service nova.Service, settled map[string]bool,
	) ([]remedy.Instance, error)
}

// Lister lists instances. It changes nothing, and is safe for concurrent use.
type Lister struct {
	Nova      evacuate.Nova
	Records   store.Records
	Facts     *facts.Facts
	Inspector Inspector
	Policy    settings.Policy
	// Observation returns the means to judge a host's instances as its owner does. host is its name in Nova.
	Observation func(r record.Record, host string) evacuate.Observation
	// OwnListing returns the result of this supervisor's last poll for a record, if it owns that.
	OwnListing func(host string) (_ evacuate.Listing, isOwned bool)
	Now        func() time.Time
	Log        *logrus.Entry
}

// AddInstances adds their instances to the hosts with the given names, or to all. records has the hosts' records.
func (l *Lister) AddInstances(
	ctx context.Context, hosts []status.Host, records map[string]record.Record, names []string,
) {
	ctx, cancel := context.WithTimeout(ctx, control.ListTimeout)
	defer cancel()
	listServices := sync.OnceValues(func() ([]nova.Service, error) {
		ctx, cancel := context.WithTimeout(ctx, observeTimeout)
		defer cancel()
		return l.Nova.Services(ctx)
	})
	listings := parallel.Limited(concurrentListings)
	listed := slices.Clone(hosts)
	for _, h := range status.Named(hosts, names...) {
		r, isReadable := records[h.Host]
		hasAllMoved := !r.Unfinished() && r.Total > 0 && r.Failed+r.Skipped == 0
		if !isReadable || hasAllMoved {
			continue
		}
		n := slices.IndexFunc(hosts, func(other status.Host) bool { return other.Host == h.Host })
		services, err := listServices() // not in the goroutines: to wait for its lock would stop a simulated clock
		listings.Go(func() {
			listed[n] = l.listHost(ctx, h, r, services, err)
		})
	}
	listings.Wait()
	copy(hosts, listed)
}

// listHost returns a host with its instances, or with the reason why Nova has not shown them. err is that of
// the list of services.
func (l *Lister) listHost(
	ctx context.Context, h status.Host, r record.Record, services []nova.Service, err error,
) status.Host {
	if err == nil {
		h, err = l.withInstances(ctx, h, r, services)
	}
	if err != nil {
		l.Log.WithField("host", r.Host).Warnf("list the instances that are still on the host: %v", err)
		h.InstancesError = err.Error()
		if last, isOwned := l.OwnListing(r.Host); isOwned { // the owner's last poll is better than nothing
			h = withListing(h, last)
		}
	}
	return h
}

// withInstances lists a host's instances from Nova: those that are down if the host is in service, otherwise all that
// have not moved. The owner queries Nova like any other supervisor, so that all report the same.
func (l *Lister) withInstances(
	ctx context.Context, h status.Host, r record.Record, services []nova.Service,
) (status.Host, error) {
	m := l.Facts.Directory(services).Of(r)
	if m.State != hostname.Unique {
		return h, nil
	}
	if r.Unfinished() || !m.Service.Up {
		listing, err := l.Observation(r, m.Service.Host).Run(ctx, l.Nova, l.Policy.For(r), l.Now)
		if listing.Removal == record.RemovalSafe && !l.hasStayedPaused(ctx, r) {
			listing.Removal = record.RemovalWaits
		}
		return withListing(h, listing), err
	}
	down, err := l.Inspector.StillDown(ctx, r, m.Service, map[string]bool{})
	for _, i := range down {
		state := record.InstanceSkipped
		if i.Remedy.Manual() {
			state = record.InstanceFailed
		}
		h.Instances = append(h.Instances, status.Instance{ID: i.ID, Name: i.Name, State: state, Why: i.Why.String()})
	}
	return h, err
}

// hasStayedPaused reports whether an evacuation that was held without an owner still is, and has had no owner since. A
// list takes its time, and somebody may have resumed the evacuation meanwhile.
func (l *Lister) hasStayedPaused(ctx context.Context, before record.Record) bool {
	all, err := l.Records.Query(ctx)
	now, found := store.Find(all, before.Host)
	return err == nil && found && now.Err == nil &&
		now.IsPausedByOperator() && now.Claim == before.Claim && !now.Unconfirmed
}

// withListing returns a host with the instances of a listing.
func withListing(h status.Host, found evacuate.Listing) status.Host {
	var instances []status.Instance
	for _, i := range found.Instances {
		one := status.Instance{ID: i.ID, Name: i.Name, State: i.State, Cause: found.CauseOf(i),
			Why: found.Why[i.ID].String(), Dest: i.Dest, GuestOn: found.Leftovers[i.ID]}
		if !i.Began.IsZero() {
			one.Began = i.Began.String()
		}
		instances = append(instances, one)
	}
	return h.WithInstances(instances, found.Removal)
}
