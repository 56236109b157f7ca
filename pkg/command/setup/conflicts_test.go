package setup

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestOlderAgentNames(t *testing.T) {
	resources := remote("n1") + device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}) +
		device("hook", "fence_compute") + device("second", "fence_evacuate") + agent("wait", "nova-compute-wait") +
		`<clone id="evacuators">` + agent("evacuator", "NovaEvacuate") + `</clone>`
	text := cibWith("", resources, "", levelOf("n1", "1", "bmc,hook,second"))
	in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1")}
	if plan := New(in); !plan.Blocked() {
		t.Error("the older agents themselves are accepted")
	}

	in.Cluster.UseAgentsOf(cib.Config{Primitives: []cib.Primitive{
		{ID: "hook", Alias: "fence_compute", Type: hookType},
		{ID: "second", Alias: "fence_evacuate", Type: "fence_evacuate"},
		{ID: "evacuator", Alias: "NovaEvacuate", Type: agentType},
	}})
	after := applied(t, text, in)
	if len(after.Primitives) != len(in.Cluster.Primitives) {
		t.Errorf("setup has added resources: %v", cib.IDs(after.Primitives))
	}
	if bmc, _ := after.Primitive("bmc"); bmc.Parameters["pcmk_off_retries"] == "" {
		t.Error("the fence device is not tuned")
	}
	if levels := after.LevelsOf("n1"); len(levels) != 1 || !slices.Equal(levels[0].Devices, []string{"bmc", "hook"}) {
		t.Errorf("levels: %v", levels)
	}
}
