package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// coveredCluster has the full member ctl1 and the remote node compute-1. hostMap is the hook's pcmk_host_map, and levels
// are the devices of compute-1's fencing levels.
func coveredCluster(hostMap string, levels ...string) cib.Config {
	c := cib.Config{
		Properties: map[string]string{},
		Nodes:      []cib.Node{{Name: "ctl1"}},
		Primitives: []cib.Primitive{
			{ID: "compute-1", Class: "ocf", Provider: "pacemaker", Type: "remote"},
			{ID: "ipmi", Class: "stonith", Type: "fence_ipmilan"},
			{ID: "pdu", Class: "stonith", Type: "fence_apc"},
			{ID: "patience", Class: "stonith", Type: cib.Patience},
			{ID: "hook", Class: "stonith", Type: "fence_nova_evac", Parameters: map[string]string{"pcmk_host_map": hostMap}},
		},
	}
	for n, devices := range levels {
		c.Levels = append(c.Levels,
			cib.Level{ID: fmt.Sprint("level-", n), Index: n + 1, Target: "compute-1", Devices: strings.Split(devices, ",")})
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
	} {
		t.Run(c.name, func(t *testing.T) {
			c.want.Address = "compute-1:3121"
			c.want.CutsPower = c.levels != nil
			config := coveredCluster(c.hostMap, c.levels...)
			c.want.PowerFingerprint = config.PowerFingerprint("compute-1")
			got := CoverageOf(config).Nodes
			if diff := cmp.Diff(map[string]Cover{"compute-1": c.want}, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// withMember turns compute-1 of coveredCluster into a full member.
func withMember(c cib.Config) cib.Config {
	c.Nodes, c.Primitives = append(c.Nodes, cib.Node{Name: "compute-1"}), c.Primitives[1:]
	return c
}

func TestOnlyAMembersWatchdogLeadsToARecord(t *testing.T) {
	const mapped, other = "compute-1:nova-1", "compute-2:nova-2"
	for _, c := range []struct {
		name, hostMap, levels string
		memberGap, remoteGap  int // the first level that leaves no record
	}{
		{"alone", mapped, "watchdog", 0, 1},
		{"with a hook behind it", mapped, "watchdog,hook", 0, 1},
		{"as the second level", mapped, "ipmi,hook watchdog", 0, 0},
		{"before the BMC", mapped, "watchdog ipmi,hook", 0, 1},
		{"after a level without the hook", mapped, "ipmi watchdog", 1, 1},
		{"after a grace period", mapped, "patience watchdog", 2, 2},
		{"no hook would take the node", other, "watchdog", 1, 1},
	} {
		config := coveredCluster(c.hostMap, strings.Fields(c.levels)...)
		remote := coverOf(config, config.Hooks(), "compute-1")
		if remote.Watchdog || !remote.RemoteWatchdog || remote.Level != c.remoteGap || remote.CutsPower {
			t.Errorf("%s, on a remote node: %+v", c.name, remote)
		}
		member := coverOf(withMember(config), config.Hooks(), "compute-1")
		if member.Watchdog != (c.memberGap == 0) || member.RemoteWatchdog || member.Level != c.memberGap || member.CutsPower {
			t.Errorf("%s, on a full member: %+v", c.name, member)
		}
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
