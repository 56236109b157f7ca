package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// outage has a host die for good while a service that Nova depends on fails for two minutes. Afterwards all
// instances run elsewhere, without an operator.
func outage(c *cluster, service string) {
	const (
		host        = failingHost
		maxRequests = 6 // what the backoff allows in two minutes, and the one that succeeds
	)
	c.setKnobForTest(host, "volumes", "yes")
	c.awaitReturnOnNova(host)
	ids, err := c.Boot(c.Context(), 4, host)
	c.must(err)
	c.watchForSplitBrain(ids)
	c.must(c.Control(c.Context(), "break", service))
	mend := sync.OnceFunc(func() { c.must(c.Control(context.Background(), "mend", service)) })
	defer mend()
	repair := c.killForGood(host)
	c.requireNoneGivenUp(host, 2*time.Minute)
	c.logFaults(ids)

	mend()
	ended := time.Now()
	c.Logf("all run %v after the end of the outage", c.awaitRunningElsewhere(ids, host).Sub(ended).Round(time.Second))
	for _, id := range ids {
		requests := c.Actions(id)
		c.Logf("requests for %s: %d", id, requests)
		if requests == 0 || requests > maxRequests {
			c.Errorf("instance %s: expected 1 to %d requests", id, maxRequests)
		}
	}
	repair()
}

// hostDoesNotBoot leaves instances to their host, because the cloud is full. The host does not boot, and is fenced
// again when its boot time is over. The instances run as soon as there is capacity. This takes 20 minutes of waiting.
func hostDoesNotBoot(c *cluster) {
	const host = "compute-1"
	cutsBefore := c.powerCuts(host)
	c.must(c.Control(c.Context(), "strict"))
	ids, err := c.Boot(c.Context(), 4, host)
	c.must(err)
	c.watchForSplitBrain(ids)
	// Disabled hosts do not count for storm_share, so disabling the others would hold the evacuation.
	addCapacity := c.createAggregate("full", `{"max_instances_per_host": "0"}`, computes[1:]...)
	died := time.Now()
	reached := func(what string, limit time.Duration, is func(status.Host) bool) {
		h := c.awaitHost(host, limit, what, is)
		c.Logf("%v after the power cut: %s", time.Since(died).Round(time.Second), h.WaitingFor)
	}
	repair := c.killForGood(host)

	reached("to announce the fencing", 5*time.Minute, func(h status.Host) bool {
		return h.Skipped == len(ids) && strings.Contains(h.WaitingFor, "it is fenced again")
	})
	reached("to ask for an operator", 6*time.Minute, func(h status.Host) bool { return h.Urgency == record.ActionRequired })
	reached("to be fenced again", timing.MaxBoot, func(h status.Host) bool { return h.Gen == 2 })
	if after := time.Since(died); after < timing.MaxBoot {
		c.Errorf("it was fenced again after %v, within its boot time", after)
	}
	reached("to stay off", 3*time.Minute, func(h status.Host) bool { return strings.Contains(h.WaitingFor, "It stays off") })
	c.requireNoneGivenUp(host, time.Minute) // the first time, the instances had returned to their host by then

	addCapacity()
	added := time.Now()
	c.Logf("all run %v after capacity was added", c.awaitRunningElsewhere(ids, host).Sub(added).Round(time.Second))
	c.Logf("requests for %s: %d", ids[0], c.Actions(ids[0]))
	repair()
	c.expectEqual("fencings", c.powerCuts(host)-cutsBefore, 2)
}

// killForGood cuts the power of a host that then never boots, although its BMC says that it is on. It returns when the
// host has a record. repair boots the host, and waits until it is in service.
func (c *cluster) killForGood(host string) (repair func()) {
	c.Helper()
	heal := c.breakBMC("lie", host)
	c.cutPower(host)
	return func() {
		c.Helper()
		c.awaitEvacuated(host)
		heal()
		c.must(c.Power(c.Context(), "on", host))
		c.awaitReturnOnNova(host)
	}
}

// requireNoneGivenUp checks for some time that no instance of a host is given up, and logs what status says.
func (c *cluster) requireNoneGivenUp(host string, d time.Duration) {
	c.Helper()
	start, said := time.Now(), ""
	ended := func(h status.Host) bool {
		return h.Skipped > 0 || h.Phase != record.Fenced && h.Phase != record.Evacuating
	}
	h := c.awaitHost(host, 2*d, fmt.Sprintf("to be watched for %v", d), func(h status.Host) bool {
		if h.WaitingFor != said {
			said = h.WaitingFor
			c.Logf("status says: %s", said)
		}
		return ended(h) || time.Since(start) >= d
	})
	if ended(h) {
		c.Fatalf("the evacuation has ended: %+v", h)
	}
}

// logFaults logs how Nova shows the instances, which is what test/novasim/outage.go imitates.
func (c *cluster) logFaults(ids []string) {
	c.Helper()
	api := c.nova()
	for _, id := range ids {
		var shown struct {
			Server struct {
				novaServer
				Fault struct{ Message string }
			}
		}
		code, data := api.send(c, http.MethodGet, "/servers/"+id, "")
		c.must(json.Unmarshal(data, &shown))
		c.Logf("instance %s: HTTP %d, %+v", id, code, shown.Server)
	}
}

// awaitRunningElsewhere waits until each instance is active on another host, and runs there alone. It returns when the
// last guest started.
func (c *cluster) awaitRunningElsewhere(ids []string, dead string) (last time.Time) {
	c.Helper()
	api := c.nova()
	for _, id := range ids {
		var s novaServer
		c.must(lab.Wait(c.Context(), 5*time.Minute, id+" to run on another host", func(context.Context) error {
			s = api.server(c, id)
			if on := c.guests()[id]; s.Status != "ACTIVE" || s.Task != nil || s.Host == dead || len(on) != 1 || on[0] != s.Host {
				return fmt.Errorf("%+v, its guest is on %v", s, on)
			}
			return nil
		}))
		started, err := c.GuestStartTimes(s.Host)
		c.must(err)
		if started[id].After(last) {
			last = started[id]
		}
	}
	return last
}
