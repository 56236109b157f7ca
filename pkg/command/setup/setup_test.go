package setup

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

func hosts(names ...string) (services []nova.Service) {
	for _, name := range names {
		services = append(services, nova.Service{ID: name, Host: name, Up: true, Enabled: true, Updated: time.Unix(1, 0)})
	}
	return services
}

var credentials = []Pair{
	{"auth_url", "https://keystone.example.org:5000/v3"}, {"username", "nova-evac"},
	{"password_file", "/etc/nova-evac/password"}, {"tenant_name", "service"},
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func parse(t *testing.T, text []byte) cib.Config {
	t.Helper()
	c, err := cib.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// crmsh 4.4 and pcs 0.11 have made these CIBs. lab.xml is from a real cluster.
var recorded = []struct {
	name, file, renderings string
	in                     Input
}{
	{"a small cluster that crmsh has made", "crmsh.xml", "crmsh",
		Input{Services: hosts("compute-1", "compute-2", "compute-3"), Parameters: credentials}},
	{"a cluster that pcs has made, whose names Nova has with a domain", "pcs.xml", "pcs",
		Input{Services: hosts("compute-1.example.org", "compute-2.example.org"), Parameters: []Pair{{"cloud", "prod"}}}},
	{"levels of all kinds, and a hook of our own", "levels.xml", "levels",
		Input{Services: hosts("c1.example.org", "c2.example.org", "compute-3", "rack-1", "rack-2"), Parameters: credentials}},
	{"hosts are to be asked before their power is cut", "crmsh.xml", "patience",
		Input{Services: hosts("compute-1", "compute-2", "compute-3"), Parameters: credentials, Patience: true}},
	{"the same with levels of all kinds", "levels.xml", "patience-levels",
		Input{Services: hosts("c1.example.org", "c2.example.org", "compute-3", "rack-1", "rack-2"),
			Parameters: credentials, Patience: true}},
	{"no levels", "nolevels.xml", "nolevels",
		Input{Services: hosts("compute-1", "compute-2", "compute-3", "compute-4"), Parameters: credentials}},
	{"an opt-in cluster with a guest, a level for kernel dumps, and defaults that end what fails", "field.xml", "field",
		Input{Services: hosts("compute-1", "compute-2"), Parameters: credentials}},
	{"a cluster that has it all", "../../../pacemaker/cib/testdata/lab.xml", "complete",
		Input{Services: hosts("compute-1", "compute-2", "compute-3", "compute-4"),
			ParametersErr: errors.New("nobody asks for it")}},
}

func TestAClustersConfigurationIsAsRecorded(t *testing.T) {
	for _, c := range recorded {
		t.Run(c.name, func(t *testing.T) {
			text := readFile(t, filepath.Join("testdata", c.file))
			in := c.in
			in.Cluster = parse(t, text)
			plan := New(in)
			var said strings.Builder
			for _, p := range plan.Problems {
				said.WriteString("left to you: " + p.Text + "\n")
			}
			for _, n := range plan.Notes {
				said.WriteString("note: " + n + "\n")
			}
			golden.Compare(t, "testdata/"+c.renderings+".said.txt", said.String())
			golden.Compare(t, "testdata/"+c.renderings+".crmsh.sh", Script(Crmsh, plan.Steps))
			golden.Compare(t, "testdata/"+c.renderings+".pcs.sh", Script(Pcs, plan.Steps))
			patch, err := NewPatch(text, plan.Missing())
			if err != nil {
				t.Fatal(err)
			}
			golden.Compare(t, "testdata/"+c.renderings+".patch.xml", patch.Text())
			for _, rendering := range []string{Script(Crmsh, plan.Steps), Script(Pcs, plan.Steps), patch.Text(),
				patch.UndoText()} {
				if strings.Contains(rendering, "hunter2") {
					t.Error("a password is printed")
				}
			}
		})
	}
}

// written returns the patched CIB as cibadmin would print it.
func written(p Patch) []byte {
	root := p.after.Clone()
	root.Set("epoch", "99")
	return []byte(root.String())
}

func TestThePatchLeavesNothingToDoAndCanBeUndone(t *testing.T) {
	for _, c := range recorded {
		t.Run(c.name, func(t *testing.T) {
			text := readFile(t, filepath.Join("testdata", c.file))
			in := c.in
			in.Cluster = parse(t, text)
			plan := New(in)
			patch, err := NewPatch(text, plan.Missing())
			if err != nil {
				t.Fatal(err)
			}
			in.Cluster = parse(t, written(patch))
			again := New(in)
			if left := again.Missing(); len(left) > 0 {
				t.Errorf("there is more to do: %v", left)
			}
			for _, p := range again.Problems {
				p.Text = strings.Replace(p.Text, "level 2 (kdump)", "level 1 (kdump)", 1) // it has moved
				if !slices.Contains(plan.Problems, p) {
					t.Errorf("it makes a problem: %s", p.Text)
				}
			}
			if patch.Empty() {
				return
			}
			undo, err := Undo([]byte(patch.UndoText()), written(patch))
			if err != nil {
				t.Fatal(err)
			}
			before, _ := cib.ParseElement(text)
			if diff := cmp.Diff(before.Child("configuration").String(), undo.after.Child("configuration").String()); diff != "" {
				t.Errorf("-before +undone:\n%s", diff)
			}
		})
	}
}

func TestAnUndoDoesNotUndoWhatCameLater(t *testing.T) {
	text := readFile(t, "testdata/crmsh.xml")
	in := Input{Cluster: parse(t, text), Services: hosts("compute-1", "compute-2", "compute-3"), Parameters: credentials}
	patch, err := NewPatch(text, New(in).Missing())
	if err != nil {
		t.Fatal(err)
	}
	const (
		interleave     = `<nvpair id="nova-evacuate-clone-meta_attributes-interleave"`
		hookParameters = `<instance_attributes id="fence-nova-instance_attributes"`
	)
	role := func(value string) string { return `<nvpair id="role" name="target-role" value="` + value + `"/>` }
	for _, c := range []struct{ name, old, later, want string }{
		{"a level has another device", `devices="fence-patience"`, `devices="pdu"`, "devices is"},
		{"a new level has another device", `devices="ipmi-compute-1,fence-nova"`, `devices="ipmi-compute-1,pdu,fence-nova"`,
			"fl-compute-1-2"},
		{"a resource has another parameter", `name="username" value="nova-evac"`, `name="username" value="admin"`,
			"fence-nova"},
		{"something else was changed", `lanplus" value="1"`, `lanplus" value="0"`, ""},
		{"a property was changed", `name="load-threshold" value="0%"`, `name="load-threshold" value="80%"`, "load-threshold"},
		{"the supervisors were restarted", interleave, role("Started") + interleave, ""},
		{"the hook was restarted", hookParameters,
			`<meta_attributes id="meta">` + role("Started") + `</meta_attributes>` + hookParameters, ""},
		{"the supervisors were stopped", interleave, role("Stopped") + interleave, "nova-evacuate-clone"},
		{"a resource is gone", `id="nova-evacuate-clone"`, `id="another-clone"`, "no longer exists"},
	} {
		t.Run(c.name, func(t *testing.T) {
			later := strings.Replace(string(written(patch)), c.old, c.later, 1)
			if later == string(written(patch)) {
				t.Fatalf("the configuration has no %s", c.old)
			}
			_, err := Undo([]byte(patch.UndoText()), []byte(later))
			if c.want == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			if !errors.Is(err, ErrChanged) || !strings.Contains(err.Error(), c.want) {
				t.Error(err)
			}
		})
	}
	for _, bad := range []string{"", "<cib/>", "<diff/>",
		`<diff format="2"><change operation="move" path="/cib"/></diff>`} {
		if _, err := Undo([]byte(bad), text); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

// watchdogs are the options by which controllers need no fence device.
var watchdogs = nvpair("have-watchdog", "true") + nvpair("stonith-watchdog-timeout", "10s")

// unfenced takes the watchdogs out of a CIB, so that its controllers need fence devices.
func unfenced(cib string) string { return strings.Replace(cib, watchdogs, "", 1) }

// cibWith makes a CIB of two controllers with watchdogs, and adds what is given.
func cibWith(properties, resources, constraints, levels string) string {
	return `<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
	<configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">` + watchdogs + properties + `</cluster_property_set>
</crm_config>
<nodes><node id="1" uname="ctl1"/><node id="2" uname="ctl2"/></nodes><resources>` + resources + `</resources>
<constraints>` + constraints + `</constraints><fencing-topology>` + levels + `</fencing-topology></configuration>
<status/></cib>`
}

func device(id, kind string, parameters ...Pair) string {
	return AddPrimitive{ID: id, Class: "stonith", Type: kind, Parameters: parameters}.element().String()
}

func remote(id string) string {
	return connection(id, Operation{"monitor", "3s", "10s"})
}

func connection(id string, monitor Operation) string {
	p := AddPrimitive{ID: id, Class: "ocf", Provider: "pacemaker", Type: "remote", Operations: []Operation{monitor}}
	return p.element().String()
}

// agent makes a resource of supervisors, or of an older agent.
func agent(id, kind string, parameters ...Pair) string {
	p := AddPrimitive{ID: id, Class: "ocf", Provider: "openstack", Type: kind, Parameters: parameters}
	return p.element().String()
}

func nvpair(name, value string) string {
	return cib.NewElement("nvpair", "id", "p-"+name, "name", name, "value", value).String()
}

func TestWhatCannotBeKnownIsSaidAndNotGuessed(t *testing.T) {
	bmc := device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1 n2"})
	for _, c := range []struct {
		name           string
		cib            string
		in             Input
		problem        string // a part of the only problem
		blocks         bool
		note           string
		missing, never string // parts of the missing steps, and of none
	}{
		{name: "a node that fits two hosts", cib: cibWith("", bmc+remote("n1")+remote("n2"), "", ""),
			in:      Input{Services: hosts("n1.a.org", "n1.b.org", "n2")},
			problem: "n1 matches several Nova hosts: n1.a.org, n1.b.org. Choose one with --host-map n1=HOST",
			missing: "level 1 of n2: bmc,fence-nova", never: "of n1"},
		{name: "and an operator says which", cib: cibWith("", bmc+remote("n1")+remote("n2"), "", ""),
			in:      Input{Services: hosts("n1.a.org", "n1.b.org", "n2"), HostMap: map[string]string{"n1": "n1.b.org"}},
			note:    "n1.a.org: not in the cluster",
			missing: "level 1 of n1: bmc,fence-nova"},
		{name: "two nodes that are one host", cib: cibWith("", bmc+remote("n1")+remote("N1")+remote("n2"), "", ""),
			in:      Input{Services: hosts("n1.a.org", "n2")},
			problem: "n1, N1 all match the Nova host n1.a.org", missing: "level 1 of n2"},
		{name: "names that do not match", cib: cibWith("", bmc+remote("n1")+remote("n2"), "", ""),
			in: Input{Services: hosts("n1", "rack7-u3")},
			problem: "These remote nodes match no Nova host: n2. These Nova hosts match no cluster node: rack7-u3. " +
				"Add --host-map NODE=HOST",
			missing: "level 1 of n1", never: "of n2"},
		{name: "and an operator says that one is no compute host", cib: cibWith("", bmc+remote("n1")+remote("n2"), "", ""),
			in:   Input{Services: hosts("n1", "rack7-u3"), HostMap: map[string]string{"n2": ""}},
			note: "rack7-u3: not in the cluster", missing: "level 1 of n1", never: "of n2"},
		{name: "a remote node that is no compute host", cib: cibWith("", bmc+remote("n1")+remote("n2"), "", ""),
			in: Input{Services: hosts("n1")}, note: "n2: skipped", missing: "level 1 of n1", never: "of n2"},
		{name: "an operator's word on a node that is not there", cib: cibWith("", bmc+remote("n1"), "", ""),
			in:      Input{Services: hosts("n1"), HostMap: map[string]string{"n9": "n1"}},
			problem: "--host-map n9=n1: the cluster has no node n9", blocks: true},
		{name: "an operator's word on a host that is not there", cib: cibWith("", bmc+remote("n1")+remote("n2"), "", ""),
			in:      Input{Services: hosts("n2", "n1"), HostMap: map[string]string{"n1": "n9"}},
			problem: "--host-map n1=n9: find the nova-compute of host n9: Nova has no such nova-compute, only n1, n2",
			blocks:  true,
			note:    "n1: not in the cluster"},
		{name: "no compute host at all", cib: cibWith("", bmc, "", ""),
			in: Input{Services: hosts("n1")}, problem: "No cluster node matches a Nova compute host", blocks: true,
			note: "n1: not in the cluster"},
		{name: "no power device", cib: cibWith("",
			remote("n1")+device("ipmi", "fence_ipmilan", Pair{"pcmk_host_list", "ctl1"}), "", ""),
			in: Input{Services: hosts("n1")}, problem: "n1 has no fence device that cuts its power", blocks: true,
			never: "level"},
		{name: "two power devices and no level",
			cib: cibWith("", remote("n1")+bmc+device("pdu", "fence_apc", Pair{"pcmk_host_map", "n1:7"}), "", ""),
			in:  Input{Services: hosts("n1")},
			problem: "n1 has the fence devices bmc, pdu but no fencing level. Put them in one level if all must " +
				"succeed", blocks: true, never: "level"},
		{name: "a power device that Pacemaker asks",
			cib: cibWith("", remote("n1")+device("vmware", "fence_vmware_soap"), "", ""),
			in:  Input{Services: hosts("n1")}, problem: "(vmware may fence it)", blocks: true, never: "level"},
		{name: "a level without power",
			cib: cibWith("", remote("n1")+bmc+device("evac", "fence_nova_evac"), "",
				`<fencing-level id="l" target="n1" index="1" devices="evac"/>`),
			in:      Input{Services: hosts("n1")},
			problem: "n1: none of its fencing levels cuts the power, so it would be evacuated", never: "level"},
		{name: "a schema of old", cib: strings.Replace(cibWith("", remote("n1")+bmc, "", ""), "pacemaker-3.9",
			"pacemaker-2.4", 1),
			in:      Input{Services: hosts("n1")},
			problem: "the old schema pacemaker-2.4, which does not support alerts. Run 'cibadmin --upgrade --force'", blocks: true},
		{name: "the oldest schema that will do",
			cib: strings.Replace(cibWith("", remote("n1")+bmc, "", ""), "pacemaker-3.9", "pacemaker-2.10", 1),
			in:  Input{Services: hosts("n1")}, missing: "nova-evac-alert"},
		{name: "a controller that nothing fences",
			cib: unfenced(cibWith("", remote("n1")+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "ctl1 n1"}), "",
				"")),
			in:      Input{Services: hosts("n1")},
			problem: "These controllers have no fence device: ctl2. If one fails, the cluster waits",
			note:    "bmc fences both controllers and compute hosts.", missing: "level 1 of n1"},
		{name: "and fencing is still off",
			cib:     unfenced(cibWith(nvpair("stonith-enabled", "false"), remote("n1")+bmc, "", "")),
			in:      Input{Services: hosts("n1")},
			problem: "These controllers have no fence device: ctl1, ctl2. nova-evac needs fencing, which is disabled",
			blocks:  true},
		{name: "a controller that nothing but its storage is cut off from",
			cib: unfenced(cibWith("", remote("n1")+bmc+device("san", "fence_scsi", Pair{"pcmk_host_list", "ctl1 ctl2"}), "",
				"")),
			in: Input{Services: hosts("n1")}, problem: "These controllers have no fence device: ctl1, ctl2"},
		{name: "controllers of which Pacemaker asks a device",
			cib: unfenced(cibWith("", remote("n1")+bmc+device("vmware", "fence_vmware_soap"), "", "")),
			in:  Input{Services: hosts("n1")}, missing: "level 1 of n1"},
		{name: "a level of a device that waits for a kernel dump, and one with power",
			cib: cibWith("", remote("n1")+bmc+device("kdump", "fence_kdump", Pair{"pcmk_host_list", "n1"}), "",
				`<fencing-level id="a" target="n1" index="1" devices="kdump"/>`+
					`<fencing-level id="b" target="n1" index="2" devices="bmc"/>`),
			in: Input{Services: hosts("n1")}, problem: "level 1 (kdump) of n1 does not cut the power",
			missing: "level 2 of n1: bmc,fence-nova", never: "level 1"},
		{name: "such a level with a hook that should not be there",
			cib: cibWith("", remote("n1")+bmc+device("kdump", "fence_kdump", Pair{"pcmk_host_list", "n1"})+device("evac",
				"fence_nova_evac", Pair{"pcmk_host_list", "n1"}), "",
				`<fencing-level id="a" target="n1" index="1" devices="kdump,evac"/>`+
					`<fencing-level id="b" target="n1" index="2" devices="bmc"/>`),
			in: Input{Services: hosts("n1")}, problem: "level 1 (kdump) of n1 does not cut the power", missing: "level 1 of n1: kdump\n"},
		{name: "a level whose device was deleted",
			cib: cibWith("", remote("n1")+bmc, "", `<fencing-level id="a" target="n1" index="1" devices="pdu"/>`),
			in:  Input{Services: hosts("n1")}, problem: "A fencing level of n1 names pdu, which does not exist"},
		{name: "the power behind a kernel dump",
			cib: cibWith("", remote("n1")+bmc+device("kdump", "fence_kdump", Pair{"pcmk_host_list", "n1"}), "",
				`<fencing-level id="a" target="n1" index="1" devices="kdump,bmc"/>`),
			in: Input{Services: hosts("n1")}, missing: "level 1 of n1: kdump,bmc,fence-nova"},
		{name: "a device that cuts storage, as its metadata says",
			cib: cibWith("", remote("n1")+device("san", "fence_newsan", Pair{"pcmk_host_list", "n1"}), "", ""),
			in: Input{Services: hosts("n1"),
				Cluster: cib.Config{FenceActions: map[string][]string{"fence_newsan": {"on", "off", "status"}}}},
			problem: "n1 has no fence device", blocks: true, never: "level"},
		{name: "a level for a controller and a compute host",
			cib:     cibWith("", remote("n1")+bmc, "", `<fencing-level id="l" target-pattern=".*1" index="1" devices="bmc"/>`),
			in:      Input{Services: hosts("n1")},
			problem: "The fencing level l applies to both n1 and ctl1, which is not a compute host", blocks: true,
			note: "bmc fences both controllers and compute hosts.", never: "level"},
		{name: "levels of its own beside those of a pattern",
			cib: cibWith("", remote("n1")+bmc, "",
				`<fencing-level id="all" target-pattern=".*1" index="1" devices="bmc"/>`+
					`<fencing-level id="l" target="n1" index="1" devices="bmc"/>`),
			in: Input{Services: hosts("n1")}, note: "bmc fences both controllers and compute hosts.",
			missing: "level 1 of n1: bmc,fence-nova", never: "nodes like"},
		{name: "levels of two patterns",
			cib: cibWith("", remote("n1")+bmc, "",
				`<fencing-level id="a" target-pattern="n1" index="1" devices="bmc"/>`+
					`<fencing-level id="b" target-pattern="n.*" index="1" devices="bmc"/>`),
			in: Input{Services: hosts("n1")}, problem: "n1 matches several fencing levels by pattern or attribute",
			blocks: true},
		{name: "a level by a node attribute",
			cib: strings.Replace(cibWith("", remote("n1")+bmc, "",
				`<fencing-level id="l" target-attribute="role" target-value="compute" index="1" devices="bmc"/>`), "</nodes>",
				`<node id="n1" uname="n1" type="remote"><instance_attributes id="n1-ia">`+
					`<nvpair id="n1-ia-role" name="role" value="compute"/></instance_attributes></node></nodes>`,
				1),
			in: Input{Services: hosts("n1")}, missing: "level 1 of nodes with role=compute: bmc,fence-nova"},
		{name: "a device that fences both",
			cib: cibWith("", remote("n1")+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "ctl1 ctl2 n1"}), "", ""),
			in:  Input{Services: hosts("n1")}, note: "bmc fences both controllers and compute hosts.",
			missing: "level 1 of n1: bmc,fence-nova", never: "pcmk_off_action"},
		{name: "a device that reboots both",
			cib: cibWith("", remote("n1")+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "ctl1 ctl2 n1"},
				Pair{"pcmk_off_action", "reboot"}), "", ""),
			in:      Input{Services: hosts("n1")},
			problem: "bmc fences both controllers and the compute host n1, which would not stay off (pcmk_off_action=reboot)"},
		{name: "two devices that reboot a controller one after the other",
			cib: cibWith("", bmc+remote("n1")+device("pdu-a", "fence_apc", Pair{"pcmk_host_list", "ctl1"},
				Pair{"pcmk_off_action", "reboot"})+device("pdu-b", "fence_apc", Pair{"pcmk_host_list", "ctl1"}), "",
				`<fencing-level id="l" target="ctl1" index="1" devices="pdu-a,pdu-b"/>`),
			in: Input{Services: hosts("n1")}, problem: "They are never off at the same time",
			note: "ctl1 has several fence devices", never: "pdu-b with pcmk_off_action"},
		{name: "a hook that would be the only device of a node",
			cib: cibWith("", bmc+remote("n1")+remote("n2")+remote("n3")+device("evac", "fence_nova_evac",
				Pair{"pcmk_host_list", "n3"}), "", ""),
			in: Input{Services: hosts("n1", "n2", "n3")},
			problem: "evac covers n3, which has no fencing level. Pacemaker may call only the hook, and n3 would be " +
				"evacuated while it is still running",
			missing: "evac with pcmk_host_map=n1:n1;n2:n2", never: "n3:n3"},
		{name: "a hook for every node",
			cib: cibWith("", bmc+remote("n1")+device("evac", "fence_nova_evac", Pair{"pcmk_host_check", "none"}), "",
				`<fencing-level id="l" target="ctl2" index="1" devices="bmc"/>`),
			in: Input{Services: hosts("n1")}, problem: "evac covers ctl1, which has no fencing level",
			note: "bmc fences both controllers and compute hosts.", missing: "level 1 of n1: bmc,evac"},
		{name: "a hook that asks Nova for which hosts it is",
			cib: cibWith("", bmc+remote("n1")+remote("n9")+device("evac", "fence_nova_evac",
				Pair{"pcmk_host_check", "dynamic-list"}), "", ""),
			in: Input{Services: hosts("n1", "n9")}, problem: "evac covers n9, which has no fencing level",
			missing: "level 1 of n1: bmc,evac"},
		{name: "the agent of before", cib: cibWith("", bmc+remote("n1")+agent("old", "NovaEvacuate"), "", ""),
			in: Input{Services: hosts("n1")}, problem: "old (ocf:openstack:NovaEvacuate) also handles evacuations", blocks: true},
		{name: "the device of before", cib: cibWith("", bmc+remote("n1")+device("fence-nova", "fence_compute"), "", ""),
			in: Input{Services: hosts("n1")}, problem: "fence-nova (stonith:fence_compute) also handles evacuations", blocks: true},
		{name: "no clone", cib: cibWith("", bmc+remote("n1")+agent("nova-evacuate", "nova-evacuate"), "", ""),
			in: Input{Services: hosts("n1")}, problem: "nova-evacuate is not cloned", never: "clone of"},
		{name: "credentials that cannot stand in the CIB", cib: cibWith("", bmc+remote("n1"), "", ""),
			in:      Input{Services: hosts("n1"), ParametersErr: errors.New("put the password into a file")},
			problem: "put the password into a file", blocks: true},
		{name: "a host map with a name that Nova does not know",
			cib:     cibWith("", bmc+remote("n1")+device("evac", "fence_nova_evac", Pair{"pcmk_host_map", "n1:gone"}), "", ""),
			in:      Input{Services: hosts("n1", "n2")},
			problem: "The hook's pcmk_host_map maps n1 to gone, which Nova does not know", blocks: true,
			note: "n1, n2: not in the cluster"},
		{name: "a member's watchdog, and no gate",
			cib: cibWith("", "", "", `<fencing-level id="l" target="ctl1" index="1" devices="watchdog"/>`),
			in:  Input{Services: hosts("ctl1")}, problem: "Install the gate", note: "both a full cluster member",
			never: "watchdog,fence-nova"},
		{name: "a remote node with only its watchdog",
			cib: cibWith("", remote("n1"), "", `<fencing-level id="l" target="n1" index="1" devices="watchdog"/>`),
			in:  Input{Services: hosts("n1")}, problem: "none of its fencing levels cuts the power", blocks: true,
			note: "sbd does not reset a remote node", never: "n1:n1"},
		{name: "a remote node with only a watchdog device",
			cib: cibWith("", remote("n1")+device("watchdog", "fence_watchdog", Pair{"pcmk_host_list", "ctl1 ctl2 n1"}), "", ""),
			in:  Input{Services: hosts("n1")}, problem: "n1 has no fence device", blocks: true, never: "level 1 of n1"},
		{name: "a watchdog device that does not list a controller",
			cib: cibWith("", bmc+remote("n1")+device("watchdog", "fence_watchdog", Pair{"pcmk_host_list", "ctl2"}), "", ""),
			in:  Input{Services: hosts("n1")}, problem: "These controllers have no fence device: ctl1."},
		{name: "a site that relies on a remote node's watchdog is upgraded",
			cib: cibWith("", remote("n1")+device("hook", "fence_nova_evac", Pair{"pcmk_host_map", "n1:n1"})+`<clone id="c">`+
				agent("nova-evacuate", "nova-evacuate", Pair{"refence", "no"})+`</clone>`, "",
				`<fencing-level id="l" target="n1" index="1" devices="watchdog,hook"/>`),
			in: Input{Services: hosts("n1")}, note: "sbd does not reset a remote node", missing: "level 1 of n1: watchdog",
			never: "watchdog,hook"},
		{name: "a gate before nova-compute",
			cib: cibWith("", bmc+remote("n1")+agent("nova-evacuate", "nova-evacuate", Pair{"refence", "no"}), "", ""),
			in:  Input{Services: hosts("n1")}, problem: "is not cloned", note: "refence=no", never: "stonith-action"},
		{name: "an option by its name since Pacemaker 3.0.2",
			cib: strings.NewReplacer("3.16.1", "3.20.5").Replace(
				cibWith(`<nvpair id="a" name="fencing-action" value="reboot"/>`, bmc+remote("n1"), "", "")),
			in: Input{Services: hosts("n1")}, missing: "fencing-action=off", never: "stonith-action"},
		{name: "an older Pacemaker ignores that name",
			cib: cibWith(`<nvpair id="a" name="fencing-action" value="off"/>`, bmc+remote("n1"), "", ""),
			in:  Input{Services: hosts("n1")}, missing: "stonith-action=off", never: "fencing-action"},
		{name: "a gate, and hosts that are powered on at once",
			cib: cibWith("", device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"},
				Pair{"pcmk_off_action", "reboot"})+remote("n1")+`<clone id="c">`+agent("nova-evacuate", "nova-evacuate",
				Pair{"refence", "no"})+`</clone>`, "", ""),
			in: Input{Services: hosts("n1")}, note: "refence=no", missing: "level 1 of n1", never: "pcmk_off_action"},
		{name: "a compute host that is a full member",
			cib: cibWith("", device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "ctl1"}), "", ""),
			in:  Input{Services: hosts("ctl1")}, missing: "level 1 of ctl1: bmc,fence-nova",
			note: "ctl1 is both a full cluster member and a compute host"},
		{name: "a full member with a nova-compute that has no instances",
			cib:     cibWith("", bmc+remote("n1")+device("ipmi", "fence_ipmilan", Pair{"pcmk_host_list", "ctl1"}), "", ""),
			in:      Input{Services: hosts("ctl1", "n1"), HostMap: map[string]string{"ctl1": ""}},
			missing: "ipmi with pcmk_off_action=reboot", never: "of ctl1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			actions := c.in.Cluster.FenceActions
			c.in.Cluster = parse(t, []byte(c.cib))
			c.in.Cluster.FenceActions = actions
			c.in.SpareSilent = new(false) // it would only renumber the levels
			if c.in.Parameters == nil {
				c.in.Parameters = []Pair{{"auth_url", "https://keystone.example.org:5000/v3"}}
			}
			plan := New(c.in)
			var problems, what []string
			for _, p := range plan.Problems {
				problems = append(problems, p.Text)
				if optionalTool.MatchString(p.Text) {
					t.Errorf("the advice needs a tool that a controller may lack: %s", p.Text)
				}
			}
			for _, s := range plan.Missing() {
				what = append(what, s.Change.Summary())
			}
			all := strings.Join(what, "\n")
			if !slices.ContainsFunc(problems,
				func(p string) bool { return c.problem != "" && strings.Contains(p, c.problem) }) && c.problem != "" ||
				c.problem == "" && len(problems) > 0 {
				t.Errorf("problems: %q", problems)
			}
			if plan.Blocked() != c.blocks {
				t.Errorf("blocked: %v, by %q", plan.Blocked(), problems)
			}
			if notes := strings.Join(plan.Notes, "\n"); !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
				t.Errorf("notes: %q", notes)
			}
			if !strings.Contains(all, c.missing) || c.never != "" && strings.Contains(all, c.never) {
				t.Errorf("to be done:\n%s", all)
			}
		})
	}
}

func TestWhatIsFineIsLeftAsItIs(t *testing.T) {
	bmc := device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"})
	for _, c := range []struct {
		name, cib string
		want      string // the change that is there already
	}{
		{"a longer stonith-timeout", cibWith(nvpair("stonith-timeout", "5min"), bmc+remote("n1"), "", ""),
			"property stonith-timeout=5min"},
		{"another spelling of a switch", cibWith(nvpair("concurrent-fencing", "yes"), bmc+remote("n1"), "", ""),
			"property concurrent-fencing=yes"},
		{"a monitor that is quick enough", cibWith("", bmc+connection("n1", Operation{"monitor", "5s", "15s"}), "", ""),
			"n1 with op monitor interval=5s timeout=15s"},
		{"a rule of another form", cibWith("", bmc+remote("n1")+`<clone id="sup">`+agent("s", "nova-evacuate")+`</clone>`,
			`<rsc_location id="x" rsc="sup"><rule id="r" score="-INFINITY">`+
				`<expression id="e" attribute="#kind" operation="ne" value="cluster"/></rule></rsc_location>`,
			""),
			"nova-evacuate-on-controllers: sup has -INFINITY where #kind ne cluster"},
	} {
		t.Run(c.name, func(t *testing.T) {
			plan := New(Input{Cluster: parse(t, []byte(c.cib)), Services: hosts("n1"), Parameters: credentials})
			if !slices.ContainsFunc(plan.Steps, func(s Step) bool { return s.Done && s.Change.Summary() == c.want }) {
				t.Errorf("%+v", plan.Steps)
			}
		})
	}
}

// TestLevelsOfOthersAreNotWrittenAgain: crmsh cannot write all levels that a cluster may have.
func TestLevelsOfOthersAreNotWrittenAgain(t *testing.T) {
	text := cibWith("", remote("n1")+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"})+device("pdu",
		"fence_apc", Pair{"pcmk_host_list", "ctl1"}), "",
		`<fencing-level id="a" target-pattern="^n\w+$" index="2" devices="bmc"/>`+
			`<fencing-level id="b" target-attribute="place" target-value="Rack 7" index="1" devices="pdu"/>`)
	in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1"), Parameters: credentials}
	script := Script(Crmsh, New(in).Missing())
	if !strings.Contains(script, `<fencing-level id="a" devices="fence-patience"/>`) ||
		strings.Contains(script, "Rack 7") || strings.Contains(script, "\nfencing_topology") {
		t.Error(script)
	}
}

func TestPcsHasACommandOfItsOwnForTheMetaAttributesOfAFenceDevice(t *testing.T) {
	text := SetAttribute{Resource: "evac", IsFenceDevice: true, Meta: true, Name: "migration-threshold", Value: "INFINITY"}.pcs()
	if !strings.Contains(text, "set -- stonith meta") ||
		!strings.Contains(text, `"$@" evac migration-threshold=INFINITY`) {
		t.Error(text)
	}
}

func TestAWordIsQuoted(t *testing.T) {
	for word, want := range map[string]string{"": "''", "a": "a", "https://k:5000/v3": "https://k:5000/v3", "0%": "0%",
		"a b": "'a b'", "it's": `'it'\''s'`, "$(x)": "'$(x)'", "a;b": "'a;b'"} {
		if got := shellQuote(word); got != want {
			t.Errorf("%q: %s", word, got)
		}
	}
	for word, want := range map[string]string{"a": "a", "a b": `"a b"`, `a"b\`: `"a\"b\\"`} {
		if got := crmshQuote(word); got != want {
			t.Errorf("%q: %s", word, got)
		}
	}
}

func TestWhatHasRunIsNotChecked(t *testing.T) {
	text, err := ForVerification(readFile(t, "../../pacemaker/cib/testdata/lab.xml"))
	if err != nil {
		t.Fatal(err)
	}
	if s := string(text); strings.Contains(s, "lrm_") || strings.Contains(s, "transient_attributes") ||
		!strings.Contains(s, `<node_state id="1" uname="ctl1"`) || !strings.Contains(s, `<primitive id="fence-nova"`) {
		t.Error(s)
	}
}

func TestASimulationStartsWithWhatRunsAndWithoutFailures(t *testing.T) {
	recorded := string(readFile(t, "../../pacemaker/cib/testdata/lab.xml"))
	failed := strings.Replace(recorded, `<transient_attributes id="1">`,
		`<transient_attributes id="1"><instance_attributes id="f">`+
			`<nvpair id="f1" name="fail-count-fence-nova#start_0" value="INFINITY"/></instance_attributes>`,
		1)
	failed = strings.Replace(failed, `call-id="16" rc-code="0"`, `call-id="16" rc-code="1"`, 1)
	if strings.Count(recorded, `call-id="16"`) != strings.Count(failed, `call-id="16" rc-code="0"`)+1 {
		t.Fatal("nothing has failed")
	}
	text, err := ForSimulation([]byte(failed), []string{"compute-1", "ctl1"})
	if err != nil {
		t.Fatal(err)
	}
	s := string(text)
	if strings.Contains(s, "fail-count") || strings.Contains(s, `rc-code="1"`) || !strings.Contains(s, `call-id="14"`) ||
		strings.Count(s, `<node id="compute-1" uname="compute-1" type="remote"/>`) != 1 ||
		strings.Count(s, `uname="ctl1"/>`) != 1 {
		t.Error(s)
	}
	for _, bad := range []string{"", "<cib/>"} {
		if _, err := ForSimulation([]byte(bad), nil); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

// TestAllThatIsAddedMayRun: new resources run with any defaults of the cluster, and in a cluster that
// wants a constraint for each of them.
func TestAllThatIsAddedMayRun(t *testing.T) {
	const optIn = `<nvpair id="s" name="symmetric-cluster" value="false"/>`
	bmc := device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"})
	ours := device("evac", "fence_nova_evac", Pair{"pcmk_host_list", "n1"}) + `<clone id="sup">` + agent("s",
		"nova-evacuate") + `</clone>`
	guest := `<primitive id="vm" class="ocf" provider="heartbeat" type="VirtualDomain"><meta_attributes id="vm-m">` +
		`<nvpair id="vm-r" name="remote-node" value="guest-1"/></meta_attributes></primitive>`
	away := func(kind string) string {
		return `<rsc_location id="away" rsc="sup"><rule id="r" score="-INFINITY">` +
			`<expression id="e" attribute="#kind" operation="eq" value="` +
			kind + `"/></rule></rsc_location>`
	}
	defaults := func(name, value string) func(string) string {
		return func(cib string) string {
			return strings.Replace(cib, "</configuration>",
				`<rsc_defaults><meta_attributes id="d">`+nvpair(name,
					value)+`</meta_attributes></rsc_defaults></configuration>`, 1)
		}
	}
	for _, c := range []struct {
		name, properties, resources, constraints string
		change                                   func(string) string
		missing, never                           []string
	}{
		{name: "an opt-in cluster", properties: optIn,
			missing: []string{"nova-evacuate-opt-in: nova-evacuate-clone has 0 where #kind eq cluster",
				"fence-nova-opt-in: fence-nova has 0 where #kind eq cluster"}},
		{name: "an opt-in cluster with resources that run nowhere", properties: optIn, resources: ours,
			missing: []string{"nova-evacuate-opt-in: sup has 0", "evac-opt-in: evac has 0"}},
		{name: "an opt-in cluster where an operator lets them run", properties: optIn, resources: ours,
			never: []string{"opt-in"},
			constraints: `<rsc_location id="a" rsc="evac" node="ctl1" score="100"/>` +
				`<rsc_location id="b" rsc-pattern="^s" node="ctl2" score="0"/>`},
		{name: "and where he does not", properties: optIn, resources: ours, missing: []string{"evac-opt-in"},
			constraints: `<rsc_location id="a" rsc="evac" node="ctl1" score="-INFINITY"/>`},
		{name: "a cluster that runs things everywhere", never: []string{"opt-in"}},

		{name: "guests", resources: guest,
			missing: []string{"nova-evacuate-on-controllers: nova-evacuate-clone has -INFINITY where #kind ne cluster"},
			never:   []string{"container"}},
		{name: "guests, and a constraint that has remote nodes alone", resources: guest + ours, constraints: away("remote"),
			missing: []string{"nova-evacuate-not-on-guests: sup has -INFINITY where #kind eq container"},
			never:   []string{"on-controllers"}},
		{name: "such a constraint without guests", resources: ours, constraints: away("remote"),
			never: []string{"has -INFINITY"}},
		{name: "a constraint that has guests alone", resources: guest + ours, constraints: away("container"),
			missing: []string{"on-controllers: sup has -INFINITY where #kind ne cluster"}},

		{name: "a failure ends things by default", change: defaults("migration-threshold", "1"),
			missing: []string{"interleave=true migration-threshold=INFINITY", "fence-nova (stonith:fence_nova_evac) with"}},
		{name: "and things that are there", change: defaults("migration-threshold", "3"), resources: ours,
			missing: []string{"s with migration-threshold=INFINITY", "evac with migration-threshold=INFINITY"}},
		{name: "things are stopped by default", change: defaults("target-role", "Stopped"), resources: ours,
			missing: []string{"s with target-role=Started"}},
		{name: "defaults that do no harm", change: defaults("migration-threshold", "INFINITY"), resources: ours,
			never: []string{"migration-threshold"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := cibWith(c.properties, remote("n1")+bmc+c.resources, c.constraints, "")
			if c.change != nil {
				text = c.change(text)
			}
			in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1"), Parameters: credentials}
			var what []string
			for _, s := range New(in).Missing() {
				line := s.Change.Summary()
				if clone, ok := s.Change.(AddClone); ok {
					line += " meta" + pcsPairs(clone.Meta)
				}
				what = append(what, line)
			}
			all := strings.Join(what, "\n")
			for _, missing := range c.missing {
				if !strings.Contains(all, missing) {
					t.Errorf("it lacks %s:\n%s", missing, all)
				}
			}
			for _, never := range c.never {
				if strings.Contains(all, never) {
					t.Errorf("it has %s:\n%s", never, all)
				}
			}
			patch, err := NewPatch([]byte(text), New(in).Missing())
			if err != nil {
				t.Fatal(err)
			}
			in.Cluster = parse(t, written(patch))
			if left := New(in).Missing(); len(left) > 0 {
				t.Errorf("there is more to do: %v", left)
			}
		})
	}
}

// optionalTool matches commands that not every controller has. Kolla's containers have only Pacemaker's own tools.
var optionalTool = regexp.MustCompile(`\b(crm|pcs|systemctl) `)
