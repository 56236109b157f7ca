package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestTrial installs a site disarmed, and has two hosts lose their links. An operator has also disarmed the second.
func TestTrial(t *testing.T) {
	const hosts, unexpected, planned = 5, "compute-1", "compute-2"
	c := networkLab{cluster: startLabWith(t, lab.Options{
		Cloud: lab.Novasim, Remotes: hosts, DefaultToken: true, Config: exampleWithoutNovaEvac(t, hosts),
	})}
	c.pager = c.startPager()
	for _, node := range lab.Controllers {
		c.writeFile(node, passwordFile, lab.Password+"\n")
	}
	c.must(c.RestartNovasim(t.Context(), "--rebuild-time", "5s", "--resume-guests",
		"--instances", fmt.Sprint(unexpected, "=", instancesPerHost), "--instances", fmt.Sprint(planned, "=", instancesPerHost)))
	step := func(name string, test func(c networkLab)) {
		t.Run(name, func(t *testing.T) { test(networkLab{c.forSubtest(t), c.pager, c.began, nil}) })
	}

	c.shell("cibadmin --query >/root/before.xml")
	step("an undo and a removal end a trial", func(c networkLab) {
		for _, back := range []string{"--undo /root/undo.xml", "--remove"} {
			c.installDisarmed()
			c.shell("nova-evac setup --yes " + back)
			left := c.shell("cibadmin --query --scope configuration")
			if strings.Contains(left, `name="disarmed"`) || strings.Contains(left, `type="nova-evacuate"`) {
				c.Fatalf("setup %s has left the trial or the supervisors: %s", back, left)
			}
		}
	})
	step("a first setup disarms", func(c networkLab) {
		c.requireText(c.installDisarmed(), "full members of the cluster: ctl1, ctl2, ctl3")
		c.poll("nova-evac status | grep -q 'Disarmed for a trial'")
		c.Log(c.shell("nova-evac disarm " + planned + " --until 2h --reason cables; nova-evac status || :"))
	})
	if t.Failed() {
		return
	}

	c.began = time.Now()
	c.cutOff(unexpected, planned)
	step("a host that nobody works on raises a critical alert", func(c networkLab) {
		if page := c.awaitFirstPage(4 * time.Minute); page.Host != unexpected {
			c.Errorf("the page is %+v", page)
		}
		// Pacemaker fences one host after the other, so the alert may come before the agent's verdict.
		c.awaitHost(unexpected, 2*time.Minute, "to say what would have happened", func(h status.Host) bool {
			return h.Cause == status.Silent && strings.Contains(h.WaitingFor, "would have cut the power")
		})
	})
	step("a host that is disarmed by name warns", func(c networkLab) {
		h := c.awaitHost(planned, 2*time.Minute, "to warn", func(h status.Host) bool { return h.Condition == status.WouldBeFenced })
		c.requireText(h.WaitingFor, "would have cut its power")
		c.must(lab.Wait(c.Context(), time.Minute, "the warning at the webhook", func(context.Context) error {
			if !c.pager.wasWarned("would have cut its power") {
				return errors.New("it has not arrived")
			}
			return nil
		}))
	})
	step("both keep their power for five minutes", func(c networkLab) {
		<-time.After(5*time.Minute - time.Since(c.began)) // this is the fault's length, and no wait for a condition
		c.Log(c.shell("nova-evac status || :; stonith_admin --history '*'"))
		for _, host := range []string{unexpected, planned} {
			if cuts, err := c.PowerCuts(host); err != nil || cuts > 0 {
				c.Errorf("power cuts of %s: %d, %v", host, cuts, err)
			}
		}
		c.requirePages(1)
	})
	step("resume names the command that cuts the power", func(c networkLab) {
		c.requireText(c.shell("! nova-evac resume "+planned+" 2>&1"), "nova-evac host --fence "+planned)
		c.shell("nova-evac host --fence --detach " + planned)
		c.awaitPowerCut(planned)
		c.awaitHost(planned, time.Minute, "to be held", func(h status.Host) bool { return h.Phase == status.Held })
		c.shell("nova-evac resume " + planned)
		c.awaitRecovery(2*time.Minute, planned)
	})
	step("after arm, the host gets the usual wait and is recovered", func(c networkLab) {
		c.shell("crm_resource --wait") // a fencing that has begun has used a part of its wait
		c.Log(c.shell("nova-evac arm; nova-evac arm " + planned))
		armed := time.Now()
		c.awaitHost(unexpected, 6*time.Minute, "to be fenced", status.Host.HasRecord)
		waited := time.Since(armed)
		if c.Logf("it was fenced %v after arm", waited.Round(time.Second)); waited < sparing.DefaultTimeout {
			c.Errorf("that is less than %v", sparing.DefaultTimeout)
		}
		c.awaitRecovery(2*time.Minute, unexpected, planned)
		c.awaitReturnWithRestarts(unexpected) // a machine of the lab boots with its network
		c.awaitReturnWithRestarts(planned)
		c.requireNoViolations(2*instancesPerHost, unexpected) // the other host was back, and may have taken instances
	})
	step("a later setup does not disarm", func(c networkLab) {
		c.requireText(c.shell("nova-evac setup --apply --yes --disarmed 2>&1"), "neither disarms nor arms")
		c.shell("nova-evac status --wait-protected 3m")
	})
	step("the scripts for crmsh and pcs disarm too", func(c networkLab) {
		for _, tool := range []string{"crmsh", "pcs"} {
			c.shell("cp /root/before.xml /root/made.xml")
			script, _ := c.setup("/root/made.xml", "--disarmed", "--for", tool)
			c.writeFile("ctl1", "/root/script", script)
			c.shell("CIB_file=/root/made.xml sh /root/script; grep -q 'name=\"disarmed\"' /root/made.xml")
		}
	})
}

// installDisarmed runs a first setup, and returns its output.
func (c networkLab) installDisarmed() string {
	c.Helper()
	c.shell("rm -f /root/undo.xml")
	said, code := c.setup("", "--apply", "--yes", "--disarmed", "--save", "/root/undo.xml", "--set", lab.NoMonitors,
		"--set", "webhook=http://"+c.Network()+".250:"+webhookPort+"/")
	if code != 0 {
		c.Fatalf("exit code %d: %s", code, said)
	}
	return said
}

func (c networkLab) requireText(got, want string) {
	c.Helper()
	if !strings.Contains(got, want) {
		c.Errorf("%q is missing in: %s", want, got)
	}
}
