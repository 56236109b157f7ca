package check

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func TestGates(t *testing.T) {
	reboots := []string{`name="stonith-action"`, `name="other"`}
	none := func(f *Facts) { f.Cluster.GateVersions = nil }
	allButOne := func(f *Facts) { delete(f.Cluster.GateVersions, "compute-2") }
	for _, c := range []struct {
		name   string
		edits  []string
		change func(*Facts)
		want   []string
	}{
		{"all are current", nil, func(*Facts) {}, []string{"fine gate "}},
		{"all are current, and reboot", reboots, func(*Facts) {}, []string{"fine gate "}},
		{"none is known", nil, none, []string{"warning gate "}},
		{"none is known, and the hosts reboot", reboots, none, []string{"warning gate "}},
		{"the broker is no substitute", reboots, func(f *Facts) {
			none(f)
			f.Queues = &RPCQueues{Brokers: make([]broker.Report, 1)}
		}, []string{"warning gate "}},
		{"one was not upgraded", nil, allButOne, []string{"warning gate compute-2", "fine gate "}},
		{"one is older", nil, func(f *Facts) { f.Cluster.GateVersions["compute-2"] = "0.8.0" },
			[]string{"hint gate compute-2", "fine gate "}},
		{"one waits for its mount", nil, func(f *Facts) { f.Cluster.AwaitedMounts = map[string]string{"compute-2": "/srv"} },
			[]string{"warning gate compute-2", "fine gate "}},
		{"an offline host has no attributes", reboots, func(f *Facts) {
			allButOne(f)
			f.Cluster.View.Nodes["compute-2"] = cluster.Node{Remote: true}
		}, []string{"fine gate "}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := sound(t, c.edits)
			c.change(&f)
			var got []string
			for _, finding := range Findings(f) {
				if finding.Topic == Gate {
					got = append(got, brief(finding))
					readable(t, finding)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
