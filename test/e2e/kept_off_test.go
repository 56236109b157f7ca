package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestWhichHostsArePoweredOn has hosts switched off by a person, by the cluster and by a blackout.
func TestWhichHostsArePoweredOn(t *testing.T) {
	const hosts, inRepair, drilled, unplugged = 5, "compute-1", "compute-2", "compute-3"
	c := startLabWith(t, lab.Options{
		Cloud: lab.Novasim, Remotes: hosts, DefaultToken: true, Config: exampleForLab(t, lab.Novasim, hosts),
	})
	c.LeaveHostsOff()
	c.reset(map[string]int{drilled: 2, unplugged: 2})
	step := func(name string, test func(c *cluster)) {
		if !t.Run(name, func(t *testing.T) { test(c.forSubtest(t)) }) {
			t.FailNow()
		}
	}

	step("a host that is switched off by hand stays off", func(c *cluster) {
		c.must(c.sim.SetService(c.Context(), inRepair, nova.Disabled("replacing a DIMM")))
		c.must(c.Power(c.Context(), "off", inRepair))
		c.awaitKeptOff(inRepair, "an operator has disabled it")
	})
	step("a host that the cluster has cut returns", func(c *cluster) {
		c.shell("ctl1", "stonith_admin --fence "+drilled)
		c.awaitEvacuated(drilled)
		c.awaitReturn(drilled)
		c.expectEqual("power-ons of "+drilled, c.powerOns(drilled), 1)
		c.expectEqual("power-ons of "+inRepair, c.powerOns(inRepair), 0)
	})
	step("admit powers a host on", func(c *cluster) {
		c.shell("ctl1", "nova-evac admit --yes "+inRepair)
		c.awaitReturn(inRepair)
		c.must(c.sim.SetService(c.Context(), inRepair, nova.ServiceChange{Status: new("enabled")}))
	})
	step("a confirmed host stays off when its plug is back", func(c *cluster) {
		plugIn := c.breakBMC("die", unplugged)
		c.must(c.Kill(c.Context(), unplugged, "power"))
		c.awaitHost(unplugged, 4*time.Minute, "to ask for a confirmation", func(h status.Host) bool {
			return h.Cause == status.FencingFailed
		})
		c.shell("ctl1", "stonith_admin --confirm="+unplugged)
		plugIn()
		c.awaitKeptOff(unplugged, "an operator has confirmed that it is off")
		<-time.After(lifecycle.PowerOnRetryInterval) // nothing is to happen, so there is no condition to await
		c.expectEqual("power-ons of "+unplugged, c.powerOns(unplugged), 0)
	})
	step("it returns when somebody switches it on", func(c *cluster) {
		c.must(c.Power(c.Context(), "on", unplugged))
		c.awaitReturn(unplugged)
		c.requireNoViolations(4)
	})
	step("a blackout ends unattended", func(c *cluster) {
		computes := hostRange(1, hosts)
		for _, node := range slices.Concat(lab.Controllers, computes) {
			c.must(c.Kill(c.Context(), node, "power"))
		}
		for _, node := range lab.Controllers { // the compute hosts' firmware leaves them off
			c.must(c.Power(c.Context(), "on", node))
		}
		for _, host := range computes {
			c.awaitHost(host, 5*time.Minute, "to be fenced", status.Host.HasRecord)
		}
		for _, host := range computes {
			c.awaitReturn(host)
		}
		c.requireNoViolations(4)
	})
}

// awaitKeptOff waits until status warns that a host stays off for a reason, and offers admit.
func (c *cluster) awaitKeptOff(host, why string) {
	c.Helper()
	h := c.awaitHost(host, 5*time.Minute, "to be kept off", func(h status.Host) bool {
		return h.Reason == record.ReasonPowerOn && h.Urgency == record.Deferred
	})
	if !strings.Contains(h.WaitingFor, why) || !strings.Contains(h.WaitingFor, "nova-evac admit "+host) {
		c.Errorf("got %q, want %q and the command", h.WaitingFor, why)
	}
	c.poll("nova-evac status | grep -q '^WARNING for " + host + "'")
}

func (c *cluster) powerOns(node string) int {
	c.Helper()
	n, err := c.PowerOns(node)
	c.must(err)
	return n
}
