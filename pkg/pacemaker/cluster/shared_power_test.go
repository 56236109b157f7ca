package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// twoBMCs returns the CIB of two full members, each with the hook after a BMC at one of the addresses.
func twoBMCs(first, second string) string {
	var nodes, devices, levels string
	for n, address := range []string{first, second} {
		node := fmt.Sprint("compute-", n+1)
		nodes += `<node uname="` + node + `"/>`
		devices += `<primitive id="bmc-` + node + `" class="stonith" type="fence_ipmilan">
			<instance_attributes><nvpair name="ip" value="` + address + `"/></instance_attributes></primitive>`
		levels += `<fencing-level target="` + node + `" index="1" devices="bmc-` + node + `,hook"/>`
	}
	return `<cib><configuration><crm_config><cluster_property_set><nvpair name="stonith-action" value="off"/>
		</cluster_property_set></crm_config><nodes>` + nodes + `</nodes><resources>` + devices +
		`<primitive id="hook" class="stonith" type="fence_nova_evac"/></resources>
		<fencing-topology>` + levels + `</fencing-topology></configuration></cib>`
}

func TestASharedBMCIsNotSwitched(t *testing.T) {
	tool, p := fakeTools(t), NewPower(stoppedClock().now)
	tool.says("cibadmin", twoBMCs("192.0.2.1", "192.0.2.1"), 0, "")
	for _, err := range []error{p.On(t.Context(), "compute-1"), p.Off(t.Context(), "compute-2")} {
		if _, refuses := errors.AsType[SharedPowerError](err); !refuses {
			t.Errorf("got %v, want a SharedPowerError", err)
		}
	}
	if calls := slices.Compact(tool.called()); !slices.Equal(calls, []string{"cibadmin --query"}) {
		t.Errorf("more than the configuration was read: %q", calls)
	}
}

func TestASharedBMCProvesNothing(t *testing.T) {
	const history = `<pacemaker-result><list><fence_event action="off" target="compute-2" status="success"
		completed="2026-03-01 03:00:11Z"/></list></pacemaker-result>`
	tool := fakeTools(t)
	tool.says("stonith_admin", history, 0, "")
	for address, isOwn := range map[string]bool{"192.0.2.2": true, "192.0.2.1": false} {
		text := twoBMCs("192.0.2.1", address)
		c, err := cib.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		power := powerStatus(c, "compute-2", func(cib.Primitive) PowerStatus { return ReportedOff })
		if want := map[bool]PowerStatus{true: ReportedOff, false: PowerSilent}[isOwn]; power != want {
			t.Errorf("%s: power: got %v, want %v", address, power, want)
		}
		cover := CoverageOf(c).Of("Compute-2")
		if cover.SharedPower.IsZero() != isOwn || cover.StaysOff != isOwn || cover.CutsPower != isOwn {
			t.Errorf("%s: cover: %+v", address, cover)
		}
		tool.says("cibadmin", text, 0, "")
		fencings, err := Pacemaker{}.Fencings(t.Context())
		if err != nil || len(fencings) != 1 || fencings[0].CutPower() != isOwn {
			t.Errorf("%s: fencings: %+v, %v", address, fencings, err)
		}
	}
}
