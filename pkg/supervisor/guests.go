package supervisor

import (
	"cmp"
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/guests"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// This file connects a supervisor to the guests.Watcher, which asks the hosts' instance monitors.

// newGuestWatcher also connects the host monitor to the watcher's marks.
func (s *Supervisor) newGuestWatcher() *guests.Watcher {
	s.monitor.Marks = s.reportedMarks
	return guests.New(guests.Options{
		State:    guestHosts{s.facts, s.account, s.gates.Has, s.readVetoes},
		Monitors: s.monitors, Nova: s.Nova, Rules: s.Policy.Rules.Restarts, MayLackMonitors: !s.ExpectsMonitors(),
		HangRules: s.Policy.Rules.Hangs, BetterSupervisor: s.betterSupervisor,
		OnStart: s.verifyStart, DeleteMarks: s.deleteRetired, Observer: s.Observer, Now: s.Now, Log: s.Log,
	})
}

// guestHosts implements guests.State.
type guestHosts struct {
	facts      *facts.Facts
	account    func() hostmonitor.Account
	hasGate    func(node string) bool
	readVetoes func(ctx context.Context, r record.Record, host string) (permit.Vetoes, error)
}

func (g guestHosts) Hosts() []hostmonitor.HostState {
	hosts := slices.Clone(g.account().Hosts)
	for n, h := range hosts {
		if g.hasGate(h.Node) {
			hosts[n].UnseenSince = g.facts.Sightings.UnseenSince(h.Node, g.facts.Now())
		}
	}
	return hosts
}

func (g guestHosts) MayRestart(ctx context.Context, h hostmonitor.HostState) (bool, error) {
	view, err := g.facts.ViewNow(ctx)
	if err != nil || !view.Quorum || g.facts.Rank(view) > 0 {
		return false, err
	}
	vetoes, err := g.readVetoes(ctx, record.Record{Host: g.account().Plugs[h.Node], Node: h.Node}, h.Service.Host)
	return err == nil && (vetoes | permit.OfView(view, h.Node)).Allow(permit.RestartGuest), err
}

// guestFindings returns the watcher's latest result, which is empty if there is no watcher.
func (s *Supervisor) guestFindings() *guests.Findings {
	if s.guests == nil {
		return &guests.Findings{}
	}
	return s.guests.Findings()
}

// guestReports returns what the instance monitors show now.
func (s *Supervisor) guestReports() history.GuestReports { return s.guestFindings().GuestReports }

// awaitMonitors waits until guestReports has the first reports, if there are instance monitors.
func (s *Supervisor) awaitMonitors(ctx context.Context) {
	if s.guests != nil {
		s.guests.AwaitFirstRound(ctx)
	}
}

// avoidedHosts returns Nova's names of the hosts that get an instance only if no other host takes it.
func (s *Supervisor) avoidedHosts() []string {
	hosts := slices.Concat(s.account().Census.Unhealthy, s.guestFindings().Avoided)
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// withGuestFindings adds what the instance monitors show to the entries of status. The entries that page stay apart,
// since only the reader has all others: see status.Build.
func (s *Supervisor) withGuestFindings(hosts []status.Host) []status.Host {
	found := s.guestFindings()
	for n, h := range hosts {
		hosts[n].WaitingFor, hosts[n].Instances = found.Answer(h.WaitingFor), slices.Clone(h.Instances)
		if h.Phase == record.Evacuating {
			hosts[n].GuestsRunning = found.Leftovers[cmp.Or(h.Node, h.Host)]
		}
		for k, i := range h.Instances {
			hosts[n].Instances[k].Why = found.Answer(i.Why)
		}
	}
	hosts = status.WithUnprotected(hosts, found.Entries)
	for _, e := range found.Entries {
		if e.Phase == status.Guests {
			hosts = append(hosts, e)
		}
	}
	return hosts
}
