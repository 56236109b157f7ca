package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestGuestsKeepDeclaredDisks declares that all hosts share their disks, although one has a directory of its own.
func TestGuestsKeepDeclaredDisks(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.SharedDisks})
	c.must(c.Unmount(c.Context(), unsharedHost))
	c.declareShared(lab.Hypervisors...)
	c.scenario("the monitors contradict the declaration", func(c *cluster) {
		c.hypervisorShell("compute-1", "rm -f %s/.nova-evac-marks/%s@*", instancesPath, unsharedHost) // as status advises
		c.awaitDiskWarning(unsharedHost, status.DisksNotShared)
	})
	c.scenario("a lock error does not lead to the host without the mount", lockedDisk)
	c.scenario("without monitors, Nova refuses, and the guests wait for their host", falseDeclaration)
}

// lockedDisk has another process hold the lock of a disk for a while, as an NFSv4 server does for a dead host.
func lockedDisk(c *cluster) {
	const host, peer = "compute-1", "compute-2"
	defer c.favour(peer)()
	guests := c.bootGuests(host, "a")
	c.must(c.Kill(c.Context(), host, "power"))
	_, err := c.OnHypervisor(c.Context(), peer, "sh", "-c",
		`setsid -f qemu-io -c "sleep 90000" "/var/lib/nova/instances/$0/disk" </dev/null >/dev/null 2>&1`, guests[0].ID)
	c.must(err)
	c.awaitHost(host, 90*time.Second, "to meet the lock", func(h status.Host) bool { return strings.Contains(h.WaitingFor, "locks of") })
	c.awaitReturnOnNova(host)
	c.requireRunningAgain(guests, peer)
}

func falseDeclaration(c *cluster) {
	c.setParameter("instance_monitor", "no")
	guests := c.bootGuests(unsharedHost, "a", "b")
	c.cutPower(unsharedHost)
	h := c.awaitHost(unsharedHost, 2*time.Minute, "to name a host that has refused", func(h status.Host) bool {
		return h.Urgency == record.ActionRequired && strings.Contains(h.WaitingFor, "are missing on compute-")
	})
	c.Log(h.WaitingFor)
	c.awaitReturnOnNova(unsharedHost)
	c.requireRunningAgain(guests, unsharedHost)
}
