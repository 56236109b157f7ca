package e2e

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/drain"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/prefetch"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file has the drains beside a bad host.

const (
	soundHost, badHost = "compute-2", "compute-3"
	instancesPath      = "/var/lib/nova/instances"
)

// favour makes the scheduler prefer a host, as it prefers a host that has just been patched.
func (c *cluster) favour(host string) (remove func()) {
	return c.createAggregate("favourite", `{"ram_weight_multiplier": "1000"}`, host)
}

func (c *cluster) declareShared(hosts ...string) (remove func()) {
	return c.createAggregate("shared", fmt.Sprintf(`{%q: "true"}`, rules.SharedDisks), hosts...)
}

// mountInstances mounts a directory in the place of a host's instances.
func (c *cluster) mountInstances(host, dir, mode string) (unmount func()) {
	c.hypervisorShell(host, "mount -o bind,%s %s %s", mode, dir, instancesPath)
	return func() { c.hypervisorShell(host, "umount --lazy %s", instancesPath) }
}

// requireRunningOn checks where the guests execute.
func (c *cluster) requireRunningOn(host string, guests ...guest) {
	c.Helper()
	for _, g := range guests {
		if on := c.hostsThatRun(g); !slices.Equal(on, []string{host}) {
			c.Errorf("%s runs on %v, and not on %s", g.Name, on, host)
		}
	}
}

func (c *cluster) requireFailingHosts(o drainOutcome, want ...string) {
	c.Helper()
	if !slices.Equal(o.FailingHosts, want) {
		c.Errorf("the result names %v, and not %v", o.FailingHosts, want)
	}
}

func guestsStayOnCeph(c *cluster) {
	defer c.favour(badHost)()
	c.restartWithOwnDisks(badHost, "yes")
	defer c.restartWithOwnDisks(badHost, "")
	defer c.deleteAllServers()
	guests := c.bootGuests(drainedHost, "image", "volume")
	c.endDrainAfterwards()
	o := c.startDrain("--drain-only")()
	c.requireDrain(o, true, "moved moved")
	c.requireRunningOn(soundHost, guests[0])
	c.requireRunningOn(badHost, guests[1]) // the scheduler's choice
	c.requireUndisturbed(guests...)

	pools, err := c.client().VolumePools(c.Context())
	c.must(err)
	volumes, err := c.client().VolumeSummaries(c.Context())
	c.must(err)
	if pool := volumes[guests[1].Volume].Pool; pools[pool] != (nova.VolumePool{IsCeph: true}) || len(o.Notes) > 0 {
		c.Errorf("the volume is in %q, Cinder has the pools %+v, and the drain warns: %q", pool, pools, o.Notes)
	}
}

func noDiskIsCopiedUnasked(c *cluster) {
	guests := c.bootGuests(drainedHost, "a", "b")
	c.endDrainAfterwards()
	o := c.startDrain()()
	c.requireDrain(o, false, "blocks:local_disk blocks:local_disk")
	c.requireFailingHosts(o)
	c.expectEqual("requests", len(c.startsOf("live-migration", guests...)), 0)
	c.requireRunningOn(drainedHost, guests...)
	c.requireUndisturbed(guests...)
}

// disksStayShared: the scheduler prefers badHost, which lacks the mount.
func disksStayShared(c *cluster) {
	shared := c.TempDir()
	defer c.mountInstances(drainedHost, shared, "rw")()
	defer c.mountInstances(soundHost, shared, "rw")()
	defer c.deleteAllServers()
	defer c.favour(badHost)()
	c.awaitReturnOnNova(drainedHost)
	booted, err := c.BootGuests(c.Context(), drainedHost, "a", "b")
	c.must(err)
	c.hypervisorShell(soundHost, "until ls %s/.nova-evac-marks/%s@*; do sleep 1; done 2>/dev/null", shared, drainedHost)
	c.endDrainAfterwards()
	c.requireDrain(c.startDrain("--drain-only")(), true, "moved moved")
	for _, g := range booted {
		c.requireRunningOn(soundHost, guest{Guest: g})
		c.hypervisorShell(badHost, "test -s %s/%s/disk && test ! -e %s/%[2]s", shared, g.ID, instancesPath)
		c.expectEqual("requests for "+g.Name, len(c.startsOf("live-migration", guest{Guest: g})), 1)
	}
}

func destinationsAreReadOnly(c *cluster) {
	defer c.favour(badHost)()
	guests := c.bootGuests(drainedHost, "a", "b", "c", "d", "e")
	c.endDrainAfterwards()
	defer c.mountInstances(badHost, instancesPath, "ro")()
	repair := c.mountInstances(soundHost, instancesPath, "ro")
	o := c.startDrain(copyLocalDisks, "--allow-down", "all")()
	repair()
	c.requireDrain(o, false, "blocks:failed blocks:failed blocks:not_tried blocks:not_tried blocks:not_tried")
	c.requireFailingHosts(o, badHost, soundHost)

	o = c.startDrain(copyLocalDisks)() // one bad host costs one instance
	c.requireDrain(o, false, "blocks:state blocks:state blocks:failed moved moved")
	c.requireFailingHosts(o, badHost)
	c.requireUndisturbed(guests...)
}

func guestsDieOnArrival(c *cluster, hasMonitors bool, options ...string) {
	guests := c.bootGuests(drainedHost, "a", "b", "c", "d", "e")
	for _, g := range guests {
		c.slowDown(g, 10)
	}
	c.endDrainAfterwards()
	client := c.client()
	kills, stop := prefetch.Start(c.Context(), func(ctx context.Context) (map[string]time.Time, error) {
		return c.killArrivals(ctx, client), nil
	})
	defer stop()
	o := c.startDrain(append(options, "--allow-down", "all")...)()
	stop()
	killed, _ := kills()
	if o.exit == nil || !o.HasDoneHarm || o.InMaintenance || len(killed) == 0 || len(killed) > 3 {
		c.Fatalf("%d guests have died, and the command has ended with %+v", len(killed), o)
	}
	shown := slices.Collect(maps.Values(killed))
	if !hasMonitors {
		shown = c.startsOf("stop", guests...)
	}
	first := slices.MinFunc(shown, time.Time.Compare)
	last := slices.MaxFunc(c.startsOf("live-migration", guests...), time.Time.Compare)
	c.Logf("%d guests have died. The last migration began %v before the harm showed", len(killed), first.Sub(last))
	if last.After(first.Add(timing.ClockMargin)) {
		c.Error("a migration has begun although the harm showed")
	}
	for n, e := range o.Instances {
		_, isDead := killed[e.ID]
		if isDead != (e.Cause == drain.GuestDown) {
			c.Errorf("killed: %v, and the result has %+v", isDead, e)
		}
		if isDead { // as the result advises
			c.act(c.nova(), guests[n], `{"reboot": {"type": "HARD"}}`)
		}
		c.awaitWrite(guests[n])
	}
}

// killArrivals ends the QEMU of each instance that Nova has moved, until ctx ends. It returns when it has done so.
func (c *cluster) killArrivals(ctx context.Context, client *nova.Client) map[string]time.Time {
	killed, began := map[string]time.Time{}, time.Now()
	for range loop.Every(ctx, 2*time.Second, loop.AfterInterval) {
		servers, _ := client.ServersChangedSince(ctx, began) // the next round makes up for an error
		for _, s := range servers {
			if s.Host == drainedHost || s.Busy() || !killed[s.ID].IsZero() {
				continue
			}
			if _, err := c.OnHypervisor(ctx, s.Host, "sh", "-c", fmt.Sprintf(killCommand, s.ID)); err == nil {
				killed[s.ID] = time.Now()
			}
		}
	}
	return killed
}

// startsOf returns when Nova has begun each action of a name on the guests.
func (c *cluster) startsOf(name string, guests ...guest) (starts []time.Time) {
	client := c.client()
	for _, g := range guests {
		actions, err := client.Actions(c.Context(), g.ID)
		c.must(err)
		for _, a := range actions {
			if a.Name == name {
				starts = append(starts, a.Started)
			}
		}
	}
	return starts
}
