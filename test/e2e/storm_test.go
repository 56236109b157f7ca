package e2e

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestStorm has six of ten compute hosts die at the same time: one more than may be down. When fewer are down, the
// others have storm_delay to boot, before supervisors evacuate them.
func TestStorm(t *testing.T) {
	c := startLab(t, lab.Novasim, 9)
	with := map[string]int{}
	for n := range 6 {
		with[fmt.Sprintf("compute-%d", n+1)] = 10
	}
	dead := slices.Sorted(maps.Keys(with))
	c.reset(with)
	c.setParameter("storm_delay", "40")
	died := time.Now()
	var rack errgroup.Group
	for _, host := range dead {
		rack.Go(func() error { return c.Kill(c.Context(), host, "power") })
	}
	c.must(rack.Wait())
	c.must(c.WaitFenced(c.Context(), dead...))
	t.Logf("six hosts are fenced %v after they died", time.Since(died).Round(time.Second))
	for _, host := range dead {
		c.awaitHost(host, time.Minute, "to be held", func(h status.Host) bool {
			return h.Phase == "held" && strings.Contains(h.WaitingFor, "6 of 10 compute hosts are down (")
		})
	}
	r, err := c.sim.Check(c.Context())
	c.must(err)
	if r.MostAccepted > 0 {
		c.Errorf("something was evacuated in the storm: %+v", r)
	}

	_, err = c.execOnAnyController("nova-evac", "resume", dead[0])
	c.must(err)
	c.awaitEvacuated(dead[0])
	for _, host := range dead[1:] {
		if h, err := c.record(host); err != nil || h.Phase != "held" {
			c.Errorf("only %s was resumed: %+v, %v", dead[0], h, err)
		}
	}

	// The evacuated host is powered on. When it is back, 5 of 10 hosts are down, as many as may be.
	c.must(lab.Wait(c.Context(), 2*time.Minute, "the others to have time to boot", func(ctx context.Context) error {
		r, err := c.sim.Check(ctx)
		if err != nil {
			return err
		}
		h, err := c.record(dead[1])
		if err == nil && !strings.Contains(h.WaitingFor, "40s after the storm has ended (storm_delay)") {
			err = fmt.Errorf("%+v", h)
		}
		if err == nil && r.Evacuated+r.InProgress != with[dead[0]] { // r is older than what the record says
			c.Errorf("meanwhile something was sent: %+v", r)
		}
		return err
	}))
	c.awaitEvacuated(dead[1:]...)
	c.requireNoViolations(60)
	c.requireOneEvacuationEach(60)
	for _, host := range dead {
		c.awaitReturn(host)
	}
	c.requireNoViolations(60)
}

// TestThePowerComesBack has three of four compute hosts lose their power, and two of them boot when it is back.
func TestThePowerComesBack(t *testing.T) {
	c := startLab(t, lab.Novasim, 3)
	with := map[string]int{"compute-1": 5, "compute-2": 5, "compute-3": 5}
	dead := slices.Sorted(maps.Keys(with))
	c.reset(with)
	for _, host := range dead { // Nova's default: nova-evac has to start them
		c.must(c.sim.ChangeHost(c.Context(), host, novasim.HostChange{ResumeGuests: new(false)}))
	}
	var site errgroup.Group
	for _, host := range dead {
		site.Go(func() error { return c.Kill(c.Context(), host, "power") })
	}
	c.must(site.Wait())
	c.must(c.WaitFenced(c.Context(), dead...))
	for _, host := range dead {
		c.awaitHost(host, time.Minute, "to be held", func(h status.Host) bool { return h.Phase == "held" })
	}
	// The lab's machines answer immediately. If a machine answers right after its fencing, it counts as never switched
	// off.
	for _, host := range dead[:2] {
		c.awaitHost(host, time.Minute, "to have been off for long enough", func(h status.Host) bool { return time.Since(h.Since) > 20*time.Second })
	}
	back := time.Now()
	for _, host := range dead[:2] {
		site.Go(func() error { return c.Power(c.Context(), "on", host) })
	}
	c.must(site.Wait())
	for _, host := range dead { // the third one is evacuated, and may be back in service before the others
		c.awaitReturn(host)
	}
	t.Logf("all hosts are in service %v after the power was back", time.Since(back).Round(time.Second))
	c.requireNoViolations(15)
	c.requireOneEvacuationEach(5) // those of the third host: the others have kept theirs
	for _, host := range dead[:2] {
		if h := c.host(host); len(h.Guests) < 5 {
			c.Errorf("%s has not kept its instances: %+v", host, h)
		}
	}
}
