package cluster

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestHealthOf(t *testing.T) {
	for _, c := range []struct {
		name, value string
		want        Health
	}{
		{"#health-disks", "red", HealthBad},
		{"#health", "RED", HealthBad},
		{"#health-disks", "green", HealthGood},
		{"#health-disks", "yellow", HealthUnknown},
		{"#health-disks", "0", HealthUnknown},
		{"storage", "0", HealthBad},
		{"storage", "3000", HealthGood},
		{"storage", "", HealthUnknown},
		{"storage", "(null)", HealthUnknown},
		{"storage", "-1", HealthUnknown},
		{"storage", "red", HealthUnknown},
	} {
		if got := HealthOf(c.name, c.value); got != c.want {
			t.Errorf("%s=%q: %d, want %d", c.name, c.value, got, c.want)
		}
	}
}

func TestCoverageHasTheHealthAttributes(t *testing.T) {
	config, err := cib.Parse([]byte(`<cib><configuration><nodes>
		<node id="c1" uname="c1" type="remote"><instance_attributes id="a">
			<nvpair id="b" name="#health-manual" value="red"/><nvpair id="c" name="rack" value="0"/>
		</instance_attributes></node></nodes><resources>
			<primitive id="san" class="ocf" provider="heartbeat" type="storage-mon"/>
			<primitive id="gateway" class="ocf" provider="pacemaker" type="ping"/>
		</resources></configuration>
		<status><node_state id="c2" uname="c2"><transient_attributes id="c2"><instance_attributes id="d">
			<nvpair id="e" name="#health-disks" value="green"/><nvpair id="f" name="pingd" value="0"/>
		</instance_attributes></transient_attributes></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]map[string]string{"#health-manual": {"c1": "red"}, "#health-disks": nil, "#health-san": nil}
	if diff := cmp.Diff(want, CoverageOf(config).HealthAttributes); diff != "" {
		t.Error(diff)
	}
}

func TestWhereAProbeRuns(t *testing.T) {
	var (
		started = action("net_last_0", "start", 0, 10, 0, 100, "")
		runs    = started + action("net_monitor_10000", "monitor", 10000, 11, 0, 101, "")
		hangs   = runs + action("net_last_failure_0", "monitor", 10000, 11, 1, 200, "Resource agent did not complete")
	)
	type setting = map[string]string
	for name, c := range map[string]struct {
		history        string
		own, ofClone   setting
		disabled, want bool
	}{
		"it runs":                  {history: runs, want: true},
		"its monitor is cancelled": {history: started},
		"it hangs":                 {history: hangs},
		"it was only probed":       {history: action("net_last_0", "monitor", 0, 5, 0, 90, "")},
		"it is in maintenance":     {history: runs, ofClone: setting{"maintenance": "true"}},
		"it is unmanaged":          {history: runs, own: setting{"is-managed": "false"}},
		"it is being stopped":      {history: runs, ofClone: setting{"target-role": "Stopped"}},
		"its monitor is disabled":  {history: runs, disabled: true},
	} {
		config := cib.Config{
			Primitives: []cib.Primitive{{ID: "net", Class: "ocf", Type: "ping", Clone: "net-clone", Meta: c.own,
				Parameters: setting{"name": "storage"},
				Operations: []cib.Operation{{Name: "monitor", Interval: "10s", Disabled: c.disabled}}}},
			Clones: []cib.Clone{{ID: "net-clone", Meta: c.ofClone}},
			Status: statusOf(t, "net", map[string]string{"compute-1": c.history}),
		}
		if probed := CoverageOf(config).Probed; len(probed) != 1 || probed["storage"]["compute-1"] != c.want {
			t.Errorf("%s: got %v", name, probed)
		}
	}
}
