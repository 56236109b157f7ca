package cib

import "testing"

func TestADeviceCutsThePowerOrDoesNot(t *testing.T) {
	c := Config{FenceActions: map[string][]string{
		"fence_pdu":             {"on", "off", "reboot", "status"},
		"fence_switch":          {"on", "off", "status"},
		"fence_heuristics_ping": {"on", "off", "reboot"},
		"external/ipmi":         {"start", "stop", "status"}, // Pacemaker describes agents of cluster-glue so
	}}
	for kind, want := range map[string]bool{
		"fence_pdu": true, "fence_switch": false, "fence_heuristics_ping": false, "external/ipmi": true,
		"fence_kdump": false, "fence_scsi": false, "fence_nova_evac": false, "fence_nova_patience": false,
		"null": false, "external/maas": false,
		"fence_ipmilan": true, // an agent that is not installed
	} {
		if got := c.CutsPower(Primitive{Class: "stonith", Type: kind}); got != want {
			t.Errorf("%s: %v", kind, got)
		}
	}
	if c.CutsPower(Primitive{Class: "ocf", Type: "remote"}) {
		t.Error("a resource is no fence device")
	}
}

func TestAWatchdogFencesAControllerWithoutADevice(t *testing.T) {
	for _, c := range []struct {
		watchdog, timeout string
		want              bool
	}{{"true", "10s", true}, {"true", "-1", true}, {"true", "0", false}, {"true", "", false}, {"false", "10s", false}} {
		config := Config{Properties: map[string]string{"have-watchdog": c.watchdog, "stonith-watchdog-timeout": c.timeout}}
		if got := config.SelfFences("ctl1"); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestAFencingMaySpareANodeThatIsAskedFirst(t *testing.T) {
	c := Config{
		Primitives: []Primitive{{ID: "patience", Class: "stonith", Type: Patience},
			{ID: "ipmi", Class: "stonith", Type: "fence_ipmilan"}},
		Levels: []Level{
			{Index: 1, Target: "compute-1", Devices: []string{"patience"}},
			{Index: 2, Target: "compute-1", Devices: []string{"ipmi"}},
			{Index: 1, Target: "ctl1", Devices: []string{"ipmi"}},
		},
	}
	for node, want := range map[string]bool{"compute-1": true, "ctl1": false, "compute-2": false} {
		if got := c.MaySpare(node); got != want {
			t.Errorf("%s: %v", node, got)
		}
	}
}
