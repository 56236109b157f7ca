package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

func TestNPlusOneSaysWhichLimitItsFitExceeds(t *testing.T) {
	// Each of the hosts a, b and c has this many MiB, this ratio, and this many instances of 64 MiB.
	type host struct {
		memory    int64
		ratio     float64
		instances int
	}
	same := func(h host) [3]host { return [3]host{h, h, h} }
	for _, c := range []struct {
		name     string
		hosts    [3]host
		declared string
		want     string // in the hint, or empty if the check is fine
	}{
		{"the memory exists", same(host{1024, 1.5, 10}), "", ""},
		{"it is overcommitted", same(host{1024, 1.5, 12}), "", "would have 1.125 GiB allocated, and has 1 GiB"},
		{"another fit needs no overcommitment", [3]host{{4096, 1, 8}, {1024, 16, 15}, {4096, 1, 8}}, "", ""},
		{"50 instances on a host", [3]host{{8192, 1, 34}, {8192, 1, 33}, {8192, 1, 33}}, "", ""},
		{"more than 50", same(host{8192, 1, 45}), "", "more than 50 instances on a host: b would have 68"},
		{"another fit stays within 50", [3]host{{8192, 1, 20}, {65536, 1, 45}, {8192, 1, 20}}, "", ""},
		{"a host has more than 50 today", [3]host{{8192, 1, 51}, {8192, 1, 45}, {8192, 1, 45}}, "", ""},
		{"an aggregate declares the limit", same(host{8192, 1, 45}), "100", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := cloudOf("a", "b", "c")
			var onA []evacuate.Prediction
			for n, name := range []string{"a", "b", "c"} {
				h := c.hosts[n]
				f.Cloud.inventory(name, "VCPU", func(i *nova.Inventory) { i.Total = 1 << 20 })
				f.Cloud.inventory(name, "MEMORY_MB", func(i *nova.Inventory) { i.Total, i.Ratio = h.memory, h.ratio })
				for k := range h.instances {
					vm := f.Cloud.boot(name, fmt.Sprint(name, k), 1, 64)
					if name == "a" {
						onA = append(onA, predicted(vm.ID, k+1))
					}
				}
			}
			if c.declared != "" {
				withAggregate(specs{"max_instances_per_host": c.declared}, "a", "b", "c")(f.Cloud, nil)
			}
			got := slices.DeleteFunc(Findings(*f), func(one Finding) bool { return one.Topic != NPlusOne })
			isHinted := Worst(got) == Hint && strings.Contains(fmt.Sprint(got), c.want) && got[len(got)-1].Severity == Hint
			if c.want == "" && Worst(got) != Fine || c.want != "" && !isHinted {
				t.Errorf("findings: got %+v, want the hint %q", got, c.want)
			}
			notes := fmt.Sprint(StrainNotes(forecast.FailureOf(f.ForForecast(), "a", onA).Loss))
			if !strings.Contains(notes, c.want) || c.want == "" && strings.Contains(notes, "The fit needs") {
				t.Errorf("the plan's notes: got %s, want %q", notes, c.want)
			}
		})
	}
}
