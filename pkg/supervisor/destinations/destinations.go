// Package destinations tells an evacuation what the cluster knows about other compute hosts, and Nova does not: which
// have just been lost, and which of the fenced ones are off and will stay so.
package destinations

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
	"github.com/nova-evac/nova-evac/pkg/supervisor/parking"
	"github.com/nova-evac/nova-evac/pkg/supervisor/queues"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// pollInterval is the interval at which an evacuating supervisor checks the other hosts, and
	// viewMaxAge how old its view of the cluster may be then. Only the controller that has a remote node's
	// connection gets an alert of its loss.
	pollInterval, viewMaxAge = time.Second, 2 * time.Second
)

// Findings is the part of *findings.Latest that a Watcher uses.
type Findings interface {
	Account() hostmonitor.Account
	Roster() parking.Roster
	LastWrites() map[string]lifesign.Write
	AvoidedHosts() []string
	GuestReports() history.GuestReports
}

// Watcher watches the other hosts. It is safe for concurrent use.
type Watcher struct {
	Facts    *facts.Facts
	Findings Findings
	Queues   *queues.Purger
	// ControlsPower is that method of vetoes.Reader.
	ControlsPower func(record.Record) bool
	// HasClaims returns a channel that is closed while this supervisor has any claim.
	HasClaims func() <-chan struct{}
	// IsClaimed reports whether it has that of a record.
	IsClaimed func(host string) bool
	Now       func() time.Time
}

// Run keeps the view of the cluster and the probes of fenced hosts current while this supervisor has
// claims, until ctx ends. It ignores errors: its callers then work with older facts, and the other loops log them.
func (w *Watcher) Run(ctx context.Context) {
	for range loop.EveryWhile(ctx, pollInterval, w.HasClaims) {
		_, _ = w.Facts.View(ctx, w.Facts.Views.Affordable(viewMaxAge))
		w.Facts.ObserveGates(ctx)
		unseen := lists.Without(w.Facts.CachedRecords(), func(r record.Stored) bool {
			off := w.powerWasCut(r) || w.Queues.Broker != nil && r.Err == nil && r.Power == record.PowerOff
			return !off || w.Facts.Probes.WasOff(r.Record) || w.IsClaimed(r.Host)
		})
		nodes := map[string]string{}
		for _, r := range unseen {
			nodes[r.NodeName()] = ""
		}
		if results, err := w.Facts.Probe(ctx, nodes); err == nil {
			for _, r := range unseen {
				w.Facts.ObserveFenced(r.Record, results[r.NodeName()])
			}
		}
	}
}

// Lost returns Nova's names of the hosts that the cluster has just lost or fenced, or that are in maintenance,
// and to which Nova's scheduler would still send instances.
// Until Pacemaker or Nova detects a failure, the host can still be chosen.
func (w *Watcher) Lost(services []nova.Service) []string {
	// It is called before every request, and usually no loss is recent.
	directory := sync.OnceValue(func() hostname.Directory { return w.Facts.Directory(services) })
	now := w.Now()
	recent := func(since time.Time) bool { return now.Sub(since) < facts.LostHostTimeout }
	var hosts []string
	add := func(m hostname.Match) {
		if service, found := m.Current(); found && history.Usable(service) {
			hosts = append(hosts, service.Host)
		}
	}
	for _, r := range w.Facts.CachedRecords() {
		if r.Err == nil && r.Power == record.PowerOff && recent(w.Facts.FencedBy(r.Record)) {
			add(directory().Of(r.Record))
		}
	}
	view, account := w.Facts.Views.Last(), w.Findings.Account()
	for node, since := range w.Facts.Views.LostNodes() {
		// Each attempt to connect to a spared host looks like a new loss.
		if !recent(since) || !recent(cmp.Or(account.SparedAt[node], since)) || account.Heard[node] {
			continue
		}
		m := directory().RanAt(cmp.Or(account.Plugs[node], node), since)
		service, _ := m.Current()
		// Pacemaker shows even a dead remote node as online while it tries to connect.
		heardSince := directory().Clock.LocalFencing(since).PossiblyBefore(history.Stamp(service.Updated))
		if !view.Nodes[node].Live() || !heardSince {
			add(m)
		}
	}
	if roster := w.Findings.Roster(); roster.HasMaintenance() { // the disabler has seen these services, and is about to act
		for host, service := range roster.InMaintenance(directory(), now) {
			if history.Usable(service) {
				hosts = append(hosts, host)
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Fenced returns what this supervisor knows about the fenced hosts, for an owner and an observer alike.
func (w *Watcher) Fenced(directory hostname.Directory) evacuate.FencedHosts {
	maybeRunning := w.Facts.MaybeRunning(directory)
	for host, write := range w.Findings.LastWrites() { // a rebuild may have started a guest there
		maybeRunning[host] = maybeRunning[host] || write.IsCurrent
	}
	return evacuate.FencedHosts{
		PoweredOn: w.Facts.PoweredOn(directory), MaybeRunning: maybeRunning,
		KeptOff: w.keptOffHosts(directory), QueuePurgeable: w.Queues.Purgeable(directory), Unhealthy: w.Findings.AvoidedHosts(),
		Controllers: w.Facts.Controllers.Fencings(), GuestReports: w.Findings.GuestReports(),
	}
}

// keptOffHosts returns the value of history.Snapshot.KeptOff. Every version powers such a host on only after
// queuedRebuild has found nothing, and any supervisor can do that check, so the promise holds across a failover.
func (w *Watcher) keptOffHosts(directory hostname.Directory) map[string]bool {
	return directory.HostsWhereAll(w.Facts.CachedRecords(), func(r record.Stored) bool {
		return w.isKeptByPower(r) || w.Facts.IsKeptByGate(r)
	})
}

// isKeptByPower reports whether a host is off, and only a supervisor will power it on.
func (w *Watcher) isKeptByPower(r record.Stored) bool {
	return !facts.MayStartSoon(r.Record) && w.powerWasCut(r) && w.ControlsPower(r.Record) &&
		w.Facts.Probes.JustOff(r.Record, w.Now()) && w.Facts.Probes.IsOff(r.NodeName(), w.Now())
}

// powerWasCut reports whether a fence device has cut the power of a record's host, which has been off since. A host that
// an operator has confirmed to be off may have lost its supply, and boot when that returns.
func (w *Watcher) powerWasCut(r record.Stored) bool {
	cut, known := w.Findings.Account().PowerCuts[r.NodeName()]
	window := record.RepeatedFencingWindow
	if cut.NeedsRecord || cut.MayRun { // the hook writes before its fencing ends, and an operator after a sparing
		window = time.Second // the history may have whole seconds
	}
	return known && r.Err == nil && r.Power == record.PowerOff && w.Facts.FencedAt(r.Record).Sub(cut.Completed) < window
}
