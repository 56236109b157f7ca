package check

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// site returns the facts of a sound cluster of n compute hosts. Each has a fence device, and all but the first three have
// four instances. One aggregate declares that all hosts share their disks.
func site(t *testing.T, n int) Facts {
	var resources, levels, hostMap strings.Builder
	var added []string
	for i := 4; i <= n; i++ {
		host := fmt.Sprintf("compute-%d", i)
		added = append(added, host)
		fmt.Fprintf(&resources, `<primitive id="%s" class="ocf" provider="pacemaker" type="remote">`+
			`<operations><op name="monitor" interval="3s" timeout="10s"/></operations></primitive>`+
			`<primitive id="ipmi-%[1]s" class="stonith" type="fence_ipmilan">`+
			`<instance_attributes><nvpair name="pcmk_host_list" value="%[1]s"/></instance_attributes></primitive>`, host)
		fmt.Fprintf(&levels, `<fencing-level id="f-%s" index="1" target="%[1]s" devices="ipmi-%[1]s,fence-nova"/>`, host)
		fmt.Fprintf(&hostMap, ";%s:%[1]s", host)
	}
	f := sound(t, edits{"</resources>", resources.String() + "</resources>",
		"</fencing-topology>", levels.String() + "</fencing-topology>",
		"compute-3:compute-3", "compute-3:compute-3" + hostMap.String()})
	c := f.Cloud
	for _, host := range added {
		c.Services.Value = append(c.Services.Value,
			nova.Service{ID: "s" + host, Host: host, Zone: "nova", Up: true, Enabled: true, Updated: noon})
		c.addHost(host, map[string]int64{"VCPU": 16, "MEMORY_MB": 8192})
		for i := range 4 {
			c.boot(host, fmt.Sprint(host, "-", i), 1, int64(256+128*i)).FromImage = true
		}
	}
	c.Aggregates.Value = []nova.Aggregate{{Name: "ceph", Metadata: map[string]string{rules.SharedDisks: "true"},
		Hosts: append(added, "compute-1", "compute-2", "compute-3")}}
	return f
}

// TestScale counts work, since time depends on the machine.
func TestScale(t *testing.T) {
	few, many := site(t, 40), site(t, 400)
	work := func(f Facts) float64 { return testing.AllocsPerRun(1, func() { Findings(f) }) }
	if ratio := work(many) / work(few); ratio > 15 {
		t.Errorf("10 times the hosts take %.1f times the allocations", ratio)
	}
}

func TestSize(t *testing.T) {
	for _, test := range []struct {
		hosts          int
		cloneMax, want string
	}{
		{16, "", ""},
		{17, "", "hint size nova-evacuate-clone"},
		{maxRemotes, "3", ""},
		{maxRemotes + 1, "3", "warning size "},
	} {
		f := site(t, test.hosts)
		f.Cluster.Config.Clones[0].Meta["clone-max"] = test.cloneMax
		got := ""
		for _, finding := range Findings(f) {
			if finding.Topic == Size {
				readable(t, finding)
				got += brief(finding)
			}
		}
		if got != test.want {
			t.Errorf("%d hosts, clone-max=%s: %q, want %q", test.hosts, test.cloneMax, got, test.want)
		}
	}
}
