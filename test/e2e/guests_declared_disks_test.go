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
	c.unshareDisks()
	c.declareShared(lab.Hypervisors...)
	c.scenario("a lock error does not lead to the host without the mount", lockedDisk)
	c.scenario("the disks are local, and the guests wait for their host", falseDeclaration)
	c.scenario("the owner dies after the refusal", ownerDiesAfterRefusal)
}

// awaitRefusal waits until status asks for an operator, because a host lacks the disks of another.
func (c *cluster) awaitRefusal(host, lacking string) status.Host {
	c.Helper()
	h := c.awaitHost(host, 2*time.Minute, "to be refused by "+lacking, func(h status.Host) bool {
		_, hosts, _ := strings.Cut(h.WaitingFor, "but missing on")
		return h.Urgency == record.ActionRequired && strings.Contains(hosts, lacking)
	})
	c.Log(h.WaitingFor)
	return h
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
	guests := c.bootGuests(unsharedHost, "a", "b")
	c.cutPower(unsharedHost)
	c.awaitRefusal(unsharedHost, "compute-")
	c.awaitReturnOnNova(unsharedHost)
	c.requireRunningAgain(guests, unsharedHost)
}

func ownerDiesAfterRefusal(c *cluster) {
	const host, peer = "compute-2", "compute-1"
	defer c.favour(unsharedHost)()
	c.setParameter("max_in_flight", "1")
	guests := c.bootGuests(host, "a", "b", "c")
	c.cutPower(host)
	h := c.awaitRefusal(host, unsharedHost)
	c.must(c.Kill(c.Context(), h.Owner, "power"))
	c.awaitHost(host, 2*time.Minute, "to have another owner", func(next status.Host) bool {
		return next.Owner != "" && next.Owner != h.Owner && next.Done < len(guests)
	})
	c.awaitReturnOnNova(host)
	c.requireRunningAgain(guests, peer)
}
