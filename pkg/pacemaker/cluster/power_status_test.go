package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestPowerStatusOfLevels(t *testing.T) {
	// Each device is named after its agent and its answer. Those that cut no power claim that it is off.
	answers := map[string]PowerStatus{"on": ReportedOn, "off": ReportedOff, "silent": PowerSilent}
	for levels, want := range map[string]PowerStatus{
		"ipmilan:off,nova_evac:off":             ReportedOff,
		"ipmilan:on,nova_evac:off":              ReportedOn,
		"ipmilan:silent,nova_evac:off":          PowerSilent,
		"kdump:off,ipmilan:silent idrac:silent": PowerSilent,
		"kdump:off":                             PowerUnknown,
		"ipmilan:silent sbd:unknown":            PowerUnknown,
		"apc:on,apc:silent":                     PowerSilent,
		"apc:off,apc:unknown":                   PowerUnknown,
		"apc:off,apc:off":                       ReportedOff,
		"apc:off,apc:on":                        ReportedOn,
		"apc:off,apc:silent":                    PowerSilent,
		"ipmilan:off apc:on":                    ReportedOff,
		"ipmilan:on apc:off":                    ReportedOn,
		"ipmilan:silent apc:off":                ReportedOff,
		"sbd:unknown,nova_evac:off":             PowerUnknown,
		"scsi:off,nova_evac:off":                PowerUnknown,
		"nova_patience:on kdump:on ipmilan:off": ReportedOff,
		"":                                      PowerUnknown,
	} {
		var c cib.Config
		for n, level := range strings.Fields(levels) {
			devices := strings.Split(level, ",")
			c.Levels = append(c.Levels, cib.Level{Index: n, Target: "compute-1", Devices: devices})
			for _, id := range devices {
				agent, _, _ := strings.Cut(id, ":")
				c.Primitives = append(c.Primitives, cib.Primitive{ID: id, Class: "stonith", Type: "fence_" + agent})
			}
		}
		got := powerStatus(c, "compute-1", func(device cib.Primitive) PowerStatus {
			_, answer, _ := strings.Cut(device.ID, ":")
			return answers[answer]
		})
		if got != want {
			t.Errorf("%q: got %d, want %d", levels, got, want)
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
		{"Status: OFF\n", 1, PowerSilent},
	} {
		f := fakeTools(t)
		f.says("fence_bmc", c.out, c.code, "")
		device := cib.Primitive{Class: "stonith", Type: "fence_bmc", Parameters: map[string]string{"password": "secret"}}
		if got := AskDevice(t.Context(), cib.Config{}, device, "compute-1"); got != c.want {
			t.Errorf("%q and %d: got %d", c.out, c.code, got)
		}
		if calls := strings.Join(f.called(), " "); strings.Contains(calls, "secret") {
			t.Errorf("the password is in a command line: %s", calls)
		}
	}
}

func TestADeviceThatCannotReportIsNotSilent(t *testing.T) {
	f := fakeTools(t)
	f.says("fence_sbd", "Status: OFF\n", 2, "")
	f.says("fence_relay", "", 1, "")
	expectUnknown := func(agent string) {
		device := cib.Primitive{Class: "stonith", Type: agent, Parameters: map[string]string{}}
		if got := AskDevice(t.Context(), cib.Config{}, device, "compute-1"); got != PowerUnknown {
			t.Errorf("%s: got %d", agent, got)
		}
	}
	expectUnknown("fence_sbd")
	expectUnknown("external/ipmi")
	f.says("stonith_admin", `<resource-agent><actions><action name="off"/></actions></resource-agent>`, 0, "")
	expectUnknown("fence_relay")
}

func TestADeviceHasTheLongestOfItsTimeouts(t *testing.T) {
	for name, c := range map[string]struct {
		parameter, value, monitor, opDefault string
		seconds                              time.Duration
	}{
		"the defaults":            {seconds: 20},
		"lower ones":              {"pcmk_off_timeout", "5", "10s", "", 20},
		"the monitor's":           {"", "", "1min", "", 60},
		"that of all operations":  {"", "", "", "90s", 90},
		"which the monitor's end": {"", "", "30s", "90s", 30},
		"the fencer's monitor":    {"pcmk_monitor_timeout", "45s", "30s", "", 45},
		"its status":              {"pcmk_status_timeout", "45", "", "", 45},
		"its cut":                 {"pcmk_off_timeout", "120s", "60s", "", 120},
		"its power-on":            {"pcmk_on_timeout", "120s", "", "", 20},
		"a typing error":          {"pcmk_off_timeout", "long", "", "", 20},
	} {
		device := cib.Primitive{ID: "bmc", Class: "stonith", Type: "fence_ipmilan",
			Parameters: map[string]string{c.parameter: c.value},
			Operations: []cib.Operation{{Name: "monitor", Interval: "60s", Timeout: c.monitor}}}
		hook := cib.Primitive{ID: "hook", Class: "stonith", Type: cib.Hook,
			Parameters: map[string]string{"pcmk_off_timeout": "300"}}
		config := cib.Config{Primitives: []cib.Primitive{device, hook},
			Levels:     []cib.Level{{Target: "n1", Devices: []string{"bmc", "hook"}}},
			OpDefaults: map[string]string{"timeout": c.opDefault}, Properties: map[string]string{"stonith-timeout": "200s"}}
		if got := PowerTime(config, "n1"); got != c.seconds*time.Second {
			t.Errorf("%s: got %v, want %d s", name, got, c.seconds)
		}
	}
}
