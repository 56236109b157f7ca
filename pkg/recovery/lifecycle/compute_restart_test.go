package lifecycle

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

func TestWhenAHostRestartsItsNovaCompute(t *testing.T) {
	const host, stands = "compute-1", "/2026-03-01T03:00:00Z"
	type facts = map[Query]Result
	// evacuations returns those of one instance, the oldest first.
	evacuations := func(statuses ...nova.Status) (res Result) {
		for n, status := range statuses {
			res.Evacuations = append(res.Evacuations, nova.Migration{ID: n + 1, Instance: "a", Source: host, Status: status})
		}
		return res
	}
	asks, calm, busy := evacuationsRepeated(host, []string{"a"}), restarting(host), found(record.ReasonInProgress)
	empty := record.Record{Host: host}
	standby := func(h *State) { h.View.Nodes[host] = cluster.Node{Online: true, Remote: true, Standby: true} }
	first := record.Restart{Number: 1, Needed: 1}
	for _, c := range []struct {
		name   string
		keys   string
		change func(*State)
		facts  facts
		// The next record has this status and restart, and requests it or not. Without a status nothing is written.
		status   blocker
		restart  record.Restart
		requests bool
	}{
		{name: "an evacuation was passed over", status: calm, restart: first, requests: true},
		{name: "an evacuation has arrived after the start", facts: facts{QueryEvacuations: evacuations(nova.StatusDone)},
			status: calm, restart: first, requests: true},
		{name: "the request stands", keys: "restart=1/1/1" + stands},
		{name: "a write has withdrawn it", keys: "restart=1/1/1", status: calm, restart: first, requests: true},
		{name: "the last request stands", keys: "restart=1/5/1" + stands},
		{name: "it has had no effect", keys: "restart=1/1/1" + stands, facts: facts{QueryRestartOverdue: {OK: true}},
			status: asks, restart: record.Restart{Number: MaxRestarts}},
		{name: "supervisors have given up", keys: "restart=1/5/0", status: asks, restart: record.Restart{Number: 5}},
		{name: "it has just had an effect", keys: "restart=1/1/2" + stands, facts: facts{QueryRestartRecent: {OK: true}},
			status: calm, restart: record.Restart{Number: 1, Needed: 2}},
		{name: "another start is needed", keys: "restart=1/4/2",
			status: calm, restart: record.Restart{Number: 5, Needed: 1}, requests: true},
		{name: "the bound is used up", keys: "restart=1/5/2" + stands,
			status: asks, restart: record.Restart{Number: 5, Needed: 2}},
		{name: "that was after an earlier fencing", keys: "gen=2 restart=1/5/2", status: calm, restart: first, requests: true},

		{name: "the host has no watch", facts: facts{QueryRestartWatch: {}}, status: asks},
		{name: "it is no node", change: func(h *State) { h.View.Nodes = nil }, status: asks},
		{name: "it is not forced down", keys: "restart=1/1/1" + stands,
			change: func(h *State) { h.Match.Service.ForcedDown = false }, status: asks, restart: first},
		{name: "it ran during its evacuation", keys: "back=running",
			status: evacuationsOpen(host, record.ComputeRunning, []string{"a"})},
		{name: "the instance has never left", facts: facts{QueryEvacuations: evacuations(nova.StatusAccepted)},
			status: evacuationsOpen(host, record.PowerOn, []string{"a"})},
		{name: "it was sent again after the start",
			facts:  facts{QueryEvacuations: evacuations(nova.StatusCompleted, nova.StatusPreMigrating)},
			status: evacuationsOpen(host, record.PowerOn, []string{"a"})},
		{name: "an evacuation is in progress", keys: "restart=1/1/1" + stands,
			facts: facts{QueryOutboundEvacuations: {Blocker: busy}}, status: busy, restart: first},
		{name: "a rebuild may be queued", facts: facts{QueryQueuedRebuilds: {Blocker: busy}}, status: busy},
		{name: "a migration to the host may end", facts: facts{QueryInboundMigrations: {Blocker: busy}}, status: busy},
		{name: "it is another supervisor's turn", facts: facts{QueryTurn: {}}},
		{name: "its nova-compute has stopped", keys: "restart=1/1/1" + stands,
			change: func(h *State) { h.ComputeAlive = false }, status: NotStarted(host), restart: first},

		{name: "an operator holds it", keys: "hold=operator", status: notRestarted(empty, permit.Held)},
		{name: "it goes into standby", keys: "restart=1/1/1" + stands, change: standby,
			status: notRestarted(empty, permit.Standby), restart: first},
		{name: "it has just been disarmed", facts: facts{QueryVetoes: {Vetoes: permit.Disarmed}},
			status: notRestarted(empty, permit.Disarmed)},
		{name: "admit overrules a veto", keys: "wish=admit/1", change: standby, status: calm, restart: first, requests: true},
		{name: "but one heartbeat does not show that the start is over", keys: "wish=admit/1",
			change: func(h *State) { h.ComputeProven = false }, status: calm},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, err := record.Parse(host,
				"phase=returning back=yes gen=1 since=2026-03-01T03:00:00Z updated=2026-03-01T03:00:00Z "+c.keys)
			if err != nil {
				t.Fatal(err)
			}
			h := State{Record: r, Self: "ctl1", HasPower: true, Now: t0.Add(time.Minute), FencedAt: t0,
				ComputeAlive: true, ComputeProven: true, Ownership: Ownership{State: Claimable},
				Match: hostname.Match{State: hostname.Unique, Service: nova.Service{Host: host, ForcedDown: true}},
				View:  cluster.View{Quorum: true, Nodes: map[string]cluster.Node{host: {Online: true, Remote: true}}}}
			if c.change != nil {
				c.change(&h)
			}
			known := facts{
				QueryRestartWatch: {OK: true},
				QueryEvacuations:  evacuations(nova.StatusPreMigrating, nova.StatusCompleted),
			}
			maps.Copy(known, c.facts)
			s, asked := decided(h, known)
			got := record.Restart{Number: s.Next.Restart.Number, Needed: s.Next.Restart.Needed}
			if s.Action != Write || s.Next.Status != record.Join(c.status) || got != c.restart ||
				s.Next.RequestsRestart() != c.requests {
				t.Errorf("action %d: %s\nwant %+v, requested: %v; %s", s.Action, s.Next.Encode(), c.restart, c.requests, c.status)
			}
			if c.requests && (!slices.Contains(asked, QueryCluster) || s.Next.Request != r.Request) {
				t.Errorf("the view is not fresh, or the operator's request is lost: %v, %s", asked, s.Next.Encode())
			}
		})
	}
}
