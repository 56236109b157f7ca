package supervisor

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
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file tells an evacuation what the cluster knows about other compute hosts, and Nova does not.

const (
	// destinationPollInterval is the interval at which an evacuating supervisor checks the other hosts, and
	// destinationViewMaxAge how old its view of the cluster may be then. Only the controller that has a remote node's
	// connection gets an alert of its loss.
	destinationPollInterval, destinationViewMaxAge = time.Second, 2 * time.Second
)

// watchDestinations keeps the view of the cluster and the probes of fenced hosts current while this supervisor has
// claims, until ctx ends. It ignores errors: its callers then work with older facts, and the other loops log them.
func (s *Supervisor) watchDestinations(ctx context.Context) {
	for range loop.Every(ctx, destinationPollInterval, loop.AfterInterval) {
		if s.claims.count() == 0 {
			continue
		}
		_, _ = s.facts.View(ctx, s.facts.Views.Affordable(destinationViewMaxAge))
		s.facts.ObserveGates(ctx)
		unseen := slices.DeleteFunc(slices.Clone(s.facts.CachedRecords()), func(r record.Stored) bool {
			off := s.powerWasCut(r) || s.Broker != nil && r.Err == nil && r.Power == record.PowerOff
			return !off || s.facts.Probes.WasOff(r.Record) || s.claims.of(r.Host) != nil
		})
		nodes := map[string]string{}
		for _, r := range unseen {
			nodes[r.NodeName()] = ""
		}
		if results, err := s.facts.Probe(ctx, nodes); err == nil {
			for _, r := range unseen {
				s.facts.ObserveFenced(r.Record, results[r.NodeName()])
			}
		}
	}
}

// lostHosts returns Nova's names of the hosts that the cluster has just lost or fenced, or that are in maintenance,
// and to which Nova's scheduler would still send instances.
// Until Pacemaker or Nova detects a failure, the host can still be chosen.
func (s *Supervisor) lostHosts(services []nova.Service) []string {
	// It is called before every request, and usually no loss is recent.
	directory := sync.OnceValue(func() hostname.Directory { return s.facts.Directory(services) })
	now := s.Now()
	recent := func(since time.Time) bool { return now.Sub(since) < facts.LostHostTimeout }
	var hosts []string
	add := func(m hostname.Match) {
		if m.State == hostname.Unique && history.Usable(m.Service) {
			hosts = append(hosts, m.Service.Host)
		}
	}
	for _, r := range s.facts.CachedRecords() {
		if r.Err == nil && r.Power == record.PowerOff && recent(s.facts.FencedBy(r.Record)) {
			add(directory().Of(r.Record))
		}
	}
	view, account := s.facts.Views.Last(), s.account()
	for node, since := range s.facts.Views.LostNodes() {
		// Each attempt to connect to a spared host looks like a new loss.
		if !recent(since) || !recent(cmp.Or(account.SparedAt[node], since)) || account.Heard[node] {
			continue
		}
		m := directory().Named(cmp.Or(account.Plugs[node], node))
		// Pacemaker shows even a dead remote node as online while it tries to connect.
		heardSince := directory().Clock.LocalFencing(since).PossiblyBefore(history.Stamp(m.Service.Updated))
		if !view.Nodes[node].Live() || !heardSince {
			add(m)
		}
	}
	if roster := s.lastRoster(); roster.HasMaintenance() { // the disabler has seen these services, and is about to act
		for host, service := range roster.InMaintenance(directory()) {
			if history.Usable(service) {
				hosts = append(hosts, host)
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// fencedHosts returns what this supervisor knows about the fenced hosts, for an owner and an observer alike.
func (s *Supervisor) fencedHosts(directory hostname.Directory) evacuate.FencedHosts {
	maybeRunning := s.facts.MaybeRunning(directory)
	for host, write := range s.lastWrites() { // a rebuild may have started a guest there
		maybeRunning[host] = maybeRunning[host] || write.IsCurrent
	}
	return evacuate.FencedHosts{
		PoweredOn: s.facts.PoweredOn(directory), MaybeRunning: maybeRunning,
		KeptOff: s.keptOffHosts(directory), QueuePurgeable: s.queues.Purgeable(directory), Unhealthy: s.avoidedHosts(),
		Controllers: s.facts.Controllers.Fencings(), GuestReports: s.guestReports(),
	}
}

// keptOffHosts returns the value of history.Snapshot.KeptOff. Every version powers such a host on only after
// queuedRebuild has found nothing, and any supervisor can do that check, so the promise holds across a failover.
func (s *Supervisor) keptOffHosts(directory hostname.Directory) map[string]bool {
	return directory.HostsWhereAll(s.facts.CachedRecords(), func(r record.Stored) bool {
		return s.isKeptByPower(r) || s.facts.IsKeptByGate(r)
	})
}

// isKeptByPower reports whether a host is off, and only a supervisor will power it on.
func (s *Supervisor) isKeptByPower(r record.Stored) bool {
	return !facts.MayStartSoon(r.Record) && s.powerWasCut(r) && s.controlsPower(r.Record) &&
		s.facts.Probes.JustOff(r.Record, s.Now()) && s.facts.Probes.IsOff(r.NodeName(), s.Now())
}

// powerWasCut reports whether a fence device has cut the power of a record's host, which has been off since. A host that
// an operator has confirmed to be off may have lost its supply, and boot when that returns.
func (s *Supervisor) powerWasCut(r record.Stored) bool {
	cut, known := s.account().PowerCuts[r.NodeName()]
	window := record.RepeatedFencingWindow
	if cut.NeedsRecord || cut.MayRun { // the hook writes before its fencing ends, and an operator after a sparing
		window = time.Second // the history may have whole seconds
	}
	return known && r.Err == nil && r.Power == record.PowerOff && s.facts.FencedAt(r.Record).Sub(cut.Completed) < window
}
