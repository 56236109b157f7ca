package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// blackout has all machines lose power and boot together, so that nothing is fenced. The real Nova's power sync has
// stopped the instances of one host by the time that a supervisor polls, and has not reached those of the other.
// It counts all power cuts of its lab, so it comes first.
func blackout(c *cluster) {
	syncs := map[string]string{"compute-1": "now", "compute-2": "never"}
	api := c.nova()
	running, stopped := map[string][]string{}, map[string]string{}
	for host, sync := range syncs {
		c.setKnobForTest(host, "power_sync", sync)
		ids := c.boot(3, host)
		running[host], stopped[host] = ids[1:], ids[0]
		c.expectEqual("the response to os-stop", api.do(c, http.MethodPost, "/servers/"+ids[0]+"/action", `{"os-stop":null}`), http.StatusAccepted)
		c.awaitServerStatus(ids[:1], "SHUTOFF")
	}

	computes := []string{"compute-1", "compute-2", "compute-3"}
	for _, node := range slices.Concat(lab.Controllers, computes) { // no controller survives to fence a host
		c.must(c.Kill(c.Context(), node, "power"))
	}
	for _, node := range computes {
		c.must(c.Power(c.Context(), "on", node))
	}
	c.awaitServerStatus(running["compute-1"], "SHUTOFF")
	for _, node := range lab.Controllers {
		c.must(c.Power(c.Context(), "on", node))
	}
	booted := time.Now()

	for host, ids := range running {
		c.must(lab.Wait(c.Context(), 3*time.Minute, "the guests of "+host+" to run", func(context.Context) error {
			guests, err := c.Guests(host)
			if err == nil && slices.ContainsFunc(ids, func(id string) bool { return !guests[id] }) {
				err = fmt.Errorf("%v run", guests)
			}
			return err
		}))
		c.awaitServerStatus(ids, "ACTIVE")
		c.expectEqual("evacuations from "+host, c.evacuationsOf(ids), 0)
	}
	c.Logf("all guests run %v after the controllers were powered on", time.Since(booted).Round(time.Second))
	c.awaitAllProtected()
	for host, id := range stopped {
		if s := api.server(c, id); s.Status != "SHUTOFF" || s.Task != nil {
			c.Errorf("the instance that its user has stopped on %s is %+v", host, s)
		}
		c.expectEqual("power cuts of "+host, c.powerCuts(host), 0)
	}
}

// awaitServerStatus waits until the real Nova has instances in a status, without a task.
func (c *cluster) awaitServerStatus(ids []string, want string) {
	c.Helper()
	api := c.nova()
	c.must(lab.Wait(c.Context(), 2*time.Minute, "instances to be "+want, func(context.Context) error {
		for _, id := range ids {
			if s := api.server(c, id); s.Status != want || s.Task != nil {
				return fmt.Errorf("%s is %+v", id, s)
			}
		}
		return nil
	}))
}
