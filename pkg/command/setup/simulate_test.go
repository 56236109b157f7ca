package setup

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// where has the nodes on which each resource runs.
type where map[string][]string

func (w where) simulation(fenced ...string) cluster.Simulation {
	s := cluster.Simulation{Fenced: fenced}
	for _, id := range slices.Sorted(maps.Keys(w)) {
		s.Resources = append(s.Resources, cluster.Resource{ID: id, Active: len(w[id]) > 0, Nodes: w[id]})
	}
	return s
}

// fakeSimulator has the result of each event, and that of the start under "".
type fakeSimulator map[string]cluster.Simulation

func (f fakeSimulator) Start() (cluster.Simulation, error) { return f.Inject("") }

func (f fakeSimulator) Inject(event string) (cluster.Simulation, error) {
	s, known := f[event]
	if !known {
		return s, errors.New("unexpected event " + event)
	}
	return s, nil
}

func (fakeSimulator) Scores() (cluster.Scores, error) { return nil, errors.New("no scores") }

func TestADeathIsTriedBeforeItHappens(t *testing.T) {
	text := cibWith("", remote("n1")+remote("n2")+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1 n2"}), "", "")
	up := where{"fence-nova": {"ctl2"}, "nova-evacuate": {"ctl1", "ctl2"}, "n1": {"ctl1"}, "n2": {"ctl2"}}
	but := func(id string, nodes ...string) where {
		changed := maps.Clone(up)
		changed[id] = nodes
		return changed
	}
	const controller, host = "--node-fail=ctl2", "--op-inject=n1_monitor_3000@ctl1=1"
	fine := map[string]cluster.Simulation{"": up.simulation(),
		controller: but("fence-nova", "ctl1").simulation("ctl2"), host: up.simulation("n1")}
	with := func(event string, s cluster.Simulation) map[string]cluster.Simulation {
		changed := maps.Clone(fine)
		changed[event] = s
		return changed
	}
	for _, c := range []struct {
		name, properties string
		comes            map[string]cluster.Simulation
		problem, note    string
		blocks           bool
	}{
		{name: "all is well", comes: fine},
		{name: "the hook runs nowhere", comes: with("", but("fence-nova").simulation()),
			problem: "fence-nova would not run on any controller", blocks: true},
		{name: "the hook runs on one controller only", comes: with(controller, but("fence-nova").simulation("ctl2")),
			problem: "If ctl2 failed, fence-nova could not run anywhere else"},
		{name: "a controller is not fenced", comes: with(controller, up.simulation()),
			problem: "If ctl2 failed, Pacemaker would not fence it"},
		{name: "a compute host is not fenced", comes: with(host, up.simulation()),
			problem: "If n1 failed, Pacemaker would not fence it"},
		{name: "a compute host is off now",
			comes: map[string]cluster.Simulation{"": but("n1").simulation(), controller: fine[controller],
				"--op-inject=n2_monitor_3000@ctl2=1": up.simulation("n2")}},
		{name: "no compute host is connected to",
			comes:   with("", where{"fence-nova": {"ctl2"}, "nova-evacuate": {"ctl1", "ctl2"}}.simulation()),
			problem: "The cluster would not connect to any compute host"},
		{name: "a controller has no supervisor", comes: with("", but("nova-evacuate", "ctl1").simulation()),
			note: "nova-evacuate would not run on ctl2"},
		{name: "a cluster in maintenance", properties: nvpair("maintenance-mode", "true"),
			note: "The cluster is in maintenance"},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := strings.Replace(text, watchdogs, watchdogs+c.properties, 1)
			in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1", "n2"), Parameters: credentials}
			plan := New(in)
			patch, err := NewPatch([]byte(text), plan.Missing())
			if err != nil {
				t.Fatal(err)
			}
			plan.Notes = nil
			err = plan.Simulate(parse(t, written(patch)), fakeSimulator(c.comes))
			var problems string
			for _, p := range plan.Problems {
				problems += p.Text + "\n"
			}
			notes := strings.Join(plan.Notes, "\n")
			if err != nil || !strings.Contains(problems, c.problem) || c.problem == "" && problems != "" ||
				!strings.Contains(notes, c.note) || c.note == "" && notes != "" || plan.Blocked() != c.blocks {
				t.Errorf("%v; problems: %s; notes: %s", err, problems, notes)
			}
		})
	}
}
