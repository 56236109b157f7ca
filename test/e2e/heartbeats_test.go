package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// brokerIsDown stops the real Nova's broker, and with it all heartbeats, for longer than a host may be gone
// before a supervisor fences it. This takes 12 minutes of waiting. It counts all power cuts of its lab, so it comes first.
func brokerIsDown(c *cluster) {
	const outage = 12 * time.Minute
	hosts := []string{"compute-1", "compute-2", "compute-3"}
	var ids []string
	for _, host := range hosts {
		ids = append(ids, c.boot(2, host)...)
	}
	awaitState := func(want string) {
		c.must(lab.Wait(c.Context(), 2*time.Minute, "Nova to have all hosts "+want, func(context.Context) error {
			if n := slices.IndexFunc(hosts, func(host string) bool { return c.novaService(host).State != want }); n >= 0 {
				return fmt.Errorf("%s is not", hosts[n])
			}
			return nil
		}))
	}
	allHavePower := func() error {
		for _, host := range hosts {
			if c.powerCuts(host) > 0 {
				return fmt.Errorf("%w: %s was healthy, and has been powered off", lab.ErrNever, host)
			}
		}
		return nil
	}

	c.rabbitmqctl("stop_app")
	stopped := time.Now()
	awaitState("down")
	c.must(lab.Wait(c.Context(), outage, "the end of the outage", func(context.Context) error {
		if err := allHavePower(); err != nil || time.Since(stopped) > outage {
			return err
		}
		return fmt.Errorf("it has lasted %v", time.Since(stopped).Truncate(time.Minute))
	}))
	out, err := c.execOnAnyController("nova-evac", "status")
	c.must(err)
	if !strings.HasPrefix(out, "WARNING") || strings.Count(out, "Check RabbitMQ") != 1 {
		c.Errorf("one cause should be one warning: %s", out)
	}

	c.rabbitmqctl("start_app")
	awaitState("up")
	c.awaitAllProtected()
	c.must(allHavePower())
	c.requireAllRunning(ids)
	c.expectEqual("evacuations", c.evacuationsOf(ids), 0)
}

// awaitAllProtected waits until the headline of status accounts for the three remote nodes as protected.
func (c *cluster) awaitAllProtected() {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, "all hosts to be protected", func(context.Context) error {
		out, err := c.execOnAnyController("nova-evac", "status")
		if err == nil && !strings.Contains(out, "3 of 3 hosts are protected") {
			err = fmt.Errorf("status says: %s", out)
		}
		return err
	}))
}
