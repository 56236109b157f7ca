package setup

import (
	"slices"
	"testing"
)

func newHostInput(s State, node string) Input {
	return Input{Cluster: s.Config, Services: hosts("n1", "n2", "n3"), NewHost: &NewHost{
		Node: node, Server: "host-3", Agent: "fence_ipmilan", BMC: map[string]string{"ip": "bmc-3"},
	}}
}

// Pacemaker would fence a new node to which it cannot connect.
func TestANewHostJoinsBeforeAnythingCanFenceIt(t *testing.T) {
	s := installed(t)
	s = after(t, s, New(newHostInput(s, "n3")).joining)
	devices, _ := s.Config.PowerDevices("n3")
	if !s.Config.ConfiguredNodes().Has("n3") || len(devices) > 0 || s.Config.Hooks()[0].HasTarget("n3") {
		t.Fatalf("after the first write the cluster is:\n%s", s.CIB)
	}
	s = after(t, s, New(newHostInput(s, "n3")).Missing())
	levels := s.Config.LevelsOf("n3")
	if want := []string{"ipmi-n3", "fence-nova"}; !slices.Equal(levels[len(levels)-1].Devices, want) {
		t.Errorf("the levels are %v", levels)
	}
	if again := New(newHostInput(s, "n3")); again.Blocked() || len(again.Missing()) > 0 {
		t.Errorf("a second run has %v and %v", again.Problems, again.Missing())
	}
	for _, name := range []string{"username", "password_script", "cipher"} {
		in := newHostInput(s, "n3")
		in.NewHost.BMC[name] = "other"
		if got := New(in); !slices.Contains(kinds(got), BadDevice) {
			t.Errorf("a run with another %s: got %v, want %s", name, got.Problems, BadDevice)
		}
	}
}

func TestANewHostIsRefused(t *testing.T) {
	add := func(p AddPrimitive) []Step { return []Step{{Change: p}} }
	listIn := func(id string) []Step {
		return []Step{{Change: SetAttribute{Resource: id, Name: "pcmk_host_list", Value: "n3"}}}
	}
	for name, c := range map[string]struct {
		node  string
		steps []Step
		want  Kind
	}{
		"a controller":     {"ctl1", nil, IsController},
		"unknown to Nova":  {"n4", nil, NotInNova},
		"another address":  {"n1", nil, BadAddress},
		"a device for it":  {"n3", listIn("pdu"), BadDevice},
		"a device for any": {"n3", add(AddPrimitive{ID: "any", Class: "stonith", Type: "fence_virsh"}), BadDevice},
		"the hook has it":  {"n3", listIn("fence-nova"), BadDevice},
		"an address could move there": {"n3", append(add(AddPrimitive{ID: "vip", Class: "ocf", Type: "IPaddr2"}),
			Step{Change: Delete{"primitive", "n1"}}, Step{Change: Delete{"primitive", "n2"}}), Unconfined},
	} {
		plan := New(newHostInput(after(t, installed(t), c.steps), c.node))
		if !slices.Contains(kinds(plan), c.want) {
			t.Errorf("%s: got %v, want %s", name, plan.Problems, c.want)
		}
	}
}
