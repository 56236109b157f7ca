package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

func TestCheckSaysWhereAHangWouldGoUnnoticed(t *testing.T) {
	type pulses = map[string]instancemonitor.Pulse
	for _, c := range []struct {
		name, rules string
		// monitors is nil if instance_monitor is off.
		monitors map[string]pulses
		severity Severity
		// found is a part of a finding about hang_rules. It is empty if there is none.
		found string
	}{
		{"no rules", "", map[string]pulses{"a": nil}, Fine, ""},
		{"no monitors", "watch all", nil, Warning, "no effect without instance_monitor"},
		{"all is well", "watch all", map[string]pulses{"a": {"db": {HasAnswered: true}}, "b": {}}, Fine,
			"1 of 1 instance for an alert after a hang: db"},
		{"no match", "watch tag:ha", map[string]pulses{"a": {}}, Hint, "0 of 1"},
		{"a monitor of 0.9.0", "watch all", map[string]pulses{"a": {}, "b": nil}, Warning, "a guest that hangs on b"},
		{"no balloon", "watch all", map[string]pulses{"a": {"db": {}}}, Hint, "in 1 selected guest: db"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := cloudOf("a", "b")
			f.Cloud.boot("a", "db", 1, 1)
			f.Supervisor.Policy.Rules.Hangs, _ = rules.ParseHangs(c.rules)
			if c.monitors != nil {
				f.Supervisor.InstanceMonitor, f.Monitors = true, &InstanceMonitors{Pulses: c.monitors}
			}
			all := slices.DeleteFunc(Findings(*f), func(f Finding) bool { return f.About != "hang_rules" })
			isWanted := func(f Finding) bool { return f.Severity == c.severity && strings.Contains(f.Found, c.found) }
			if c.found == "" && len(all) > 0 || c.found != "" && !slices.ContainsFunc(all, isWanted) {
				t.Errorf("got %+v, want %q", all, c.found)
			}
			for _, finding := range all {
				readable(t, finding)
			}
		})
	}
}
