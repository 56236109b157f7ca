package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func TestCheckSaysIfTheNextFailureWouldBeHeld(t *testing.T) {
	for name, c := range map[string]struct {
		isOnline bool
		limits   settings.Guard
		want     string
	}{
		"one of three has a stuck nova-compute": {true, settings.Guard{Share: 50}, ""},
		"one of three is off":                   {false, settings.Guard{Share: 50}, "(compute-2, compute-3)"},
		"the same without a limit":              {false, settings.Guard{Share: 100}, ""},
	} {
		f := sound(t, nil)
		f.Supervisor.Guard = c.limits
		f.Cloud.Services.Value[0].Up = false
		f.Cluster.View.Nodes["compute-1"] = cluster.Node{Remote: true, Online: c.isOnline}
		var ck checker
		ck.checkServices(f)
		n := slices.IndexFunc(ck.findings, func(f Finding) bool { return f.Topic == Storm })
		if n >= 0 != (c.want != "") || n >= 0 && !strings.Contains(ck.findings[n].Found, c.want) {
			t.Errorf("%s: got %+v, want a finding with %q", name, ck.findings, c.want)
		}
	}
}
