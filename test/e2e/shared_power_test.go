package e2e

import (
	"strings"
	"testing"
	"time"
)

// TestTwoHostsWithOneBMC gives the fence device of a host the BMC of its neighbour, and has that host hang.
func TestTwoHostsWithOneBMC(t *testing.T) {
	const neighbour, host = "compute-2", "compute-3"
	c := startNetworkLab(t)
	c.run("the neighbour keeps its power", func(c networkLab) {
		c.useBMCOf(host, neighbour)
		c.requireRefusal("nova-evac check", "switch the same machine")
		c.requireRefusal("nova-evac setup --apply --yes", "switch the same machine")
		c.awaitStatusText(host, "The cluster cannot fence "+host)
		c.awaitStatusText(neighbour, "The cluster cannot fence "+neighbour)

		c.hang(host)
		if page := c.awaitFirstPage(4 * time.Minute); !strings.Contains(page.Reason, "has not tried to power it off") {
			c.Errorf("the page does not say that the host is spared: %+v", page)
		}
		c.requireRefusal("nova-evac host --yes --fence "+host, "switch the same machine")
		c.requireNothingEvacuated()

		c.useBMCOf(host, host)
		c.shell("nova-evac host --yes --fence --detach " + host)
		c.awaitRecovery(2*time.Minute, host)
		c.requireUnharmed(host)
	})
	c.run("a fencing that hits the neighbour is no proof", func(c networkLab) {
		c.applySetup("--spare-silent-hosts=false")
		c.useBMCOf(host, neighbour)
		c.hang(host)
		c.awaitStatusText(host, "may have powered "+neighbour+" off instead")
		c.awaitStatusText(neighbour, "may have powered "+host+" off instead")
		c.awaitFirstPage(time.Minute)

		c.useBMCOf(host, host)
		c.awaitStatusText(host, "no hook has recorded it")
		c.requireRefusal("nova-evac host --yes "+host, host)
		c.requireNothingEvacuated()

		c.must(c.Power(c.Context(), "on", neighbour))
		c.shell("nova-evac host --yes --fence --detach " + host)
		c.awaitRecovery(3*time.Minute, host)
		c.shell("nova-evac status --wait-protected 5m") // the neighbour's ban lasts three minutes
		delete(c.boots, neighbour)                      // it has lost its power, and runs its guests again
		c.requireUnharmed(host)
	})
	// This step is the last, because it leaves a controller with the hook.
	c.run("such a fencing of a full member fails", func(c networkLab) {
		c.applySetup("--spare-silent-hosts=false") // which removes the controllers' levels
		c.shell("crm_resource --resource fence-nova --set-parameter pcmk_host_check --parameter-value none")
		c.shell(`cibadmin --create --scope fencing-topology --xml-text ` +
			`'<fencing-level id="hooked" target="ctl3" index="1" devices="ipmi-ctl3,fence-nova"/>'`)
		c.useBMCOf("ctl3", neighbour)
		c.shell("crm_resource --resource ipmi-ctl3 --delete-parameter pcmk_off_action; crm_resource --wait")
		cuts := c.powerCuts(neighbour)
		c.shell("if stonith_admin --fence ctl3; then exit 1; fi")
		if c.powerCuts(neighbour) == cuts {
			c.Error("the fencing has failed before the hook")
		}
		if strings.Contains(c.cib(), `name="host-ctl3"`) {
			c.Error("ctl3 is recorded")
		}
	})
}

// useBMCOf gives the fence device of a node the address of a compute host's BMC.
func (c networkLab) useBMCOf(host, owner string) {
	c.Helper()
	port := "710" + strings.TrimPrefix(owner, "compute-")
	c.shell("crm_resource --resource ipmi-" + host + " --set-parameter ipport --parameter-value " + port)
}

// requireRefusal runs a command that has to exit with 1, and to print a text.
func (c networkLab) requireRefusal(command, want string) {
	c.Helper()
	out := c.shell(command + ` 2>&1 || echo "exit code $?"`)
	if said := strings.Join(strings.Fields(out), " "); !strings.Contains(said, want) || !strings.HasSuffix(said, "exit code 1") {
		c.Errorf("%s was to refuse with %q:\n%s", command, want, out)
	}
}

func (c networkLab) requireNothingEvacuated() {
	c.Helper()
	report, err := c.sim.Check(c.Context())
	c.must(err)
	if report.Evacuated > 0 {
		c.Fatalf("evacuated instances: got %d, want 0", report.Evacuated)
	}
}
