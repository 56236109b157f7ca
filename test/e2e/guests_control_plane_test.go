package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// What real guests on Ceph can tell about the loss of a part of the control plane.
func TestGuestsWithoutAController(t *testing.T) {
	c := startLabWithGuests(t, lab.Ceph, true)
	c.enableGate()
	c.useBrokers(1)
	for _, host := range lab.Hypervisors {
		_, err := c.Exec(c.Context(), host, "nova-evac", "gate", "--announce")
		c.must(err)
	}
	c.scenario("a host dies with the only cinder-volume", losesCinderVolume)
	c.scenario("requests arrive late", requestsArriveLate)
}

// losesCinderVolume: the evacuation needs the very machine that stays off for it. The runbook has it powered on.
func losesCinderVolume(c *cluster) {
	const host = "compute-2"
	guests := c.bootGuests(host, "volume-a", "volume-b")
	c.must(c.CinderVolume(c.Context(), "kill"))
	c.cutPower(host)
	h := c.awaitHost(host, 6*time.Minute, "to ask for an operator",
		func(h status.Host) bool { return h.NeedsOperator(time.Now()) })
	c.Logf("after %.0f s: %s", time.Since(h.Since).Seconds(), h.WaitingFor)

	c.must(c.Power(c.Context(), "on", host))
	c.must(c.CinderVolume(c.Context(), "start"))
	c.awaitEvacuated(host)
	c.Logf("evacuated after %.0f s", time.Since(h.Since).Seconds())
	c.awaitReturnOnNova(host)
	c.requireRunningAgain(guests, "compute-1", "compute-3")
}

// requestsArriveLate: nova-api holds two requests. It has answered only one, which looks lost, and is retried.
func requestsArriveLate(c *cluster) {
	const host = "compute-1"
	guests, api := c.bootGuests(host, "unanswered", "answered"), c.nova()
	unanswered, answered := guests[0], guests[1]
	for _, g := range guests {
		c.must(c.Control(c.Context(), "hold", g.ID, g.Name))
	}
	c.must(c.Kill(c.Context(), "ctl3", "power"))
	c.cutPower(host)
	h := c.awaitHost(host, 6*time.Minute, "to ask for an operator",
		func(h status.Host) bool { return h.Reason == record.ReasonRebuildOverdue })
	c.Logf("after %.0f s: %s", time.Since(h.Since).Seconds(), h.WaitingFor)
	c.requireRunningAgain([]guest{answered}, "compute-2", "compute-3")

	c.must(c.Control(c.Context(), "release", answered.ID))
	h = c.awaitHost(host, 3*time.Minute, "to report the late request's harm", func(h status.Host) bool {
		return slices.ContainsFunc(h.Arrivals.Findings, func(f status.Finding) bool { return f.ID == answered.ID && f.Certain })
	})
	c.expectEqual("instances that count as working", h.Arrivals.Working, 0)
	if disk := c.awaitWrite(answered); disk.TwoWriters {
		c.Errorf("two guests write: %+v", disk)
	}

	c.must(c.Control(c.Context(), "release", unanswered.ID))
	c.must(lab.Wait(c.Context(), 2*time.Minute, "the unanswered request to take effect", func(context.Context) error {
		if s := api.server(c, unanswered.ID); s.Host == host {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	c.requireRunningAgain([]guest{unanswered}, "compute-2", "compute-3")
	for n, g := range guests {
		c.expectEqual("requests for "+g.Name, strings.Count(api.actionsSinceCreation(c, g.ID), "evacuate"), n+1)
	}
}
