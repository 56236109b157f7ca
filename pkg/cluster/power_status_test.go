package cluster

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

func TestPowerStatusOfLevels(t *testing.T) {
	// Each device is named after its agent and its answer. Those that know nothing of the power claim that it is off.
	answers := map[string]PowerStatus{"on": ReportedOn, "off": ReportedOff}
	for levels, want := range map[string]PowerStatus{
		"ipmilan:off,nova_evac:off":             ReportedOff,
		"ipmilan:on,nova_evac:off":              ReportedOn,
		"ipmilan:silent,nova_evac:off":          PowerUnknown,
		"apc:off,apc:off":                       ReportedOff,
		"apc:off,apc:on":                        ReportedOn,
		"apc:off,apc:silent":                    PowerUnknown,
		"ipmilan:off apc:on":                    ReportedOff,
		"ipmilan:on apc:off":                    ReportedOn,
		"ipmilan:silent apc:off":                ReportedOff,
		"sbd:off,nova_evac:off":                 PowerUnknown,
		"scsi:off,nova_evac:off":                PowerUnknown,
		"nova_patience:on kdump:on ipmilan:off": ReportedOff,
		"":                                      PowerUnknown,
	} {
		var c cibconfig.Config
		for n, level := range strings.Fields(levels) {
			devices := strings.Split(level, ",")
			c.Levels = append(c.Levels, cibconfig.Level{Index: n, Target: "compute-1", Devices: devices})
			for _, id := range devices {
				agent, _, _ := strings.Cut(id, ":")
				c.Primitives = append(c.Primitives, cibconfig.Primitive{ID: id, Class: "stonith", Type: "fence_" + agent})
			}
		}
		got := powerStatus(c, "compute-1", func(device cibconfig.Primitive) PowerStatus {
			_, answer, _ := strings.Cut(device.ID, ":")
			return answers[answer]
		})
		if got != want {
			t.Errorf("%q: got %d, want %d", levels, got, want)
		}
	}
}

func TestStatusRequest(t *testing.T) {
	type parameters = map[string]string
	for name, c := range map[string]struct {
		parameters parameters
		argument   string
		want       string // between the node's name and the action; "unusable"
	}{
		"a BMC":                {parameters{"ip": "bmc", "pcmk_host_list": "compute-1"}, "", "ip=bmc\n"},
		"an outlet":            {parameters{"pcmk_host_map": "compute-1:7"}, "port", "port=7\n"},
		"a configured outlet":  {parameters{"plug": "3"}, "port", "plug=3\n"},
		"another argument":     {parameters{"pcmk_host_argument": "uuid"}, "port", "uuid=compute-1\n"},
		"no argument":          {parameters{"pcmk_host_argument": "none"}, "port", ""},
		"a configured action":  {parameters{"action": "reboot", "Option": "off", "pcmk_status_action": "off"}, "", ""},
		"a value of two lines": {parameters{"password": "x\naction=off"}, "", "unusable"},
		"a secret":             {parameters{"password": "lrm://"}, "", "unusable"},
	} {
		input, usable := statusRequest(cibconfig.Primitive{Class: "stonith", Parameters: c.parameters}, "compute-1", c.argument)
		if usable == (c.want == "unusable") || usable && input != "nodename=compute-1\n"+c.want+"action=status\n" {
			t.Errorf("%s: %q, usable: %v", name, input, usable)
		}
	}
}

func TestAskDevice(t *testing.T) {
	for _, c := range []struct {
		out  string
		code int
		want PowerStatus
	}{
		{"Status: ON\n", 0, ReportedOn},
		{"Status: OFF\n", 2, ReportedOff},
		{"", 2, PowerUnknown}, // bad arguments
		{"", 0, PowerUnknown},
		{"Status: OFF\n", 1, PowerUnknown},
	} {
		f := fakeTools(t)
		f.says("fence_bmc", c.out, c.code, "")
		device := cibconfig.Primitive{Class: "stonith", Type: "fence_bmc", Parameters: map[string]string{"password": "secret"}}
		if got := askDevice(t.Context(), device, "compute-1"); got != c.want {
			t.Errorf("%q and %d: got %d", c.out, c.code, got)
		}
		if calls := strings.Join(f.called(), " "); strings.Contains(calls, "secret") {
			t.Errorf("the password is in a command line: %s", calls)
		}
	}
}
