package e2e

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// 'maintenance --move-back' with real guests on Ceph.
func TestDrainComesBack(t *testing.T) {
	c := startLabWithGuests(t, lab.Ceph, false)
	c.scenario("each host gets its guests back", hostsGetGuestsBack)
}

// runMaintenance runs the command on a controller, to its end.
func (c *cluster) runMaintenance(controller string, args ...string) (outcome drainOutcome) {
	c.Helper()
	var out string
	command := slices.Concat([]string{"nova-evac", "maintenance", "--output", "json"}, args)
	out, outcome.exit = c.Exec(c.Context(), controller, command...)
	if err := json.Unmarshal([]byte(out), &outcome); err != nil {
		c.Fatalf("%v printed %q: %v; %v", args, out, err, outcome.exit)
	}
	c.Logf("%v: %s%s", args, outcome.ResultText(screen.Terminal{}), outcome.Error)
	return outcome
}

func hostsGetGuestsBack(c *cluster) {
	guests := map[string][]guest{}
	for host, names := range map[string][]string{drainedHost: {"image", "volume"}, soundHost: {"b"}, badHost: {"c"}} {
		guests[host] = c.bootGuests(host, names...)
	}
	for _, host := range lab.Hypervisors {
		want := "moved"
		if host == drainedHost {
			want = "moved moved"
		}
		c.requireDrain(c.runMaintenance("ctl1", host, "--migrate", "--reason", "patches"), true, want)
		c.must(c.ComputeKill(host))
		c.must(c.ComputeStart(host))
		c.requireDrain(c.runMaintenance("ctl2", host, "--end", "--move-back"), true, want)
	}
	c.requireDrain(c.runMaintenance("ctl3", drainedHost, "--end", "--move-back"), true, "")
	for host, own := range guests {
		c.requireRunningOn(host, own...)
		c.requireUndisturbed(own...)
	}
}
