package sparing

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestExposedListsTheDisarmedNodesThatCanLoseTheirPower(t *testing.T) {
	var remotes strings.Builder
	for _, node := range []string{"n-spared", "n-armed", "n-singleton", "n-recorded", "unspared", "parked"} {
		remotes.WriteString(`<primitive id="` + node + `" class="ocf" provider="pacemaker" type="remote"/>`)
	}
	config, err := cib.Parse([]byte(`<cib><configuration><nodes><node uname="ctl1"/></nodes><resources>` +
		remotes.String() + `<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2"/>
		<primitive id="wait" class="stonith" type="fence_nova_patience">
		<instance_attributes><nvpair name="silence_timeout" value="50"/></instance_attributes></primitive>
		</resources><constraints><rsc_location id="nova-evac-parked-parked" rsc="parked"/></constraints>
		<fencing-topology><fencing-level index="1" target-pattern="^n-" devices="wait"/></fencing-topology>
		</configuration><status>` + result("n-singleton", "vip", "start", 0) + `</status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	records := []record.Stored{{Host: "n-recorded", Phase: record.Fenced}, {Host: "n-armed", Phase: record.Fenced}}
	got := Exposed(config, records, func(node, _ string) bool { return node != "n-armed" })
	want := map[Exposure][]string{
		IsMember: {"ctl1"}, NotSpared: {"unspared"}, HasSingleton: {"n-singleton"}, IsRecovering: {"n-recorded"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
