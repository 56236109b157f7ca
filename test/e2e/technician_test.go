package e2e

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestTechnicianAtAPulledPlug follows the runbook NovaEvacHostNotFenced, whose two commands work in either order.
func TestTechnicianAtAPulledPlug(t *testing.T) {
	c := startNetworkLab(t)
	c.LeaveHostsOff()
	c.run("the maintenance first, and a replaced configuration", func(c networkLab) {
		const host = "compute-7"
		begin, confirm := c.runbookForPulledPlug(host)
		c.shell("cibadmin --query --scope configuration >/root/saved")
		powerOns := c.pullPlug(host)
		c.shell(begin)
		c.shell(confirm)
		c.awaitRecovery(2*time.Minute, host)
		c.silenceBMCs(0, host)
		c.awaitTechnician(host, "off")

		c.shell("cibadmin --replace --scope configuration --xml-file /root/saved")
		c.awaitTechnician(host, "off")
		c.awaitIdle()
		c.endRepair(host, powerOns)
	})
	c.run("the confirmation first, and a boot", func(c networkLab) {
		const host = "compute-8"
		begin, confirm := c.runbookForPulledPlug(host)
		powerOns := c.pullPlug(host)
		c.shell(confirm + "; " + begin)
		c.awaitRecovery(2*time.Minute, host)
		c.silenceBMCs(0, host)
		c.awaitTechnician(host, "off")

		bootedAt := time.Now()
		c.must(c.Power(c.Context(), "on", host))
		c.awaitTechnician(host, "on")
		c.must(c.Kill(c.Context(), host, "power"))
		if pages := c.pager.since(bootedAt); len(pages) > 0 {
			c.Errorf("the boot has raised alerts: %+v", pages)
		}
		c.endRepair(host, powerOns)
	})
}

// runbookForPulledPlug returns the runbook's commands for a host.
func (c networkLab) runbookForPulledPlug(host string) (begin, confirm string) {
	page, err := os.ReadFile("../../docs/runbooks/NovaEvacHostNotFenced.md")
	c.must(err)
	text := strings.NewReplacer("HOST", host, "NODE", host).Replace(string(page))
	return regexp.MustCompile(`nova-evac maintenance \S+ --reason "[^"]*"`).FindString(text),
		regexp.MustCompile(`stonith_admin --confirm=` + host).FindString(text)
}

// pullPlug returns when the alert has fired, with the number of the host's power-ons so far.
func (c networkLab) pullPlug(host string) int {
	powerOns, err := c.PowerOns(host)
	c.must(err)
	c.silenceBMCs(time.Hour, host)
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitFirstPage(4 * time.Minute)
	return powerOns
}

// awaitTechnician waits until an evacuated host waits for nothing but its maintenance. Its status has no timeout, so it
// never raises an alert. It then reads status as the next shift does, and tries admit.
func (c networkLab) awaitTechnician(host, power string) {
	c.Helper()
	c.awaitHost(host, 3*time.Minute, "to wait for its maintenance", func(h status.Host) bool {
		isLeftAlone := h.Reason == record.ReasonMaintenance && h.Urgency == record.Deferred && h.TimeoutSeconds == 0
		return h.HasRecord() && h.InMaintenance && h.Power == power && isLeftAlone
	})
	text := c.shell("nova-evac status " + host)
	c.Log(text)
	isMisleading := strings.Contains(text, "disarmed") || strings.Contains(text, "admit")
	if !strings.Contains(text, "technician at the rack") || isMisleading {
		c.Errorf("status hides the maintenance of %s, or misleads", host)
	}
	if refusal := c.shell("! nova-evac admit --yes " + host + " 2>&1"); !strings.Contains(refusal, "--end "+host) {
		c.Errorf("admit: got %q, want it to name the end of the maintenance", refusal)
	}
}

// endRepair requires that the host is powered on by the end of its maintenance, and was not before.
func (c networkLab) endRepair(host string, powerOnsBefore int) {
	c.Helper()
	hasPowerOns := func(want int) error {
		got, err := c.PowerOns(host)
		if err == nil && got != want {
			err = fmt.Errorf("power-ons of %s: got %d, want %d", host, got, want)
		}
		return err
	}
	c.must(hasPowerOns(powerOnsBefore))
	c.Log(c.shell("nova-evac maintenance --end " + host))
	c.must(lab.Wait(c.Context(), 4*time.Minute, "the power-on", func(context.Context) error {
		return hasPowerOns(powerOnsBefore + 1)
	}))
	c.requireUnharmed(host)
}
