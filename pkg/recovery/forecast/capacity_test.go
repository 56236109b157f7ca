package forecast

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// loss is a Loss in short: how many instances find no room, of how many, then what is missing.
func loss(l Loss) string {
	var short []string
	for _, s := range l.Shortages {
		short = append(short, s.String())
	}
	text := fmt.Sprintf("%s %d/%d", l.Host, l.Unplaced, l.Instances)
	if len(short) > 0 {
		text += " " + strings.Join(short, ", ")
	}
	if l.OtherZone > 0 {
		text += fmt.Sprintf("; %d elsewhere", l.OtherZone)
	}
	return text
}

func TestLosses(t *testing.T) {
	for _, test := range []struct {
		sentence string
		hosts    []string
		change   func(c *Cloud)
		want     []string
	}{
		{"what fits is no loss", []string{"a", "b"}, func(c *Cloud) { c.boot("a", "1", 1, 1024) }, []string{"a 0/1"}},
		{"a host without instances loses none", []string{"a", "b"}, func(c *Cloud) {}, nil},
		{"memory may be short", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 3000)
			c.boot("b", "2", 1, 2000)
		}, []string{"a 1/1 904 MEMORY_MB", "b 1/1 904 MEMORY_MB"}},
		{"several hosts take them together", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 3000)
			c.boot("a", "2", 1, 1000)
			c.boot("b", "3", 1, 3000)
			c.boot("c", "4", 1, 1000)
		}, []string{"a 0/2", "b 0/1", "c 0/1"}},
		{"enough in all, and not enough on any", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 3000)
			c.boot("b", "2", 1, 2000)
			c.boot("c", "3", 1, 2000)
		}, []string{"a 1/1 MEMORY_MB", "b 0/1", "c 0/1"}},
		{"what is reserved is not free", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 4096)
			c.inventory("b", "MEMORY_MB", func(i *nova.Inventory) { i.Reserved = 512 })
		}, []string{"a 1/1 512 MEMORY_MB"}},
		{"a ratio makes more of it", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 8, 100)
			c.boot("b", "2", 8, 100)
			for _, host := range []string{"a", "b"} {
				c.inventory(host, "VCPU", func(i *nova.Inventory) { i.Ratio = 2 })
			}
		}, []string{"a 0/1", "b 0/1"}},
		{"one instance may take no more than a host's max_unit", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 8, 100)
			c.inventory("b", "VCPU", func(i *nova.Inventory) { i.Total, i.Ratio, i.MaxUnit = 4, 4, 4 })
		}, []string{"a 1/1 VCPU"}},
		{"a host that is disabled takes none", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.service("b").Enabled = false
		}, []string{"a 1/1 usable hosts in its availability zone"}},
		{"nor does one that placement has disabled", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.traits("b", "COMPUTE_STATUS_DISABLED")
		}, []string{"a 1/1 usable hosts in its availability zone"}},
		{"nor does one that is down", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.service("b").Up = false
		}, []string{"a 1/1 usable hosts in its availability zone"}},
		{"instances stay in their zone", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 3000)
			c.boot("b", "2", 1, 3000)
			c.service("c").Zone = "two"
		}, []string{"a 1/1 1904 MEMORY_MB; 1 elsewhere", "b 1/1 1904 MEMORY_MB; 1 elsewhere"}},
		{"unless Nova shows that they are not pinned", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 3000).Pin = nova.Pin{Known: true}
			c.boot("b", "2", 1, 1000).Pin = nova.Pin{Known: true, Zone: "two"}
			c.service("b").Zone = "two"
		}, []string{"b 1/1 usable hosts in its availability zone", "a 0/1"}},
		{"an instance is pinned to a zone that is gone", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1).Pin = nova.Pin{Known: true, Zone: "old"}
		}, []string{"a 1/1 " + pinShortage("old")}},
		{"a trait is required", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1).ExtraSpecs = map[string]string{"trait:HW_GPU": "required"}
			c.traits("a", "HW_GPU")
		}, []string{"a 1/1 the trait HW_GPU"}},
		{"an image requires a trait", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1).Image = "gpu"
			c.boot("a", "2", 1, 1).Image = "plain"
			c.Images.Value = map[string]nova.Image{"gpu": {Properties: map[string]string{"trait:HW_GPU": "required"}}}
			c.traits("a", "HW_GPU")
		}, []string{"a 1/2 the trait HW_GPU"}},
		{"a trait is there", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1).ExtraSpecs = map[string]string{"trait:HW_GPU": "required"}
			c.traits("c", "HW_GPU")
		}, []string{"a 0/1"}},
		{"a trait is forbidden", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1).ExtraSpecs = map[string]string{"trait:CUSTOM_WINDOWS": "forbidden"}
			c.traits("b", "CUSTOM_WINDOWS")
		}, []string{"a 1/1 hosts without the trait CUSTOM_WINDOWS"}},
		{"a part of a host counts as the host's", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.part("a", "gpu-a", map[string]int64{"VGPU": 1}, map[string]map[string]int64{"1": {"VGPU": 1}})
		}, []string{"a 1/1 1 VGPU"}},
		{"one of another host's parts is enough", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.part("a", "gpu-a", map[string]int64{"VGPU": 1}, map[string]map[string]int64{"1": {"VGPU": 1}})
			c.part("b", "gpu-b", map[string]int64{"VGPU": 4}, nil)
		}, []string{"a 0/1"}},
		{"an aggregate is asked for", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1).ExtraSpecs = map[string]string{"aggregate_instance_extra_specs:disk": "ssd"}
			c.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"a"}, Metadata: map[string]string{"disk": "ssd"}},
				{Hosts: []string{"b"}, Metadata: map[string]string{"disk": "hdd"}}}
		}, []string{`a 1/1 hosts in an aggregate that matches disk="ssd" (AggregateInstanceExtraSpecsFilter)`}},
		{"an aggregate may have several values", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1).ExtraSpecs = map[string]string{"aggregate_instance_extra_specs:disk": "ssd"}
			c.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"a", "b"}, Metadata: map[string]string{"disk": "hdd, ssd"}}}
		}, []string{"a 0/1"}},
		{"a server group keeps its members apart", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("b", "2", 1, 1)
			c.boot("c", "3", 1, 1)
			c.Groups.Value = []nova.Group{{ID: "g", Policy: "anti-affinity", PerHost: 1, Members: []string{"1", "2", "3"}}}
		}, []string{"a 1/1 " + antiAffinityShortage, "b 1/1 " + antiAffinityShortage,
			"c 1/1 " + antiAffinityShortage}},
		{"a group of two finds room on a third host", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("b", "2", 1, 1)
			c.Groups.Value = []nova.Group{{ID: "g", Policy: "anti-affinity", PerHost: 1, Members: []string{"1", "2"}}}
		}, []string{"a 0/1", "b 0/1"}},
		{"a group that may have two on a host may", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("b", "2", 1, 1)
			c.Groups.Value = []nova.Group{{ID: "g", Policy: "anti-affinity", PerHost: 2, Members: []string{"1", "2"}}}
		}, []string{"a 0/1", "b 0/1"}},
		{"a soft group does what it can", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("b", "2", 1, 1)
			c.Groups.Value = []nova.Group{{ID: "g", Policy: "soft-anti-affinity", PerHost: 1, Members: []string{"1", "2"}}}
		}, []string{"a 0/1", "b 0/1"}},
		{"two of a group on a dead host are kept apart, too", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("a", "2", 1, 1)
			c.Groups.Value = []nova.Group{{ID: "g", Policy: "anti-affinity", PerHost: 1, Members: []string{"1", "2"}}}
		}, []string{"a 1/2 " + antiAffinityShortage}},
		{"a group that stays together goes to none but its own hosts", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("a", "2", 1, 1)
			c.boot("b", "3", 1, 1)
			c.boot("b", "4", 1, 1)
			c.boot("c", "5", 1, 1)
			c.Groups.Value = []nova.Group{{ID: "g", Policy: "affinity", Members: []string{"1", "2"}},
				{ID: "h", Policy: "affinity", Members: []string{"3", "4", "5"}}}
		}, []string{"a 2/2 " + affinityShortage, "b 0/2", "c 0/1"}},
		{"a group that would rather stay together does what it can", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.Groups.Value = []nova.Group{{ID: "g", Policy: "soft-affinity", Members: []string{"1"}}}
		}, []string{"a 0/1"}},
		{"a host may be for some projects alone", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1).Project = "one"
			c.boot("b", "2", 1, 1).Project = "two"
			c.boot("c", "3", 1, 1).Project = "three"
			c.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"b"},
				Metadata: map[string]string{"filter_tenant_id": "two,three"}},
				{Hosts: []string{"c"}, Metadata: map[string]string{"filter_tenant_id": "two"}}}
		}, []string{"a 1/1 hosts that are not reserved for other projects (AggregateMultiTenancyIsolation)", "b 0/1", "c 0/1"}},
		{"what is left anyway needs no room", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("a", "2", 9, 9999).VMState = "paused"
		}, []string{"a 0/1"}},
		{"the machines of ironic are not evacuated", []string{"a", "b"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.Placement.Value.Hypervisors[0].Type = "ironic"
		}, nil},
		{"the worst comes first", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("b", "2", 1, 1)
			c.boot("c", "3", 8, 1)
			c.boot("b", "4", 7, 1)
			c.boot("a", "5", 1, 1)
		}, []string{"a 2/2 2 VCPU", "b 1/2 2 VCPU", "c 1/1 2 VCPU"}},
	} {
		t.Run(test.sentence, func(t *testing.T) {
			f := cloudOf(test.hosts...)
			test.change(f.Cloud)
			var got []string
			for _, l := range Losses(*f) {
				got = append(got, loss(l))
			}
			if !reflect.DeepEqual(got, test.want) {
				t.Errorf("%q and not %q", got, test.want)
			}
		})
	}
}

func TestWhatCanBeDoneForThoseWithoutRoom(t *testing.T) {
	memory, group := Shortage{"MEMORY_MB", 512}, Shortage{affinityShortage, 0}
	const room, alone = "free capacity or add a host; an instance that does not fit stays down",
		"delete the server group, so that its instances can go to any host"
	for _, test := range []struct {
		short []Shortage
		want  string
	}{{[]Shortage{memory}, room}, {[]Shortage{group}, alone}, {[]Shortage{memory, group}, room + "; " + alone}} {
		if got := (Loss{Shortages: test.short}).Remedy(); got != test.want {
			t.Errorf("%v: %s", test.short, got)
		}
	}
}

func TestBorne(t *testing.T) {
	for _, test := range []struct {
		sentence string
		hosts    []string
		change   func(c *Cloud)
		want     int
		short    string
	}{
		{"a cloud without instances bears all it has", []string{"a", "b"}, func(*Cloud) {}, 0, ""},
		{"a host alone bears nothing", []string{"a"}, func(c *Cloud) { c.boot("a", "1", 1, 1) }, 0,
			"usable hosts in its availability zone"},
		{"of three almost empty hosts two may die", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 1, 1)
			c.boot("b", "2", 1, 1)
		}, 2, "usable hosts in its availability zone"},
		{"of four that are half full, two, too", []string{"a", "b", "c", "d"}, func(c *Cloud) {
			for n, host := range []string{"a", "a", "b", "b", "c", "c", "d", "d"} {
				c.boot(host, fmt.Sprint(n), 2, 1024)
			}
		}, 2, "4096 MEMORY_MB"},
		{"what was moved has to be moved again", []string{"a", "b", "c"}, func(c *Cloud) {
			c.boot("a", "1", 4, 1)
			c.boot("b", "2", 4, 1)
			c.boot("c", "3", 4, 1)
		}, 1, "4 VCPU"},
	} {
		t.Run(test.sentence, func(t *testing.T) {
			f := cloudOf(test.hosts...)
			test.change(f.Cloud)
			if got, told := FailureTolerance(*f, nil, 0); !told || got.Hosts != test.want || JoinShortages(got.Shortages) != test.short {
				t.Errorf("%+v", got)
			}
		})
	}
	if _, told := FailureTolerance(Facts{}, nil, 0); told {
		t.Error("nobody has told")
	}
}

// 200 hosts with 50 instances each take less than a second.
func BenchmarkLosses(b *testing.B) {
	var hosts []string
	for n := range 200 {
		hosts = append(hosts, fmt.Sprintf("host-%d", n))
	}
	f := cloudOf(hosts...)
	for _, host := range hosts {
		for n := range 50 {
			c := f.Cloud
			c.boot(host, fmt.Sprintf("%s-%d", host, n), 0, int64(10+n%5*10))
		}
	}
	for b.Loop() {
		Losses(*f)
	}
}

func TestWhichHostsHaveRoomForAnInstance(t *testing.T) {
	f := cloudOf("a", "b", "c", "d")
	f.Cloud.boot("a", "small", 1, 1000)
	f.Cloud.boot("a", "large", 1, 3000)
	f.Cloud.boot("a", "stays", 1, 96)
	f.Cloud.boot("b", "there", 1, 2000)
	f.Cloud.service("d").Zone = "two"
	lost, hosts, told := LossOf(*f, "a", []string{"small", "large"})
	if want := map[string][]string{"small": {"b", "c"}, "large": {"c"}}; !told || !reflect.DeepEqual(hosts, want) {
		t.Errorf("%v, %v, expected %v", hosts, told, want)
	}
	if got := loss(lost); got != "a 0/2" {
		t.Errorf("the loss is %s", got)
	}
	if _, _, told := LossOf(*f, "e", nil); told {
		t.Error("it tells of a host that placement does not know")
	}
	f.Cloud.NoPlacement = true
	if _, _, told := LossOf(*f, "a", nil); told {
		t.Error("it tells without placement")
	}
}
