package check

import (
	"slices"
	"strings"
	"testing"
)

func TestLeftoversOfARemovedHost(t *testing.T) {
	f := sound(t, edits{
		`</fencing-topology>`, `<fencing-level id="ours" target="gone" index="1" devices="ipmi-gone,fence-nova"/>` +
			`<fencing-level id="theirs" target="gone" index="2" devices="ipmi-gone"/></fencing-topology>`,
		`</nodes>`, `<node id="gone" uname="gone" type="remote"/></nodes>`,
		`<primitive id="bmc" `, strings.Replace(powerDevice("ipmi-gone", "fence_ipmilan"), "<nvpair ",
			`<nvpair name="pcmk_host_list" value="gone"/><nvpair `, 1) + `<primitive id="bmc" `,
	})
	hook, _ := f.Cluster.Config.Primitive("fence-nova")
	hook.Parameters["pcmk_host_map"] += ";gone:gone"
	want := [][2]string{
		{"warning names fence-nova", "nova-evac setup --apply"},
		{"hint level gone", "nova-evac setup --apply"},
		{"hint level gone", `cibadmin --delete --xml-text '<fencing-level id="theirs"/>'`},
		{"hint power ipmi-gone", "crm_resource --delete -t primitive -r ipmi-gone"},
	}
	got := slices.DeleteFunc(withoutUsualHints(Findings(f)), func(f Finding) bool { return f.Severity == Fine })
	if len(got) != len(want) {
		t.Fatalf("%+v", got)
	}
	for n, finding := range got {
		readable(t, finding)
		if brief(finding) != want[n][0] || !strings.Contains(finding.Remedy, want[n][1]) {
			t.Errorf("%+v, expected %q", finding, want[n])
		}
	}
}
