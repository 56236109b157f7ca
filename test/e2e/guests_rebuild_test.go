package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// rebuildsFail: no other host can start a guest, and each attempt leaves the instance's ports and volumes
// pointing to its destination. That is retried until an operator disables those hosts. Started on its own host like
// that, a guest is ACTIVE without a network. nova-evac names the commands that repair it, and the operator runs them
// verbatim.
func rebuildsFail(c *cluster) {
	const host = "compute-1"
	guests, others := c.bootGuests(host, "image", "volume"), []string{"compute-2", "compute-3"}
	key := func(ctx context.Context, action string) {
		for _, other := range others {
			_, err := c.Ceph(ctx, "key", other, action)
			c.must(err)
		}
	}
	key(c.Context(), "remove")
	c.Cleanup(func() { key(context.Background(), "add") })

	c.cutPower(host)
	for _, g := range guests {
		c.awaitGuestStatus(c.nova(), g, "ERROR", host)
	}
	c.setStatus("disabled", others...)
	defer c.setStatus("enabled", others...) // a Cleanup has no context any more
	advice := c.repairAdvice(host, guests)
	for _, g := range guests {
		c.requireGuestOff(g, host)
	}
	dir := c.TempDir() // the hypervisors see it too, so nobody has to copy connector.json
	for _, g := range guests {
		c.Logf("status says: %s", advice[g.ID])
		c.followAdvice(advice[g.ID], dir, g, host)
	}
	c.awaitReturnOnNova(host)
	c.requireRunningAgain(guests, host)
	c.requireAttachedOnlyTo(host, guests[1].Volume)
}

func (c *cluster) requireAttachedOnlyTo(host, volume string) {
	c.Helper()
	out, err := c.Operator(c.Context(), "openstack", "volume", "show", "-f", "json", "-c", "attachments", volume)
	if err != nil || strings.Count(out, `"host_name"`) != 1 || !strings.Contains(out, `"host_name": "`+host+`"`) {
		c.Errorf("the volume was to be attached to %s alone: %s %v", host, out, err)
	}
}

// repairAdvice waits until status names a repair for each guest, and returns that by the instance's id.
func (c *cluster) repairAdvice(host string, guests []guest) map[string]string {
	c.Helper()
	advice := map[string]string{}
	c.must(lab.Wait(c.Context(), 10*time.Minute, "status to name the commands", func(context.Context) error {
		out, err := c.execOnAnyController("nova-evac", "status", "--instances", "--output", "json", host)
		if err != nil {
			return err
		}
		var hosts []status.Host
		if err := json.Unmarshal([]byte(out), &hosts); err != nil || len(hosts) != 1 {
			return fmt.Errorf("status printed %q: %w", out, err)
		}
		for _, i := range hosts[0].Instances {
			advice[i.ID] = i.Why
		}
		for _, g := range guests {
			if !strings.Contains(advice[g.ID], "openstack port set --host "+host+" "+g.Port) {
				return fmt.Errorf("%+v", hosts[0])
			}
		}
		return nil
	}))
	return advice
}

// adviceCommand matches one step of an advice: where to run a command, and the command.
var adviceCommand = regexp.MustCompile(`(Run|Then|On [^:|]+): ((?:openstack|nova-manage) [^|]+)`)

// followAdvice runs the commands of an advice in a directory, each where the advice says.
func (c *cluster) followAdvice(advice, dir string, g guest, host string) {
	c.Helper()
	for _, step := range adviceCommand.FindAllStringSubmatch(advice, -1) {
		command := []string{"env", "--chdir", dir, "sh", "-c", step[2]}
		var err error
		if step[1] == "On "+host {
			_, err = c.OnHypervisor(c.Context(), host, command...)
		} else {
			_, err = c.Operator(c.Context(), command...)
		}
		c.must(err)
		if strings.HasPrefix(step[2], "openstack server stop") { // it returns before the instance has stopped
			c.awaitGuestStatus(c.nova(), g, "SHUTOFF", host)
		}
	}
}
