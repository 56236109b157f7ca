package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// unsharedHost is the host that does not share its disks.
const unsharedHost = "compute-3"

// unshareDisks restarts the unshared host with a directory of its own.
func (c *cluster) unshareDisks() {
	c.must(c.SetKnob(unsharedHost, "own_disks", "yes"))
	c.must(c.ComputeKill(unsharedHost))
	c.must(c.ComputeStart(unsharedHost))
}

// ownDisks runs the scenarios in which a disk can be lost.
func ownDisks(c *cluster) {
	c.unshareDisks()
	c.scenario("guests stay in the aggregate that shares their disks", withinTheAggregate)
	c.scenario("guests that waited for it run again after the power sync", powerSyncFirst)
	c.scenario("a guest whose image is deleted goes home", imageDeleted)
}

// withinTheAggregate: Nova does not know which hosts share disks. On the unshared host the guests would get blank
// disks, and their old host would delete the real ones when it returns.
func withinTheAggregate(c *cluster) {
	const host, peer = "compute-1", "compute-2"
	defer c.createAggregate("shared", fmt.Sprintf(`{%q: "true"}`, rules.SharedDisks), host, peer)()
	defer c.favour(unsharedHost)()
	if probe := c.bootGuests(lab.AnyHost, "probe")[0]; probe.before.Store != unsharedHost {
		c.Fatalf("the scheduler was to prefer %s and its own disks: %+v", unsharedHost, probe.before)
	}
	guests := c.bootGuests(host, "a", "b", "c")
	c.cutPower(host)
	c.awaitReturnOnNova(host)
	c.requireRunningAgain(guests, peer)
}

// powerSyncFirst: Nova stops the guests of a returning host before nova-evac can start them.
func powerSyncFirst(c *cluster) {
	c.setParameter("local_disks", rules.Leave)
	c.setKnobForTest(unsharedHost, "power_sync", "now")
	guests, api := c.bootGuests(unsharedHost, "a", "b", "stopped"), c.nova()
	running, stopped := guests[:2], guests[2]
	c.expectEqual("stop", api.do(c, http.MethodPost, "/servers/"+stopped.ID+"/action", `{"os-stop":null}`), http.StatusAccepted)
	c.awaitGuestStatus(api, stopped, "SHUTOFF", unsharedHost)

	c.cutPower(unsharedHost)
	c.awaitReturnOnNova(unsharedHost)
	c.requireRunningAgain(running, unsharedHost)
	c.awaitGuestStatus(api, stopped, "SHUTOFF", unsharedHost)
	c.requireGuestOff(stopped, unsharedHost)
	for _, g := range running {
		var log struct{ InstanceActions []novaAction }
		api.get(c, "/servers/"+g.ID+"/os-instance-actions", &log)
		if !slices.Contains(log.InstanceActions, novaAction{Action: "stop"}) {
			c.Errorf("the power sync has not stopped %s, so this test shows nothing: %+v", g.Name, log)
		}
	}
}

// novaAction is an entry of an instance's action log. Nova's own actions have no user.
type novaAction struct {
	Action string
	User   string `json:"user_id"`
}

// imageDeleted: no other host can make the guest's disk, and its own host has the only copy.
func imageDeleted(c *cluster) {
	guests := c.bootGuests(unsharedHost, "a")
	c.must(c.Image(c.Context(), "delete"))
	c.Cleanup(func() { c.must(c.Image(context.Background(), "restore")) })
	_, err := c.OnHypervisor(c.Context(), "compute-1", "rm", "-rf", "/var/lib/nova/instances/_base") // Nova's image cache
	c.must(err)

	c.cutPower(unsharedHost)
	c.awaitReturnOnNova(unsharedHost)
	c.requireRunningAgain(guests, unsharedHost)
	if c.evacuationsOf([]string{guests[0].ID}) == 0 {
		c.Error("no evacuation was tried, so this test shows nothing")
	}
}

// requireGuestOff checks that a guest does not run on a host, and has never booted again.
func (c *cluster) requireGuestOff(g guest, host string) {
	c.Helper()
	running, err := c.Running(c.Context(), host)
	c.must(err)
	disk := c.awaitDisk(g, "to have its disk", func(lab.Disk) bool { return true })
	if slices.Contains(running, g.ID) || len(disk.Boots) != 1 {
		c.Errorf("%s was to stay off: %s runs %v, and its disk is %+v", g.Name, host, running, disk)
	}
}
