package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/older"
)

// TestGuestsOnTheDefaults has real guests on local disks, default timers, and a site that has chosen nothing. It has
// neither the gate nor access to the broker, and begins with the supervisors of the last release.
func TestGuestsOnTheDefaults(t *testing.T) {
	lab.RequireRoot(t)
	source, old := older.Source(t, older.Previous), filepath.Join(dirForNodes(t), "nova-evac")
	command(t, source, "go", "build", "-buildvcs=false", "-o", old, "./cmd/nova-evac")
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, Guests: lab.LocalDisks, Config: exampleOf(t, source, lab.Nova, 3),
		Report: 10 * time.Second, DefaultToken: true})
	for _, node := range lab.Controllers {
		c.shell(node, ownFiles+"\nmv /usr/sbin/nova-evac /usr/sbin/nova-evac.today && cp "+old+" /usr/sbin/nova-evac")
	}
	c.restartSupervisors()
	c.scenario("after an upgrade a power cut costs no disk", upgradeAndPowerCut)
	c.scenario("a host that stays dead calls an operator", hostStaysDead)
}

func upgradeAndPowerCut(c *cluster) {
	const host = "compute-1"
	guests := c.bootGuests(host, "a", "b")
	for _, node := range lab.Controllers {
		c.shell(node, "mv /usr/sbin/nova-evac.today /usr/sbin/nova-evac")
	}
	c.restartSupervisors()
	c.awaitHost(host, 3*time.Minute, "to count as unprotected",
		func(h status.Host) bool { return h.Cause == status.LocalDisksNotChosen })
	c.shell("ctl1", "nova-evac status --wait-protected 1m | grep '^WARNING: Running instances of "+host+"'")
	c.shell("ctl1", "! nova-evac check >/tmp/check && grep '^broken *disks *not-chosen' /tmp/check")

	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitHost(host, 3*time.Minute, "to be fenced", status.Host.HasRecord)
	c.awaitHost(host, 10*time.Minute, "to return",
		func(h status.Host) bool { return h.Cause == status.LocalDisksNotChosen })
	c.requireRunningAgain(guests, host)
	if n := c.evacuationsOf([]string{guests[0].ID, guests[1].ID}); n > 0 {
		c.Errorf("evacuations: got %d, want none", n)
	}
}

func hostStaysDead(c *cluster) {
	const host = "compute-2"
	guests := c.bootGuests(host, "a")
	defer c.breakBMC("lie", host)() // it does not boot
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitHost(host, 5*time.Minute, "to be powered on", func(h status.Host) bool {
		return h.HasRecord() && h.Power == "on"
	})
	poweredOn := time.Now()
	h := c.awaitHost(host, 5*time.Minute, "to call an operator",
		func(h status.Host) bool { return h.Urgency == record.ActionRequired })
	c.Logf("the alert came %v after the power-on: %s", time.Since(poweredOn).Round(time.Second), h.WaitingFor)
	giveUp, fence := "nova-evac resume --give-up-disks "+host, "nova-evac host --fence "+host
	for _, step := range []string{giveUp, fence} {
		if !strings.Contains(h.WaitingFor, step) {
			c.Errorf("the alert lacks %q: %s", step, h.WaitingFor)
		}
	}

	c.shell("ctl1", fmt.Sprintf("%s; [ $? = 3 ] && %s", giveUp, fence))
	if on := c.nova().server(c, guests[0].ID).Host; on == host {
		c.Errorf("the instance is still on %s, although its disk was given up", on)
	}
}
