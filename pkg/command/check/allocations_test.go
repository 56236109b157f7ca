package check

import (
	"slices"
	"strings"
	"testing"
)

func TestLeakedAllocations(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(c *Cloud)
		leaked bool
	}{
		{"the instance has settled", func(*Cloud) {}, true},
		{"it is being evacuated", func(c *Cloud) { c.Instances["compute-1"].Value[0].TaskState = "rebuilding" }, false},
		{"its evacuation has failed", func(c *Cloud) { c.Instances["compute-1"].Value[0].VMState = "error" }, false},
		{"its host is down", func(c *Cloud) { c.service("compute-1").Up = false }, false},
		{"the other host has yet to return", func(c *Cloud) { c.service("compute-2").ForcedDown = true }, false},
		{"it is the only allocation", func(c *Cloud) { clear(c.Placement.Value.Usage["pcompute-1"].Allocations) }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := sound(t, nil)
			f.Cloud.Placement.Value.Usage["pcompute-2"].Allocations["vm-compute-1"] = map[string]int64{"VCPU": 1}
			c.change(f.Cloud)
			got := slices.DeleteFunc(Findings(f), func(f Finding) bool { return f.Topic != Allocations })
			if !c.leaked {
				if len(got) > 0 {
					t.Errorf("%+v", got)
				}
				return
			}
			if len(got) != 1 || brief(got[0]) != "hint allocations compute-2" ||
				!strings.HasSuffix(got[0].Remedy, "allocation unset --provider pcompute-2 vm-compute-1") {
				t.Fatalf("%+v", got)
			}
			readable(t, got[0])
		})
	}
}
