package check

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

func TestAggregatesRestrictTheDestination(t *testing.T) {
	onB := func(key, value string) quirk { return withAggregate(specs{key: value}, "b") }
	onA := func(key, value string) quirk { return withAggregate(specs{key: value}, "a") }
	fedora := withImage(nova.Image{Properties: specs{"os_distro": "fedora", "owner": "ours"}})
	licensed := func(c *Cloud, vm *nova.Server) {
		vm.ExtraSpecs = specs{"trait:CUSTOM_LICENSED": "required"}
		c.traits("b", "CUSTOM_LICENSED")
	}
	neighbour := func(c *Cloud, _ *nova.Server) { c.boot("b", "neighbour", 1, 1).Project = "ours" }
	for _, test := range []struct {
		name    string
		quirks  []quirk
		missing string // empty if the instance fits on b
	}{
		{"reserved for another project", []quirk{onB("filter_tenant_id", "theirs")}, "AggregateMultiTenancyIsolation"},
		{"reserved by a key with a suffix", []quirk{onB("filter_tenant_id_2", "theirs")}, "AggregateMultiTenancyIsolation"},
		{"reserved for both", []quirk{onB("filter_tenant_id", "theirs"), onB("filter_tenant_id_2", "ours")}, ""},
		{"the project is confined", []quirk{onA("filter_tenant_id", "ours")}, "limit_tenants_to_placement_aggregate"},
		{"an instance elsewhere shows that it is not", []quirk{onA("filter_tenant_id", "ours"), neighbour}, ""},
		{"a list confines no project", []quirk{onA("filter_tenant_id", "ours,theirs")}, ""},
		{"reserved for other flavors", []quirk{onB("instance_type", "large, huge")}, "AggregateTypeAffinityFilter"},
		{"reserved for this flavor", []quirk{onB("instance_type", "large, small")}, ""},
		{"reserved for other images", []quirk{fedora, onB("os_distro", "windows")}, "AggregateImagePropertiesIsolation"},
		{"reserved for this image", []quirk{fedora, onB("os_distro", "windows,fedora")}, ""},
		{"an image without the property passes", []quirk{onB("os_distro", "windows")}, ""},
		{"only Nova's image properties count", []quirk{fedora, onB("owner", "theirs")}, ""},
		{"isolated", []quirk{onB("trait:CUSTOM_LICENSED", "required")}, "enable_isolated_aggregate_filtering"},
		{"isolated for this instance", []quirk{licensed, onB("trait:CUSTOM_LICENSED", "required")}, ""},
		{"at its limit", []quirk{neighbour, onB("max_instances_per_host", "1"), onB("max_instances_per_host", "9")},
			"AggregateNumInstancesFilter"},
		{"below its limit", []quirk{neighbour, onB("max_instances_per_host", "2")}, ""},
		{"an operator", []quirk{withFlavor(specs{"aggregate_instance_extra_specs:disks": ">= 4"}), onB("disks", "2")},
			"AggregateInstanceExtraSpecsFilter"},
		{"an unscoped spec", []quirk{withFlavor(specs{"ssd": "true"}), onA("ssd", "true")}, "AggregateInstanceExtraSpecsFilter"},
		{"an unscoped spec that its own host lacks", []quirk{withFlavor(specs{"ssd": "true"})}, ""},
		{"secure boot implies a trait", []quirk{withImage(nova.Image{Properties: specs{"os_secure_boot": "required"}})},
			"COMPUTE_SECURITY_UEFI_SECURE_BOOT"},
		{"a device profile implies a trait", []quirk{withFlavor(specs{"accel:device_profile": "fpga"})}, "COMPUTE_ACCELERATORS"},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, plan := planOf(test.quirks...)
			p, missing := plan.Prospects[0], forecast.JoinShortages(plan.Loss.ShortagesByID["vm"])
			if (p.Outcome == forecast.Recovered) != (test.missing == "") || !strings.Contains(missing, test.missing) {
				t.Errorf("%+v lacks %q", p, missing)
			}
		})
	}
}
