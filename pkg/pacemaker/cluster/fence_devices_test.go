package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// action is an entry of a resource's history, as Pacemaker 2.1.5 writes it. at is in Unix seconds.
func action(id, operation string, interval, call, code, at int, reason string) string {
	return fmt.Sprintf(`<lrm_rsc_op id=%q operation=%q interval="%d" call-id="%d" rc-code="%d" last-rc-change="%d" `+
		`exit-reason=%q/>`, id, operation, interval, call, code, at, reason)
}

// statusOf returns a status section with the history of one resource on each node.
func statusOf(t *testing.T, resource string, histories map[string]string) *cib.Element {
	t.Helper()
	text := "<status>"
	for node, history := range histories {
		text += fmt.Sprintf(`<node_state uname=%q><lrm><lrm_resources><lrm_resource id=%q>%s`+
			`</lrm_resource></lrm_resources></lrm></node_state>`, node, resource, history)
	}
	status, err := cib.ParseElement([]byte(text + "</status>"))
	if err != nil {
		t.Fatal(err)
	}
	return status
}

func TestWhenAFenceDeviceFails(t *testing.T) {
	const timeout = "Fence agent did not complete within 20s"
	var (
		probed   = action("ipmi_last_0", "monitor", 0, 17, 7, 90, "")
		started  = action("ipmi_last_0", "start", 0, 37, 0, 100, "")
		works    = started + action("ipmi_monitor_60000", "monitor", 60000, 42, 0, 101, "")
		timesOut = action("ipmi_last_failure_0", "monitor", 60000, 42, 1, 200, timeout)
		// A monitor that has never succeeded stays pending.
		neverWorked = action("ipmi_last_0", "start", 0, 67, 1, 300, "") +
			action("ipmi_monitor_60000", "monitor", 60000, -1, 193, 301, "") +
			action("ipmi_last_failure_0", "monitor", 60000, 69, 1, 301, "")
		givenUp = action("ipmi_last_failure_0", "start", 0, 70, 1, 400, "") + action("ipmi_last_0", "stop", 0, 71, 0, 401, "")
	)
	since := func(on string, at int64, reason string) DeviceFailure {
		return DeviceFailure{Device: "ipmi", On: on, Since: time.Unix(at, 0).UTC(), Reason: reason}
	}
	for name, c := range map[string]struct {
		ctl1, ctl2 string
		want       DeviceFailure
	}{
		"it works":                       {works, probed, DeviceFailure{}},
		"it has not been started yet":    {probed, probed, DeviceFailure{}},
		"its monitor times out":          {works + timesOut, probed, since("ctl1", 200, timeout)},
		"it has recovered":               {started + timesOut + action("ipmi_monitor_60000", "monitor", 60000, 42, 0, 260, ""), probed, DeviceFailure{}},
		"it has never worked":            {neverWorked, probed, since("ctl1", 301, "")},
		"its failures are not ignored":   {givenUp, givenUp, since("ctl1", 401, "")},
		"another controller can use it":  {givenUp, works, DeviceFailure{}},
		"it has moved, and fails there":  {givenUp, works + action("ipmi_last_failure_0", "monitor", 60000, 42, 1, 500, ""), since("ctl2", 500, "")},
		"it is being moved, and is fine": {action("ipmi_last_0", "stop", 0, 71, 0, 401, ""), probed, DeviceFailure{}},
	} {
		config := coveredCluster("compute-1:nova-1", "ipmi,hook")
		config.Nodes = append(config.Nodes, cib.Node{Name: "ctl2"})
		config.Status = statusOf(t, "ipmi", map[string]string{"ctl1": c.ctl1, "ctl2": c.ctl2})
		if got := CoverageOf(config).Nodes["compute-1"].Unfenceable; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestWhichFailuresMakeANodeUnfenceable(t *testing.T) {
	for _, c := range []struct {
		name            string
		levels, failing []string
		sbd, want       bool
	}{
		{"the only device", []string{"ipmi,hook"}, []string{"ipmi"}, false, true},
		{"the hook", []string{"ipmi,hook"}, []string{"hook"}, false, false},
		{"one of two levels", []string{"ipmi,hook", "pdu,hook"}, []string{"ipmi"}, false, false},
		{"both levels", []string{"ipmi,hook", "pdu,hook"}, []string{"ipmi", "pdu"}, false, true},
		{"one of two power supplies", []string{"ipmi,pdu,hook"}, []string{"pdu"}, false, true},
		{"a grace period is no way", []string{"patience", "ipmi,hook"}, []string{"ipmi"}, false, true},
		{"nor is kdump", []string{"kdump,hook", "ipmi,hook"}, []string{"ipmi"}, false, true},
		{"a member's watchdog is one", []string{"ipmi,hook", "watchdog"}, []string{"ipmi"}, true, false},
		{"unless it is not enabled", []string{"ipmi,hook", "watchdog"}, []string{"ipmi"}, false, true},
		{"or in no level", []string{"ipmi,hook"}, []string{"ipmi"}, true, true},
		{"without levels, one of two devices", nil, []string{"ipmi"}, false, false},
		{"without levels, both", nil, []string{"ipmi", "pdu"}, false, true},
		{"without levels, both beside a watchdog", nil, []string{"ipmi", "pdu"}, true, false},
	} {
		config := coveredCluster("compute-1:nova-1", c.levels...)
		config.Primitives = append(config.Primitives, cib.Primitive{ID: "kdump", Class: "stonith", Type: "fence_kdump"})
		if c.sbd {
			config.Properties = map[string]string{"have-watchdog": "true", "stonith-watchdog-timeout": "20s"}
		}
		results := map[string]map[string]Result{"ctl1": {}}
		for _, id := range c.failing {
			results["ctl1"][id] = Result{Action: "monitor", Code: 1, Failure: "monitor"}
		}
		failures := deviceFailures(config, results)
		if got := unfenceable(withMember(config), failures, "compute-1"); got.IsZero() == c.want {
			t.Errorf("%s: got %+v", c.name, got)
		}
		if got := unfenceable(config, failures, "compute-1"); got.IsZero() == (c.want || c.sbd) {
			t.Errorf("%s, on a remote node: got %+v", c.name, got)
		}
	}
}

func TestAStoppedDeviceFencesNothing(t *testing.T) {
	config := coveredCluster("compute-1:nova-1", "ipmi,hook")
	config.Primitives[1].Meta = map[string]string{"target-role": "Stopped"}
	if got := CoverageOf(config).Nodes["compute-1"].Unfenceable; got != (DeviceFailure{Device: "ipmi", Stopped: true}) {
		t.Errorf("got %+v", got)
	}
}

func TestWhichConnectionsFeedAWatchdog(t *testing.T) {
	for _, c := range []struct {
		timeout, hostList string
		want              bool
	}{{"20s", "", true}, {"-1", "", true}, {"0", "", false}, {"20s", "ctl1 compute-1", true}, {"20s", "ctl1", false}} {
		config := coveredCluster("compute-1:nova-1")
		config.Properties = map[string]string{"have-watchdog": "true", "stonith-watchdog-timeout": c.timeout}
		config.Primitives = append(config.Primitives, cib.Primitive{ID: cib.Watchdog, Class: "stonith",
			Type: "fence_watchdog", Parameters: map[string]string{"pcmk_host_list": c.hostList}})
		if got := CoverageOf(config).Nodes["compute-1"].Connection.FeedsWatchdog; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestAnAgentsErrorHasNoSecret(t *testing.T) {
	device := cib.Primitive{Parameters: map[string]string{
		"ip": "bmc-1", "password": "hunter", "password_script": "echo hunter2", "snmp_priv_passwd": ""}}
	secrets := secretsOf(t.Context(), device)
	for stderr, want := range map[string]string{
		"fence_ipmilan:5: DeprecationWarning: 'pipes'\n2026-12-31 01:06:16,278 ERROR: Failed: Unable to obtain correct " +
			"plug status or plug is not available\n\n\n": "Failed: Unable to obtain correct plug status or plug is not available",
		"ERROR:root:Connection timed out\n":                        "Connection timed out",
		"ERROR: bmc-1 rejects hunter2 and hunter\nERROR: and more": "bmc-1 rejects *** and ***",
		"INFO: Executing: ipmitool -P other\nTraceback":            "",
	} {
		if got := agentError(stderr, secrets); got != want {
			t.Errorf("%q: got %q, want %q", stderr, got, want)
		}
	}
}
