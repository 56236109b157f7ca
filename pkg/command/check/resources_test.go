package check

import (
	"slices"
	"strings"
	"testing"
)

func TestWhichResourcesSilentHostsMove(t *testing.T) {
	meta := func(value string) string {
		return `<meta_attributes><nvpair name="resource-stickiness" value="` + value + `"/></meta_attributes>`
	}
	address := func(id, meta string) string {
		return `<primitive id="` + id + `" class="ocf" provider="heartbeat" type="IPaddr2">` + meta + `</primitive>`
	}
	group := func(content string) string { return `<group id="g">` + content + `</group>` }
	vip, byDefault := address("vip", ""), edits{"</configuration>", stickyDefault}
	for name, c := range map[string]struct {
		resources string
		more      edits
		want      string
	}{
		"an address":              {vip, nil, "vip"},
		"no host is spared":       {vip, edits{`"silence_timeout"`, `"patience"`}, ""},
		"its own stickiness":      {address("vip", meta("1")), nil, ""},
		"a default":               {vip, byDefault, ""},
		"0 overrides the default": {address("vip", meta("0")), byDefault, "vip"},
		"a group":                 {group(vip + address("other", "")), nil, "g"},
		"a sticky group":          {group(meta("1") + vip), nil, ""},
		"a sticky member":         {group(vip + address("other", meta("1"))), nil, ""},
		"a clone":                 {`<clone id="c">` + vip + `</clone>`, nil, ""},
		"it follows another":      {address("colocated", ""), nil, ""},
	} {
		f := sound(t, slices.Concat(edits{
			"</resources>", c.resources + `<primitive id="p" class="stonith" type="fence_nova_patience">
				<instance_attributes><nvpair name="silence_timeout" value="50"/></instance_attributes></primitive></resources>`,
			"</fencing-topology>", `<fencing-level target="compute-1" index="0" devices="p"/></fencing-topology>`,
		}, c.more))
		f.Cluster.MayRun = func(id, node string) bool { return node == "ctl1" || node == "ctl2" && id != "colocated" }
		var got []string
		for _, finding := range Findings(f) {
			if finding.Topic == Resources {
				readable(t, finding)
				got = append(got, finding.About)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
