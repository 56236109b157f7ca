package check

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

func TestAnInstanceThatNeverRanIsAHintAndNeedsNoRoom(t *testing.T) {
	f, _ := planOf(func(c *Cloud, vm *nova.Server) {
		vm.VMState, vm.Fault, vm.NeverRan = "error", "Build of instance aborted", true
		c.Services.Value[0].ForcedDown = true
	})
	got := slices.DeleteFunc(Findings(f), func(one Finding) bool { return one.Topic != Instances })
	if len(got) != 1 || got[0].Severity != Hint || got[0].About != "never-ran" {
		t.Errorf("findings: got %+v, want the hint never-ran", got)
	}
	if losses := forecast.Losses(f.ForForecast()); len(losses) > 0 {
		t.Errorf("losses: got %+v, want none", losses)
	}
}
