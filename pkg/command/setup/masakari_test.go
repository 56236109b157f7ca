package setup

import (
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestAFirstSetupBesideMasakariNeedsTheStatement(t *testing.T) {
	text := cibWith("", remote("n1")+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}), "", "")
	inSegment := func(name string) func(*Input) {
		return func(in *Input) { in.Masakari = []nova.MasakariHost{{Name: name}} }
	}
	for name, c := range map[string]struct {
		change    func(*Input)
		isRefused bool
	}{
		"no Masakari":                   {func(*Input) {}, false},
		"a host in a segment":           {inSegment("n1.example.org"), true},
		"a host outside of the cluster": {inSegment("other"), false},
		"a host that it has disabled":   {func(in *Input) { in.Services[0].DisabledReason = nova.MasakariReason }, true},
		"no answer":                     {func(in *Input) { in.MasakariErr = errors.New("HTTP 503") }, true},
		"its monitor is a resource": {func(in *Input) {
			in.Cluster.Primitives = append(in.Cluster.Primitives,
				cib.Primitive{ID: "monitor", Class: "systemd", Type: "masakari-hostmonitor"})
		}, true},
	} {
		fresh := func() Input {
			return Input{Cluster: parse(t, []byte(text)), Services: hosts("n1.example.org", "other"), Parameters: credentials}
		}
		first, stated, later := fresh(), fresh(), fresh()
		stated.MasakariMonitorStopped = true
		later.Cluster = applied(t, text, later)
		for _, run := range []struct {
			name string
			in   Input
			want bool
		}{{"first", first, c.isRefused}, {"stated", stated, false}, {"later", later, false}} {
			c.change(&run.in)
			if plan := New(run.in); plan.Blocked() != run.want {
				t.Errorf("%s, %s: blocked: got %v, want %v: %v", name, run.name, plan.Blocked(), run.want, plan.Problems)
			}
		}
	}
}
