package forecast

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestOneProviderMustHaveTheResourceAndItsTraits(t *testing.T) {
	// device adds a part with some units of a class, of which each user has one.
	device := func(c *Cloud, host, name, class, trait string, total int64, users ...string) {
		allocations := map[string]specs64{}
		for _, user := range users {
			allocations[user] = specs64{class: 1}
		}
		c.part(host, name, specs64{class: total}, allocations)
		c.traits(name, trait)
	}
	typeA := specs{"trait:CUSTOM_A": "required"}
	for _, test := range []struct {
		name  string
		specs specs
		build func(c *Cloud)
		want  string
	}{
		{"the GPU of its type is full", typeA, func(c *Cloud) {
			device(c, "a", "a1", "VGPU", "CUSTOM_A", 1, "1")
			device(c, "b", "b1", "VGPU", "CUSTOM_A", 1, "other")
			device(c, "b", "b2", "VGPU", "CUSTOM_B", 4)
		}, "a 1/2 VGPU on one provider with CUSTOM_A"},
		{"it has room for one of two", typeA, func(c *Cloud) {
			device(c, "a", "a1", "VGPU", "CUSTOM_A", 2, "1", "2")
			device(c, "b", "b1", "VGPU", "CUSTOM_B", 4)
			device(c, "b", "b2", "VGPU", "CUSTOM_A", 1)
		}, "a 1/2 VGPU on one provider with CUSTOM_A"},
		{"a trait of the hypervisor is not asked of a part", typeA, func(c *Cloud) {
			c.traits("a", "CUSTOM_A")
			c.traits("b", "CUSTOM_A")
			device(c, "a", "a1", "VGPU", "CUSTOM_A", 1, "1")
			device(c, "b", "b1", "VGPU", "CUSTOM_B", 1)
		}, "a 0/2"},
		{"a forbidden trait excludes only its part", specs{"trait:CUSTOM_B": "forbidden"}, func(c *Cloud) {
			device(c, "a", "a1", "VGPU", "CUSTOM_A", 2, "1", "2")
			device(c, "b", "b1", "VGPU", "CUSTOM_B", 4)
			device(c, "b", "b2", "VGPU", "CUSTOM_A", 1)
		}, "a 1/2 VGPU on one provider without CUSTOM_B"},
		{"bandwidth belongs to a physical network", nil, func(c *Cloud) {
			device(c, "a", "a1", "NET_BW", "CUSTOM_PHYSNET_A", 9, "1")
			device(c, "b", "b1", "NET_BW", "CUSTOM_PHYSNET_B", 9)
		}, "a 1/2 NET_BW on one provider with CUSTOM_PHYSNET_A"},
		{"an allocation is not split", nil, func(c *Cloud) {
			c.part("a", "a1", specs64{"VGPU": 2}, map[string]specs64{"1": {"VGPU": 2}})
			device(c, "b", "b1", "VGPU", "CUSTOM_A", 2, "other")
			device(c, "b", "b2", "VGPU", "CUSTOM_A", 2, "other")
		}, "a 1/2 VGPU on one provider"},
		{"two devices for one instance", nil, func(c *Cloud) {
			for _, name := range []string{"1", "2"} {
				device(c, "a", "a"+name, "PGPU", "CUSTOM_A", 1, "1")
				device(c, "b", "b"+name, "PGPU", "CUSTOM_A", 1)
			}
		}, "a 0/2"},
		{"a reserved device in use takes nothing from a free one", nil, func(c *Cloud) {
			device(c, "a", "a1", "NVME", oneTimeUseTrait, 1, "1")
			device(c, "b", "b1", "NVME", oneTimeUseTrait, 1, "other")
			device(c, "b", "b2", "NVME", oneTimeUseTrait, 1)
			c.inventory("b1", "NVME", func(i *nova.Inventory) { i.Reserved = 1 })
		}, "a 0/2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := cloudOf("a", "b")
			f.Cloud.boot("a", "1", 1, 1).ExtraSpecs = test.specs
			f.Cloud.boot("a", "2", 1, 1).ExtraSpecs = test.specs
			test.build(f.Cloud)
			inv, _ := newInventory(*f)
			for range 2 { // the first loss must leave nothing behind
				if got := loss(inv.losses()[0]); got != test.want {
					t.Errorf("%s, want %s", got, test.want)
				}
			}
		})
	}
}

func TestEveryInstanceCountsWhereverItsAllocationIs(t *testing.T) {
	for name, test := range map[string]struct {
		change    func(p *Placement)
		want      string
		uncertain int
	}{
		"nowhere": {func(p *Placement) { delete(p.Usage["pa"].Allocations, "1") }, "a 0/1", 1},
		"its host has no provider": {func(p *Placement) {
			delete(p.Usage, "pa")
			p.Providers = slices.Delete(p.Providers, 0, 1)
		}, "a 0/1", 1},
		"on the destination of its migration": {func(p *Placement) {
			p.Usage["pb"].Allocations["1"] = p.Usage["pa"].Allocations["1"]
			delete(p.Usage["pa"].Allocations, "1")
		}, "a 1/1 1904 MEMORY_MB", 0},
	} {
		f := cloudOf("a", "b")
		f.Cloud.boot("a", "1", 1, 3000)
		test.change(&f.Cloud.Placement.Value)
		if got := Losses(*f); len(got) != 1 || loss(got[0]) != test.want || got[0].Uncertain != test.uncertain {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
