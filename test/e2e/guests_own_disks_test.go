package e2e

import (
	"context"
	"net/http"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// unsharedHost is the host that does not share its disks.
const unsharedHost = "compute-3"

// restartWithOwnDisks restarts a host with a directory or a pool of its own, or, if knob is "", with the shared one.
func (c *cluster) restartWithOwnDisks(host, knob string) {
	c.must(c.SetKnob(host, "own_disks", knob))
	c.must(c.ComputeKill(host))
	c.must(c.ComputeStart(host))
}

// ownDisks runs the scenarios in which a disk can be lost.
func ownDisks(c *cluster) {
	c.must(c.Unmount(c.Context(), unsharedHost))
	c.scenario("guests that waited for it run again after the power sync", powerSyncFirst)
	c.scenario("a guest whose image is deleted goes home", imageDeleted)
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
	c.setParameter("local_disks", rules.Evacuate)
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
