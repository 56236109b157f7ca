package cib

import (
	"fmt"
	"strings"
	"testing"
)

func TestRetries(t *testing.T) {
	device := func(id, agent, hosts string) string {
		return fmt.Sprintf(`<primitive id=%q class="stonith" type=%q><instance_attributes>`+
			`<nvpair name="pcmk_host_list" value=%q/></instance_attributes></primitive>`, id, agent, hosts)
	}
	levels := func(node string, devices ...string) (text string) {
		for n, list := range devices {
			text += fmt.Sprintf(`<fencing-level target=%q index="%d" devices=%q/>`, node, n+1, list)
		}
		return text
	}
	devices := device("bmc", "fence_ipmilan", "n1") + device("pdu", "fence_apc", "n2") +
		device("pdu-b", "fence_apc", "n2") + device("hook", "fence_nova_evac", "n1 n2") + device("kdump", "fence_kdump", "n1")
	for _, c := range []struct {
		name, levels, computes string
		reboots                bool
		want                   string // a device with a fallback is in parentheses
	}{
		{"one device and no level", "", "n1", false, "bmc:off"},
		{"two devices and no level", "", "n2", false, "(pdu:off) (pdu-b:off)"},
		{"a second level", levels("n1", "bmc,hook", "pdu,pdu-b,hook"), "n1", false, "(bmc:off) pdu:off pdu-b:off"},
		{"a last level that cuts no power", levels("n1", "bmc,hook", "kdump"), "n1", false, "bmc:off"},
		{"a member's watchdog is a fallback", levels("ctl", "bmc,hook", "watchdog"), "", false, "(bmc:off)"},
		{"a remote node's is not", levels("n1", "bmc,hook", "watchdog"), "n1", false, "bmc:off"},
		{"last for one host, first for another", levels("n1", "pdu") + levels("n2", "pdu", "pdu-b"), "n1 n2", false,
			"(pdu:off) pdu-b:off"},
		{"a controller that is switched off", levels("ctl", "pdu"), "", false, "pdu:off"},
		{"a reboot of a controller and a compute host", levels("ctl", "bmc"), "n1", true, "bmc:reboot bmc:off"},
		{"a reboot by two devices", levels("ctl", "pdu,pdu-b"), "", true, "pdu:off pdu-b:off"},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := parse(t, `<configuration><nodes><node uname="ctl"/></nodes><resources>`+devices+
				`</resources><fencing-topology>`+c.levels+`</fencing-topology></configuration>`)
			var got []string
			for _, r := range config.Retries(strings.Fields(c.computes), c.reboots) {
				text := r.Device.ID + ":" + strings.Split(r.Parameter, "_")[1]
				if r.HasFallback {
					text = "(" + text + ")"
				}
				got = append(got, text)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("got %v, want %s", got, c.want)
			}
		})
	}
}
