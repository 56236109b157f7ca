package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestGuestsKeepDisksThatWereShared has two hosts that share a directory, and local_disks=evacuate for the third one.
// The later steps need the first.
func TestGuestsKeepDisksThatWereShared(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.SharedDisks})
	c.setParameter("local_disks", rules.Evacuate)
	c.scenario("a host leaves the directory", hostLeavesDirectory)
	c.scenario("the peer's monitor is stopped, and the owner dies", peerIsSilentAndOwnerDies)
	c.scenario("the peer's nova-compute is stopped", peerIsDown)
}

func hostLeavesDirectory(c *cluster) {
	c.awaitNotedSharing(lab.Hypervisors...)
	c.must(c.Unmount(c.Context(), unsharedHost))
	c.hypervisorShell("compute-1", "rm %s/.nova-evac-marks/%s@*", instancesPath, unsharedHost) // as status advises
	c.awaitNotedSharing("compute-1", "compute-2")
}

// peerIsSilentAndOwnerDies: no supervisor that owns the host has ever heard the peer.
func peerIsSilentAndOwnerDies(c *cluster) {
	const host, peer = "compute-1", "compute-2"
	guests := c.bootGuests(host, "a", "b")
	c.hypervisorShell(peer, `kill "$(cat /run/monitor.pid)"`)
	defer c.hypervisorShell(peer, "instance-monitor")
	c.restartSupervisors()
	c.cutPower(host)
	owner := c.awaitOwner(host, 0)
	c.must(c.Kill(c.Context(), owner, "power"))
	c.requireDisksHaveWaited(host, guests)
	c.must(c.WaitOnline(c.Context(), lab.Controllers...))
}

// peerIsDown: all hosts that are up say no. An operator has the host fenced, and is not warned of a loss.
func peerIsDown(c *cluster) {
	const host, peer = "compute-1", "compute-2"
	guests := c.bootGuests(host, "a", "b")
	c.must(c.ComputeStop(peer))
	c.must(lab.Wait(c.Context(), 3*time.Minute, peer+" to be down in Nova", func(context.Context) error {
		if s := c.novaService(peer); s.State != "down" {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	plan, _ := c.Exec(c.Context(), "ctl1", "bash", "-c", "nova-evac plan "+host+" 2>&1; nova-evac check | grep disks; true")
	c.Log(plan)
	if !strings.Contains(plan, "unreachable") || strings.Contains(plan, "blank disk") {
		c.Error("plan and check do not say that the instances would wait")
	}
	out, err := c.execOnAnyController("bash", "-c", "nova-evac host --fence --detach "+host+" 2>&1")
	c.must(err)
	if strings.Contains(out, "MAY LOSE") {
		c.Errorf("host warns of disks that stay: %s", out)
	}
	c.requireDisksHaveWaited(host, guests)
}

// requireDisksHaveWaited waits for the return of a failed host, on which its guests have to write to their old disks.
// The silence is first waited out for five minutes.
func (c *cluster) requireDisksHaveWaited(host string, guests []guest) {
	c.Helper()
	said := ""
	c.must(lab.Wait(c.Context(), 14*time.Minute, host+" to return by itself", func(context.Context) error {
		if h, err := c.record(host); err == nil && h.WaitingFor != said {
			said = h.WaitingFor
			c.Logf("%s, owned by %q: %s", h.Phase, h.Owner, said)
		}
		return c.checkReturned(host)
	}))
	c.awaitReturnOnNova(host)
	c.requireRunningAgain(guests, host)
	c.expectEqual("evacuations", c.evacuationsOf([]string{guests[0].ID, guests[1].ID}), 0)
	c.awaitNotedSharing("compute-1", "compute-2")
}

// awaitNotedSharing waits until the CIB has these hosts, and no others, as sharing their disks.
func (c *cluster) awaitNotedSharing(hosts ...string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 6*time.Minute, fmt.Sprint("the note of ", hosts), func(context.Context) error {
		value, err := c.execOnAnyController("crm_attribute", "--query", "--quiet", "--name", store.SharingName)
		if err == nil && !slices.Equal(disks.ParseKnown(value).Hosts(), hosts) {
			err = fmt.Errorf("it is %s", value)
		}
		return err
	}))
}
