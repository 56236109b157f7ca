package e2e

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// groupOfThree: a cloud of three hosts, each with a member of one anti-affinity group, loses a host. No
// other host may take its member. The host is powered on and returned to service without anybody's help, and the
// member runs there again. Meanwhile status says what it waits for.
func groupOfThree(c *cluster) {
	const host, fourth = "compute-1", "compute-4"
	for _, host := range computes {
		c.awaitReturnOnNova(host)
	}
	c.must(c.SetKnob(host, "resume_guests", "")) // Nova starts none by itself
	c.Cleanup(func() { c.must(c.SetKnob(host, "resume_guests", "yes")) })
	c.setStatus("disabled", fourth)
	defer c.setStatus("enabled", fourth) // a Cleanup has no context any more
	ids, err := c.BootGroup(c.Context(), "compute-1", "compute-2", "compute-3")
	c.must(err)
	c.watchForSplitBrain(ids)

	died := time.Now()
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitHost(host, 10*time.Minute, "to say why it is not back yet", func(h status.Host) bool { return strings.Contains(h.WaitingFor, "No valid host") })
	c.awaitReturnOnNova(host)
	c.must(lab.Wait(c.Context(), 5*time.Minute, "all three to run where they were", func(context.Context) error {
		guests, err := c.allGuests()
		if err != nil {
			return err
		}
		for n, id := range ids {
			s := c.nova().server(c, id)
			if on := guests[id]; len(on) != 1 || on[0] != computes[n] || s.Status != "ACTIVE" || s.Task != nil || s.Host != computes[n] {
				return fmt.Errorf("%s: %+v, its guest is on %v", id, s, on)
			}
		}
		return nil
	}))
	c.Logf("the third runs at home again %v after the power cut", time.Since(died).Round(time.Second))
}
