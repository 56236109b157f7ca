package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// hyperconverged returns the facts of a cluster whose members are the compute hosts, each with an instance.
func hyperconverged(t *testing.T, agent string, names ...string) Facts {
	t.Helper()
	f, nodes := cloudOf(names...), ""
	for _, name := range names {
		f.Cloud.boot(name, "vm-"+name, 1, 1)
		nodes += `<node id="` + name + `" uname="` + name + `"/>`
	}
	config, err := cib.Parse([]byte(`<cib><configuration><nodes>` + nodes + `</nodes><resources>
		<primitive id="bmc" class="stonith" type="` + agent + `"><instance_attributes id="a">
		<nvpair id="l" name="pcmk_host_list" value="` + strings.Join(names, " ") + `"/></instance_attributes></primitive>
		</resources></configuration></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	f.Cluster = &Cluster{Config: config}
	return *f
}

func TestDevicesThatFenceTooLittleOrTooMuch(t *testing.T) {
	for _, c := range []struct {
		agent string
		hosts []string
		want  []string
	}{
		{"fence_ipmilan", []string{"a", "b", "c"}, nil},
		{"fence_ipmilan", []string{"a", "b"}, []string{"warning power a, b"}},
		{"null", []string{"a", "b", "c"}, []string{"warning power bmc"}},
		{"external/maas", []string{"a", "b", "c"}, []string{"warning power bmc"}},
	} {
		var ck checker
		var got []string
		f := hyperconverged(t, c.agent, c.hosts...)
		ck.checkReliability(f.Cluster.Config, computeNodes(f))
		for _, finding := range ck.findings {
			readable(t, finding)
			got = append(got, brief(finding))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s for %v: %v", c.agent, c.hosts, got)
		}
	}
}

func TestHyperconvergedHostsMayFailOnlyWhileAQuorumIsLeft(t *testing.T) {
	for hosts, want := range map[string]int{"a b c": 1, "a b c d": 1, "a b c d e": 2} {
		got, _ := FailureTolerance(hyperconverged(t, "fence_ipmilan", strings.Fields(hosts)...))
		if got.Hosts != want || forecast.JoinShortages(got.Shortages) != "the cluster's quorum" {
			t.Errorf("%s: %+v", hosts, got)
		}
	}
}

func TestAnOfflineMemberHasUsedUpAVote(t *testing.T) {
	for online, want := range map[bool]int{true: 2, false: 1} {
		f := hyperconverged(t, "fence_ipmilan", "a", "b", "c", "d")
		f.Cluster.Config.Nodes = append(f.Cluster.Config.Nodes, cib.Node{Name: "ctl"})
		f.Cluster.View.Nodes = map[string]cluster.Node{"ctl": {Online: online}}
		if got, _ := FailureTolerance(f); got.Hosts != want || forecast.JoinShortages(got.Shortages) != "the cluster's quorum" {
			t.Errorf("online=%v: %+v", online, got)
		}
	}
}

func TestTwoHostsWithOneBMCAreBroken(t *testing.T) {
	for agent, want := range map[string]bool{"fence_ipmilan": true, "fence_bladecenter": false} {
		f := hyperconverged(t, agent, "a", "b")
		f.Cluster.Config.Primitives[0].Parameters["ip"] = "192.0.2.1"
		found := slices.ContainsFunc(Findings(f), func(finding Finding) bool {
			readable(t, finding)
			return brief(finding) == "broken power a, b"
		})
		if found != want {
			t.Errorf("%s: has the finding: got %v, want %v", agent, found, want)
		}
	}
}
