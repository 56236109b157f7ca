package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestBMCsAreProven has four machines with IPMI. The last one leaves the cluster, and is the stranger until it is added
// again.
func TestBMCsAreProven(t *testing.T) {
	const host, stranger = "compute-1", "compute-4"
	example, err := os.ReadFile("../../crm-examples/nova-evac.crm")
	if err != nil {
		t.Fatal(err)
	}
	config := (&cluster{T: t}).writeConfig(lab.ForGuests(lab.ExampleWithIPMI(string(example), lab.Novasim, 4)))
	c := networkLab{cluster: startLabWith(t, lab.Options{Remotes: 4, IPMI: true, Monitors: true, Config: config})}
	c.reset(map[string]int{host: 1, "compute-2": 1, "compute-3": 1, stranger: 0})
	uuidOf := func(node string) string { return "4c4c4544-0042-3510-8052-b4c04f4d000" + node[len(node)-1:] }
	for _, node := range hostRange(1, 4) {
		c.must(c.SetBMC(node, lab.BMCUUID, uuidOf(node)))
		c.must(c.SetBMC(node, lab.MachineUUID, uuidOf(node)))
	}
	c.pager, c.began = c.startPager(), time.Now()
	c.applySetup("--set", "webhook=http://"+c.Network()+".250:"+webhookPort+"/")
	c.shell("nova-evac setup --yes --remove-host " + stranger)
	awaitNote := func(want string) {
		c.awaitShell("ctl1", "crm_attribute --quiet --query --name bmc-proofs | grep -qE '"+want+"'")
	}
	awaitOnAll := func(condition string) {
		for _, controller := range lab.Controllers {
			c.awaitShell(controller, condition)
		}
	}
	const says, saysNothing = "nova-evac status --output json | grep -q '%s'", "! nova-evac status | grep -q BMC"
	step := func(name string, test func()) {
		began := time.Now()
		test()
		c.Logf("%s: %v", name, time.Since(began).Round(time.Second))
	}

	step("the right BMCs are proven", func() {
		c.must(c.StartMonitors(c.Context(), hostRange(1, 4)...))
		awaitNote(fmt.Sprintf("^compute-1,%s compute-2,%s compute-3,%s$", uuidOf("1"), uuidOf("2"), uuidOf("3")))
		c.requirePages(0)
	})
	step("a stranger's BMC is reported", func() {
		c.began = time.Now()
		c.useBMCOf(host, stranger)
		if page := c.awaitFirstPage(time.Minute); page.Host != host || page.Cause != status.WrongBMC {
			c.Errorf("the page is about something else: %+v", page)
		}
	})
	c.Log(c.shell("nova-evac status || true"))
	c.requireRefusal("nova-evac check", "They have matched before")
	step("the finding outlasts the supervisors, while the BMC is silent", func() {
		awaitNote(host + ",[^ ]*,no_longer_matches")
		c.must(c.BreakIPMI(c.Context(), stranger, lab.Silent, time.Hour))
		c.restartSupervisors()
		awaitOnAll(fmt.Sprintf(says, status.WrongBMC))
		c.must(c.BreakIPMI(c.Context(), stranger, lab.Silent, 0))
	})
	step("the correction ends it", func() {
		c.useBMCOf(host, host)
		awaitOnAll(saysNothing)
		awaitNote("^" + host + "," + uuidOf(host) + " ")
	})
	step("a new mainboard whose BMC has a UUID of its own only warns", func() {
		c.must(c.SetBMC(host, lab.BMCUUID, uuidOf("8")))
		c.must(c.SetBMC(host, lab.MachineUUID, uuidOf("9")))
		awaitOnAll("nova-evac status | grep -q 'another UUID than their own: " + host + "'")
		c.Log(c.shell("nova-evac status || true; nova-evac check | grep -A3 BMC"))
		c.must(c.SetBMC(host, lab.MachineUUID, uuidOf("8")))
		awaitOnAll(saysNothing)
	})
	step("a host is added without --uuid", func() {
		add := "nova-evac setup --yes --add-host " + stranger + " --address " + c.Network() +
			".104 --bmc " + c.Network() + ".254 --bmc-option ipport=7104 --bmc-username fence " +
			"--bmc-password-script /usr/sbin/ipmi-password"
		c.must(c.StopMonitors(c.Context(), stranger))
		c.requireRefusal(add, "does not tell the machine's UUID")
		c.must(c.StartMonitors(c.Context(), stranger))
		c.awaitShell(stranger, "ss -Htln sport = :3122 | grep -q .")
		c.must(c.SetBMC(stranger, lab.BMCUUID, uuidOf("7")))
		c.requireRefusal(add, "has the machine")
		c.must(c.SetBMC(stranger, lab.BMCUUID, uuidOf(stranger)))
		if out := c.shell(add + " 2>&1"); strings.Contains(out, "Nothing proves") {
			c.Errorf("the BMC is not proven: %s", out)
		}
		awaitNote(stranger + "," + uuidOf(stranger))
	})
	for _, node := range hostRange(1, 4) {
		if cuts, err := c.PowerCuts(node); err != nil || cuts > 0 {
			c.Errorf("%s has lost its power %d times: %v", node, cuts, err)
		}
	}
}
