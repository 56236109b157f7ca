package forecast

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestDrainedHostsShareTheRoomOfTheOthers(t *testing.T) {
	c := cloudOf("a", "b", "c", "empty").Cloud
	late, early := *c.boot("a", "late", 1, 3000), *c.boot("b", "early", 1, 3000)
	got := Drain(Facts{Cloud: c}, []string{"a", "b", "empty"}, []nova.Server{early}, []nova.Server{late})
	found, knowsRoom := got.Obstacles, got.Room != nil
	if !knowsRoom || len(found) != 1 || found["late"] == nil || found["late"].ID != NoHostObstacle {
		t.Errorf("got %v, %v", found, knowsRoom)
	}
}

func TestDevicesPreventAMigrationEvenWithoutPlacement(t *testing.T) {
	for spec, want := range map[string]string{"hw:tpm_version": "vtpm", "hw:mem_encryption": "sev",
		"pci_passthrough:alias": "pci", "resources:VGPU": "vgpu", "accel:device_profile": "accelerator"} {
		c := cloudOf("a", "b").Cloud
		i := c.boot("a", "vm", 1, 1024)
		i.ExtraSpecs, c.NoPlacement = map[string]string{spec: "true"}, true
		got := Drain(Facts{Cloud: c}, []string{"a"}, []nova.Server{*i})
		found, knowsRoom := got.Obstacles, got.Room != nil
		if knowsRoom || found["vm"] == nil || found["vm"].ID != want {
			t.Errorf("%s: got %+v, %v", spec, found["vm"], knowsRoom)
		}
	}
}

func TestRoomIsAdvisedOnlyIfItIsLacking(t *testing.T) {
	for name, change := range map[string]func(c *Cloud){
		"room":          func(c *Cloud) { c.boot("b", "other", 1, 3000) },
		"an older QEMU": func(c *Cloud) { c.Placement.Value.Hypervisors[0].Version = 7002017 },
		"other storage": func(c *Cloud) {
			c.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"a"}, Metadata: map[string]string{rules.SharedDisks: "true"}}}
		},
	} {
		c := cloudOf("a", "b").Cloud
		i := *c.boot("a", "vm", 1, 3000)
		i.FromImage = true
		change(c)
		o := Drain(Facts{Cloud: c}, []string{"a"}, []nova.Server{i}).Obstacles["vm"]
		if o == nil || strings.Contains(o.Remedy, "room") != (name == "room") {
			t.Errorf("%s: got %+v", name, o)
		}
	}
}

func TestADrainMayUseUpTheSpareCapacity(t *testing.T) {
	for memory, losses := range map[int64]int{1600: 0, 3000: 2} {
		c := cloudOf("a", "b", "c", "d").Cloud
		servers := []nova.Server{*c.boot("d", "app", 1, 1500), *c.boot("a", "db", 2, memory)}
		got := Drain(Facts{Cloud: c}, []string{"a", "d"}, servers)
		if len(got.Obstacles) > 0 || len(got.Losses) != losses || got.Sizes["db"] <= got.Sizes["app"] {
			t.Errorf("%d MB: got %+v", memory, got)
		}
	}
}
