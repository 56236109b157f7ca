package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// 'maintenance --move-back' and '--move-stopped' with real guests on Ceph.
func TestDrainComesBack(t *testing.T) {
	c := startLabWithGuests(t, lab.Ceph, false)
	c.scenario("each host gets its guests back", hostsGetGuestsBack)
	c.scenario("stopped guests keep their disks", stoppedGuestsKeepTheirDisks)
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

// stoppedGuestsKeepTheirDisks: badHost has another pool.
func stoppedGuestsKeepTheirDisks(c *cluster) {
	c.restartWithOwnDisks(badHost, "yes")
	api, guests := c.nova(), c.bootGuests(drainedHost, "image", "volume")
	image := guests[0]
	for _, g := range guests {
		c.act(api, g, `{"os-stop": null}`)
		c.awaitGuestStatus(api, g, "SHUTOFF", drainedHost)
	}
	drain := func() drainOutcome {
		return c.runMaintenance("ctl1", drainedHost, "--migrate", "--drain-only", "--move-stopped", "--copy-local-disks")
	}

	// An interrupted run has left the instance resized, and its destination has since got another pool.
	c.must(c.client().ColdMigrate(c.Context(), image.ID, soundHost))
	c.awaitGuestStatus(api, image, "VERIFY_RESIZE", soundHost)
	c.restartWithOwnDisks(soundHost, "yes")
	c.requireDrain(drain(), false, "blocks:reverted moved")
	c.awaitGuestStatus(api, image, "SHUTOFF", drainedHost)
	c.requireDrain(drain(), false, "blocks:no_shared_host")

	c.restartWithOwnDisks(soundHost, "")
	c.must(lab.Wait(c.Context(), 3*time.Minute, soundHost+" to find the disk", func(context.Context) error {
		o := c.runMaintenance("ctl1", drainedHost, "--migrate", "--dry-run", "--move-stopped")
		if o.Instances[0].Cause != "" {
			return errors.New(o.Instances[0].Why)
		}
		return nil
	}))
	c.requireDrain(drain(), true, "moved")
	c.awaitGuestStatus(api, image, "SHUTOFF", soundHost)
	_, err := c.Exec(c.Context(), "ctl1", "nova-evac", "setup", "--remove-host", drainedHost, "--yes")
	c.must(err)
	c.must(c.ComputeKill(drainedHost))
	for _, g := range guests {
		c.act(api, g, `{"os-start": null}`)
	}
	c.requireRunningAgain(guests, soundHost, badHost)
}
