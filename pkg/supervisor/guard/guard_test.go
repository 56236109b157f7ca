package guard

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

var t0 = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

func TestTheGuardCountsTheHostsThatAreDown(t *testing.T) {
	ours := record.NovaMarker{Gen: 1, Since: t0}.DisabledReason()
	service := func(host string, change func(*nova.Service)) nova.Service {
		s := nova.Service{Host: host, Up: true, Enabled: true}
		if change != nil {
			change(&s)
		}
		return s
	}
	forced := func(s *nova.Service) { s.Up, s.Enabled, s.ForcedDown, s.DisabledReason = false, false, true, ours }
	withoutLibvirt := func(s *nova.Service) { s.Enabled, s.DisabledReason = false, "AUTO: Connection to libvirt lost" }
	fenced := func(back record.PowerSeen) []record.Stored {
		return []record.Stored{{Host: "a", Phase: record.Fenced, Gen: 1, Since: t0, Power: back}}
	}
	node := func(n cluster.Node) cluster.View { return cluster.View{Nodes: map[string]cluster.Node{"a": n}} }
	for _, c := range []struct {
		name    string
		a       nova.Service
		records []record.Stored
		view    cluster.View
		awake   bool
		down    int
		all     int
	}{
		{"all is well", service("a", nil), nil, node(cluster.Node{Online: true}), false, 0, 2},
		{"it does not answer Nova", service("a", func(s *nova.Service) { s.Up = false }), nil, cluster.View{}, false, 1, 2},
		{"its cell is down", service("a", func(s *nova.Service) { s.Up, s.Partial = false, true }), nil, cluster.View{}, false, 0, 2},
		{"an operator has disabled it", service("a", func(s *nova.Service) { s.Up, s.Enabled = false, false }), nil, node(cluster.Node{}), false, 0, 1},
		{"it fails in its drain", service("a", func(s *nova.Service) {
			s.Up, s.Enabled, s.DisabledReason = false, false, nova.DrainReason
		}), nil, node(cluster.Node{}), false, 1, 2},
		{"it has lost libvirt", service("a", withoutLibvirt), nil, node(cluster.Node{Online: true}), false, 0, 2},
		{"it has lost libvirt, and then the cluster", service("a", withoutLibvirt), nil, node(cluster.Node{}), false, 1, 2},
		{"it lost libvirt a week ago, and was never deleted", service("a", func(s *nova.Service) {
			withoutLibvirt(s)
			s.Up, s.Updated = false, t0.Add(-7*24*time.Hour)
		}), nil, cluster.View{}, false, 0, 1},
		{"it has lost libvirt, and 0.3.0 has fenced it", service("a", func(s *nova.Service) {
			forced(s)
			s.DisabledReason, _ = record.AppendMarker("AUTO: Connection to libvirt lost", ours)
		}), fenced(record.PowerOff), cluster.View{}, false, 1, 2},
		{"the cluster has lost it", service("a", nil), nil, node(cluster.Node{}), false, 1, 2},
		{"the cluster wants to fence it", service("a", nil), nil, node(cluster.Node{Online: true, Unclean: true}), false, 1, 2},
		{"it is joining the cluster", service("a", nil), nil, node(cluster.Node{Online: true, Pending: true}), false, 1, 2},
		{"it was fenced, and is no node", service("a", nil), fenced(record.PowerOff), cluster.View{}, false, 1, 2},
		{"it was fenced, and the cluster tries to connect", service("a", forced), fenced(record.PowerOff),
			node(cluster.Node{Online: true, Remote: true}), false, 1, 2},
		{"it was fenced, and is back", service("a", forced), fenced(record.PowerOn), node(cluster.Node{Online: true, Remote: true}), false, 0, 2},
		{"it was fenced, and its nova-compute runs", service("a", forced), fenced(record.PowerOn), cluster.View{}, true, 0, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			directory := hostname.NewDirectory([]nova.Service{c.a, service("b", nil)}, "", history.Clock{})
			o := countDown(facts.Snapshot{Directory: directory, Records: c.records, View: c.view},
				map[string]bool{"a": c.awake}, t0)
			if o.down() != c.down || o.all != c.all {
				t.Errorf("%+v, expected %d of %d", o, c.down, c.all)
			}
		})
	}
}

func TestAnOldFaultIsNoMassFailure(t *testing.T) {
	// Each letter is a host: fine, stuck, lost, evacuated just now, evacuated long ago, or held since long ago.
	for hosts, want := range map[string]struct {
		down, all int
		held      string // the hosts whose failure would be held
	}{
		"fff":   {0, 3, ""},
		"sff":   {0, 3, ""},
		"slf":   {1, 3, "02"},
		"ssf":   {2, 3, "2"},
		"ssl":   {3, 3, "01"},
		"sslff": {1, 5, "34"},
		"nff":   {1, 3, "12"},
		"off":   {0, 2, ""},
		"olf":   {1, 2, "2"},
		"hff":   {1, 3, "12"},
	} {
		now, running := facts.Snapshot{View: cluster.View{Nodes: map[string]cluster.Node{}}}, []string{}
		var services []nova.Service
		for n, kind := range hosts {
			host := strconv.Itoa(n)
			isOn := kind == 'f' || kind == 's'
			services = append(services, nova.Service{Host: host, Enabled: true, Up: kind == 'f', Updated: t0.Add(-2 * time.Hour)})
			now.View.Nodes[host] = cluster.Node{Remote: true, Online: isOn}
			r := record.Record{Host: host, Gen: 1, Phase: record.Evacuated, Since: t0.Add(-oldFailureAfter - time.Second)}
			switch kind {
			case 'n':
				r.Since = t0.Add(-oldFailureAfter)
			case 'h':
				r.Phase = record.Fenced
			}
			if isOn {
				running = append(running, host)
			} else if kind != 'l' {
				now.Records = append(now.Records, record.Stored{Record: r})
			}
		}
		now.Directory = hostname.NewDirectory(services, "", history.Clock{})
		count := countDown(now, nil, t0)
		held, _ := HeldFailures(now, settings.Guard{Share: 50}, running, t0)
		if count.down() != want.down || count.all != want.all || strings.Join(held, "") != want.held {
			t.Errorf("%s: got %d of %d down, and %v held; want %+v", hosts, count.down(), count.all, held, want)
		}
	}
}

func TestTheGuardCountsHostsThatHaveOtherNamesInTheCluster(t *testing.T) {
	up := func(host string) nova.Service { return nova.Service{Host: host, Up: true, Enabled: true, Updated: t0} }
	silent := func(host string, since time.Duration) nova.Service {
		return nova.Service{Host: host, Enabled: true, Updated: t0.Add(-since)}
	}
	fenced := []record.Stored{{Host: "nova-1", Node: "node-1", Phase: record.Fenced, Gen: 1, Since: t0}}
	live, lost, controller := cluster.Node{Remote: true, Online: true}, cluster.Node{Remote: true, Unclean: true}, cluster.Node{Online: true}
	three := []nova.Service{up("nova-1"), up("nova-2"), up("nova-3")}
	for _, c := range []struct {
		name      string
		services  []nova.Service
		records   []record.Stored
		nodes     map[string]cluster.Node
		down, all int
	}{
		{"the record leads from the node to Nova's name", three, fenced, map[string]cluster.Node{"node-1": lost}, 1, 3},
		{"nodes that are down, and whose names only the host map knows", three, fenced,
			map[string]cluster.Node{"node-1": lost, "node-2": lost, "node-3": lost}, 3, 3},
		{"nodes that live, and whose names only the host map knows", three, fenced,
			map[string]cluster.Node{"node-1": lost, "node-2": live, "node-3": live}, 1, 3},
		{"a controller that is down is no compute host", three, fenced, map[string]cluster.Node{"node-1": lost, "ctl1": {}, "ctl2": controller}, 1, 3},
		{"a mapped node that is down, and whose host does not answer Nova, is one",
			[]nova.Service{up("nova-1"), silent("nova-2", time.Minute), up("nova-3")}, fenced,
			map[string]cluster.Node{"node-1": lost, "node-2": lost, "node-3": live}, 2, 3},
		{"more nodes than hosts: some are no compute hosts", three, fenced,
			map[string]cluster.Node{"node-1": lost, "node-2": lost, "node-3": lost, "storage-1": lost, "storage-2": lost}, 3, 3},
		{"where all hosts are known by name, another node is no compute host", []nova.Service{up("a"), up("b")}, nil,
			map[string]cluster.Node{"A": live, "b.example.org": live, "storage-1": lost}, 0, 2},
		{"short and full names, and capitals", []nova.Service{up("a.example.org"), up("B")}, nil, map[string]cluster.Node{"a": lost, "b": lost}, 2, 2},
		{"services that nobody has deleted are none",
			[]nova.Service{up("a"), silent("b", time.Minute), silent("gone-1", 48*time.Hour), silent("gone-2", 9000*time.Hour)},
			nil, nil, 1, 2},
		{"one that was silent for long, and is being evacuated", []nova.Service{up("a"), silent("nova-1", 48*time.Hour)}, fenced, nil, 1, 2},
		{"a host that was moved to another cell is one", []nova.Service{silent("a", 9000*time.Hour), up("a"), up("b")}, nil, nil, 0, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			directory := hostname.NewDirectory(c.services, "", history.Clock{})
			now := facts.Snapshot{Directory: directory, Records: c.records, View: cluster.View{Nodes: c.nodes}}
			o := countDown(now, nil, t0)
			if o.down() != c.down || o.all != c.all {
				t.Errorf("%+v, expected %d of %d", o, c.down, c.all)
			}
		})
	}
}

func TestTheBoundsOfTheGuard(t *testing.T) {
	for _, c := range []struct {
		guard settings.Guard
		down  int
		want  record.Message
	}{
		{settings.Guard{}, 10, record.Message{}},
		{settings.Guard{Share: 100}, 10, record.Message{}},
		{settings.Guard{Share: 50}, 5, record.Message{}},
		{settings.Guard{Share: 50}, 6, tooLargeShare(downCount{unnamed: 6, all: 10}, 50)},
		{settings.Guard{Hosts: 2}, 2, record.Message{}},
		{settings.Guard{Hosts: 2}, 3, tooManyHosts(downCount{unnamed: 3, all: 10}, 2)},
		{settings.Guard{Share: 20, Hosts: 2}, 3, tooLargeShare(downCount{unnamed: 3, all: 10}, 20)},
	} {
		if got := (downCount{unnamed: c.down, all: 10}).storm(c.guard); got != c.want {
			t.Errorf("%+v with %d of 10: %#v", c.guard, c.down, got)
		}
	}
}

// novaLackingServices is a Nova in which some services do not run.
type novaLackingServices struct {
	Nova
	services []string
}

func (n novaLackingServices) MissingServices(context.Context) ([]string, error) {
	return n.services, nil
}

func TestWhatTheGuardHasAgainstNewEvacuations(t *testing.T) {
	for _, c := range []struct {
		name  string
		known func(*Guard, *facts.Snapshot) // changes a cloud with which all is well
		waits record.Message
	}{
		{"all is well", func(*Guard, *facts.Snapshot) {}, record.Message{}},
		{"the cluster is in maintenance mode", func(_ *Guard, now *facts.Snapshot) { now.View.MaintenanceMode = true },
			inMaintenanceMode()},
		{"too many hosts are down", func(g *Guard, now *facts.Snapshot) {
			g.Limits.Share = 50
			now.Directory = hostname.NewDirectory([]nova.Service{{Host: "a", Enabled: true}}, "", history.Clock{})
		}, tooLargeShare(downCount{lost: []string{"a"}, all: 1}, 50)},
		{"too many were a moment ago", func(g *Guard, _ *facts.Snapshot) {
			g.Limits.Cooldown = time.Minute
			g.lastStorm.Store(t0.Add(-time.Second).UnixNano())
		}, stormCooldown(time.Minute)},
		{"no conductor runs", func(g *Guard, _ *facts.Snapshot) {
			g.Nova = novaLackingServices{services: []string{"nova-conductor"}}
		},
			serviceMissing([]string{"nova-conductor"})},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := New(Options{Facts: &facts.Facts{}, Nova: novaLackingServices{}, Now: func() time.Time { return t0 }})
			var now facts.Snapshot
			c.known(g, &now)
			if got, err := g.Blocker(t.Context(), now); got != c.waits || err != nil {
				t.Errorf("%#v, %v; expected %#v", got, err, c.waits)
			}
		})
	}
}
