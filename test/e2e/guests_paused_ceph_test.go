package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

// TestGuestsOutlastAPauseOfCeph compares two power cuts. Ceph serves no request for a while after the second one, as
// when it has lost a disk with the host.
func TestGuestsOutlastAPauseOfCeph(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.Ceph})
	c.scenario("Ceph is quiet, and then paused for 100 s", func(c *cluster) {
		quiet := c.recoverDuringPause("compute-1", 0)
		paused := c.recoverDuringPause("compute-2", 100*time.Second)
		promise.StorageStall.Measured(c, paused-quiet)
	})
}

// recoverDuringPause cuts a host's power, and pauses Ceph meanwhile. It returns how long the guests were down. They have
// to write to their old disks on other hosts, and status must offer no blank ones.
func (c *cluster) recoverDuringPause(host string, pause time.Duration) time.Duration {
	c.Helper()
	guests := c.bootGuests(host, host+"-a", host+"-b")
	c.awaitNotedSharing(lab.Hypervisors...)
	resume := func() {
		_, err := c.Ceph(context.Background(), "run", "ceph", "osd", "unpause")
		c.must(err)
	}
	isPaused := pause > 0
	if isPaused {
		c.Cleanup(resume)
		c.ceph("ceph", "osd", "pause")
	}
	cut, said, hasGivenReason := time.Now(), "", false
	c.cutPower(host)
	c.must(lab.Wait(c.Context(), pause+5*time.Minute, host+" to be evacuated", func(context.Context) error {
		if isPaused && time.Since(cut) >= pause {
			resume()
			isPaused = false
			c.Logf("%4.0f s  Ceph serves requests again", time.Since(cut).Seconds())
		}
		h, err := c.record(host)
		if err != nil {
			return err
		}
		if h.WaitingFor != said {
			said = h.WaitingFor
			c.Logf("%4.0f s  %s: %s", time.Since(cut).Seconds(), h.Phase, said)
		}
		hasGivenReason = hasGivenReason || strings.Contains(said, instancemonitor.ErrStorageHangs.Error())
		switch {
		case h.Skipped > 0, strings.Contains(said, "give-up-disks"):
			return fmt.Errorf("%w: the instances are given up: %+v", lab.ErrNever, h)
		case h.Phase == record.Fenced, h.Done < len(guests):
			return fmt.Errorf("%+v", h)
		}
		return nil
	}))
	if hasGivenReason != (pause > 0) {
		c.Errorf("status has given the monitors' reason: got %v, want %v", hasGivenReason, pause > 0)
	}
	var others []string
	for _, other := range lab.Hypervisors {
		if other != host {
			others = append(others, other)
		}
	}
	c.requireRunningAgain(guests, others...)
	down := c.lastBoot(guests).Sub(cut)
	c.Logf("the guests write after %.0f s; %s", down.Seconds(), c.logLinesSince(cut, "the first instance is sent"))
	return down
}
