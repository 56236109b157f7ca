package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// coveredCluster has the full member ctl1 and the remote node compute-1. hostMap is the hook's pcmk_host_map, and levels
// are the devices of compute-1's fencing levels.
func coveredCluster(hostMap string, levels ...string) cibconfig.Config {
	c := cibconfig.Config{
		Properties: map[string]string{},
		Nodes:      []cibconfig.Node{{Name: "ctl1"}},
		Primitives: []cibconfig.Primitive{
			{ID: "compute-1", Class: "ocf", Provider: "pacemaker", Type: "remote"},
			{ID: "ipmi", Class: "stonith", Type: "fence_ipmilan"},
			{ID: "pdu", Class: "stonith", Type: "fence_apc"},
			{ID: "patience", Class: "stonith", Type: cibconfig.Patience},
			{ID: "hook", Class: "stonith", Type: "fence_nova_evac", Parameters: map[string]string{"pcmk_host_map": hostMap}},
		},
	}
	for n, devices := range levels {
		c.Levels = append(c.Levels,
			cibconfig.Level{ID: fmt.Sprint("level-", n), Index: n + 1, Target: "compute-1", Devices: strings.Split(devices, ",")})
	}
	return c
}

func TestCoverageOfARemoteNode(t *testing.T) {
	const mapped, other = "compute-1:nova-1", "compute-2:nova-2"
	for _, c := range []struct {
		name, hostMap string
		levels        []string
		want          Cover
	}{
		{"the hook follows the fence device", mapped, []string{"ipmi,hook"}, Cover{Plug: "nova-1", Hooked: true}},
		{"the hook has no list of hosts", "", []string{"ipmi,hook"}, Cover{Plug: "compute-1", Hooked: true}},
		{"no level", mapped, nil, Cover{Plug: "nova-1", Hooked: true, Gap: true}},
		{"the second level lacks the hook", mapped, []string{"ipmi,hook", "pdu"}, Cover{Plug: "nova-1", Hooked: true, Gap: true, Level: 2}},
		{"both levels lack it", mapped, []string{"ipmi", "pdu"}, Cover{Plug: "nova-1", Hooked: true, Gap: true, Level: 1}},
		{"no hook knows the node", other, []string{"ipmi"}, Cover{Plug: "compute-1", Gap: true, Level: 1}},
		{"a grace period comes first", mapped, []string{"patience", "ipmi,hook"}, Cover{Plug: "nova-1", Hooked: true}},
		{"a watchdog alone", mapped, []string{"watchdog"}, Cover{Plug: "nova-1", Hooked: true, Watchdog: true}},
		{"a hook behind the watchdog", mapped, []string{"watchdog,hook"}, Cover{Plug: "nova-1", Hooked: true, Watchdog: true}},
		{"a watchdog as the second level", mapped, []string{"ipmi,hook", "watchdog"}, Cover{Plug: "nova-1", Hooked: true, Watchdog: true}},
		{"a watchdog after a level without the hook", mapped, []string{"ipmi", "watchdog"}, Cover{Plug: "nova-1", Hooked: true, Gap: true, Level: 1}},
		{"a watchdog after a grace period", mapped, []string{"patience", "watchdog"}, Cover{Plug: "nova-1", Hooked: true, Gap: true, Level: 2}},
		{"a watchdog, and no hook would take the node", other, []string{"watchdog"}, Cover{Plug: "compute-1", Gap: true, Level: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.want.Address = "compute-1:3121"
			c.want.CutsPower = c.levels != nil && !strings.Contains(fmt.Sprint(c.levels), "watchdog")
			got := CoverageOf(coveredCluster(c.hostMap, c.levels...)).Nodes
			if diff := cmp.Diff(map[string]Cover{"compute-1": c.want}, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestCoverageOfAHyperconvergedNode(t *testing.T) {
	got := CoverageOf(coveredCluster("ctl1:nova-4")).Nodes["ctl1"]
	if diff := cmp.Diff(Cover{Plug: "nova-4", Hooked: true, Member: true, Gap: true}, got); diff != "" {
		t.Error(diff)
	}
}

func TestCoverageOfClusterOptions(t *testing.T) {
	for _, c := range []struct {
		name, value          string
		fencingOff, outlives bool
	}{
		{"cluster-name", "defaults", false, false},
		{"stonith-enabled", "false", true, false},
		{"no-quorum-policy", "stop", false, false},
		{"no-quorum-policy", "freeze", false, true},
		{"no-quorum-policy", "ignore", false, true},
	} {
		config := coveredCluster("")
		config.Properties[c.name] = c.value
		if got := CoverageOf(config); got.FencingOff != c.fencingOff || got.OutlivesQuorum != c.outlives || got.Option != "stonith-enabled" {
			t.Errorf("%s=%s: %+v", c.name, c.value, got)
		}
	}
}

func TestALevelWithoutAPowerDeviceCutsNoPower(t *testing.T) {
	for _, levels := range [][]string{{"hook"}, {"patience"}, {"ipmi,hook", "hook"}, {"missing"}} {
		if CoverageOf(coveredCluster("", levels...)).Nodes["compute-1"].CutsPower {
			t.Errorf("%q cut the power", levels)
		}
	}
}
