package forecast

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

func TestDrainedHostsShareTheRoomOfTheOthers(t *testing.T) {
	c := cloudOf("a", "b", "c", "empty").Cloud
	late, early := *c.boot("a", "late", 1, 3000), *c.boot("b", "early", 1, 3000)
	found, knowsRoom := Drain(c, []string{"a", "b", "empty"}, []nova.Server{early}, []nova.Server{late})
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
		found, knowsRoom := Drain(c, []string{"a"}, []nova.Server{*i})
		if knowsRoom || found["vm"] == nil || found["vm"].ID != want {
			t.Errorf("%s: got %+v, %v", spec, found["vm"], knowsRoom)
		}
	}
}
