package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// This file has the hosts that lose the mount of their shared directory while they run.

func lostMountIsReported(c *cluster) {
	c.awaitSharing(lab.Hypervisors...)
	c.must(c.Unmount(c.Context(), unsharedHost))
	c.awaitDiskWarning(unsharedHost, status.StorageLost)
	c.awaitSharing("compute-1", "compute-2")
	c.shell("ctl1", "nova-evac check | grep -E '^warning +disks +storage-lost'")
	c.expectEqual("power cuts", c.powerCuts(unsharedHost), 0)
}

// mountVanishes: the only host that has said yes loses its mount before the request reaches it. The request names that
// host, so Nova builds a blank disk. The owner dies before it can see that.
func mountVanishes(c *cluster) {
	const host, peer = "compute-1", "compute-2"
	g := c.bootGuests(host, "a")[0]
	powerOns := func() int {
		n, err := c.PowerOns(host)
		c.must(err)
		return n
	}
	powerOnsBefore := powerOns()
	c.must(c.Control(c.Context(), "hold", g.ID, "answered"))
	cut := time.Now()
	c.cutPower(host)
	c.must(lab.Wait(c.Context(), time.Minute, "the request", func(context.Context) error {
		if c.Actions(g.ID) == 0 {
			return fmt.Errorf("nova-api has answered none for %s", g.ID)
		}
		return nil
	}))
	owner := c.awaitOwner(host, 0)
	c.must(c.Unmount(c.Context(), peer))
	c.must(c.Kill(c.Context(), owner, "power"))
	c.must(c.Control(c.Context(), "release", g.ID))
	c.awaitGuestStatus(c.nova(), g, "ACTIVE", peer)

	namesInstance := func(h status.Host) bool {
		return h.Reason == record.ReasonDiskUnproven && h.Urgency == record.ActionRequired &&
			strings.Contains(h.WaitingFor, g.ID)
	}
	h := c.awaitHost(host, 4*time.Minute, "to name the instance in a critical alert", namesInstance)
	c.Logf("%4.0f s  %s", time.Since(cut).Seconds(), h.WaitingFor)
	c.requireOldDiskBesideBlank(g, peer)

	// Neither new supervisors nor a power-on by hand let its nova-compute start.
	c.must(c.WaitOnline(c.Context(), lab.Controllers...))
	c.restartSupervisors()
	c.awaitHost(host, 2*time.Minute, "to have its alert again", namesInstance)
	c.expectEqual("power-ons", powerOns(), powerOnsBefore)
	c.must(c.Power(c.Context(), "on", host))
	poweredOn := time.Now()
	c.awaitHost(host, 3*time.Minute, "to be watched for a minute", func(h status.Host) bool {
		if _, err := c.Running(c.Context(), host); err == nil {
			c.Fatalf("its gate has opened: %+v", h)
		}
		return namesInstance(h) && time.Since(poweredOn) > time.Minute
	})
	c.requireOldDiskBesideBlank(g, peer)

	c.saveOldDisk(g, host, peer)
	c.awaitReturnUnaided(host)
	c.requireRunningAgain([]guest{g}, peer)
}

// requireOldDiskBesideBlank checks that a guest has a new disk on a host, and that its old one is as it has left it.
func (c *cluster) requireOldDiskBesideBlank(g guest, host string) {
	c.Helper()
	disks, err := c.GuestDisks(c.Context())
	c.must(err)
	isBlank := func(d lab.Disk) bool { return d.ID == g.ID && d.Store == host }
	if !slices.ContainsFunc(disks, isBlank) {
		c.Fatalf("Nova has built no blank disk, so this test shows nothing: %+v", disks)
	}
	old, err := g.diskIn(slices.DeleteFunc(disks, isBlank))
	c.must(err)
	if len(old.Boots) != 1 || !old.Boots[0].First.Equal(g.before.Boots[0].First.Time) {
		c.Fatalf("the old disk of %s: got %+v, want the boot of %+v", g.Name, old, g.before)
	}
}

// saveOldDisk follows the runbook of the alert, for a guest that runs on a blank disk on peer.
func (c *cluster) saveOldDisk(g guest, host, peer string) {
	c.Helper()
	const saved = "/var/lib/saved.qcow2"
	api, dir := c.nova(), instancesPath+"/"+g.ID
	c.runAsOperator("openstack", "server", "stop", g.ID)
	c.awaitGuestStatus(api, g, "SHUTOFF", peer)
	c.hypervisorShell(peer, "rm %s/disk", dir) // only for the lab, which also sees beneath a mount
	c.must(c.Mount(c.Context(), peer))
	c.hypervisorShell(peer, "qemu-img convert -O qcow2 %s/disk %s && qemu-img compare %[1]s/disk %[2]s", dir, saved)
	c.runAsOperator("openstack", "server", "start", g.ID)
	c.awaitGuestStatus(api, g, "ACTIVE", peer)
	out, err := c.execOnAnyController("nova-evac", "admit", "--yes", host)
	c.must(err)
	c.Log(out)
}
