package e2e

import (
	"context"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/e2e/plane"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// TestHostsThatShowLife has the cluster lose hosts that send heartbeats, refuse connections, or cannot be switched.
func TestHostsThatShowLife(t *testing.T) {
	const host = "compute-8"
	c, rack, all := startNetworkLab(t), hostRange(1, 3), hostRange(1, networkHosts)
	c.run("a firewall rejects the port", func(c networkLab) {
		c.must(c.Reject(c.Context(), all...))
		c.reconnectAt(40*time.Second, all...)
		c.requireUnharmed()
		c.requirePages(0)
	})
	c.run("only Nova hears from a rack", func(c networkLab) {
		c.must(c.CutOff(c.Context(), rack...))
		page := c.awaitFirstPage(3 * time.Minute)
		if page.Cause != status.NotMonitored || !slices.Equal(page.Hosts, rack) || strings.Contains(page.Reason, "--fence") {
			c.Errorf("the page was to name %v, and to offer no fencing: %+v", rack, page)
		}
		c.requirePages(1)
		c.began = time.Now()
		c.hang(host) // it is not one of many
		c.awaitRecovery(2*time.Minute, host)
		for _, power := range []string{"off", "on"} {
			c.must(c.sim.ChangeHost(c.Context(), rack[0], novasim.HostChange{Power: power, ResumeGuests: new(false)}))
		}
		c.awaitAllRunning()
		c.reconnectAt(0, rack...)
		c.requireUnharmed(host)
	})
	c.run("a BMC returns before its host", func(c networkLab) {
		c.silenceBMCs(time.Hour, host)
		c.cutOff(host)
		c.awaitCause(host, status.FencingFailed)
		c.silenceBMCs(0, host)
		c.reconnectAt(time.Since(c.began)+30*time.Second, host)
		c.requireUnharmed()
	})
	c.run("a firmware update before the cluster has reconnected", func(c networkLab) { c.updateFirmwareUnconnected(host) })
	c.run("the runbook", func(c networkLab) {
		c.hang(rack[0])
		c.cutOff(rack[1:]...)
		c.awaitPage("host --fence", rack...)
		c.followRunbook("disarm HOST…", rack...)
		c.poll("nova-evac status | grep -q 'Possibly still running: 9 instances'")
		c.followRunbook("arm HOST &&", rack[0])
		c.awaitRecovery(time.Minute, rack[0])
		c.reconnectAt(0, rack[1:]...)
		c.followRunbook("arm HOST…", rack[1:]...)
		c.requireUnharmed(rack[0])
	})
}

// updateFirmwareUnconnected shuts a spared host down just after its network has returned. Each controller has failed to
// connect to it, so the cluster rests, and the host cannot park itself.
func (c networkLab) updateFirmwareUnconnected(host string) {
	c.must(c.CutOff(c.Context(), host))
	c.must(lab.Wait(c.Context(), 4*time.Minute, "a failed start on each controller", func(ctx context.Context) error {
		_, err := c.Exec(ctx, "ctl1", "sh", "-ec", "[ $(crm_mon -1 --failcounts | grep -c '"+host+": .*fail-count=1000000') = 3 ]")
		return err
	}))
	c.shell("crm_resource --wait") // for the sparing that follows
	c.must(c.Reconnect(c.Context(), host))
	// The sleeps are the time until an operator acts, and that of the package's drop-in, which also ignores depart's result.
	out, err := c.Exec(c.Context(), host, "sh", "-ec", "sleep 8; nova-evac depart || :; node-svc stop; sleep 6")
	if c.must(err); strings.Contains(out, host+": parked") {
		c.Fatalf("the cluster was connected too early: %s", out)
	}
	c.began = time.Now()
	c.cutOff(host)
	c.poll("cibadmin --query --scope constraints | grep -q nova-evac-parked-" + host)
	c.reconnectAt(4*time.Minute, host) // an unparked host is fenced within that time
	_, err = c.Exec(c.Context(), host, "node-svc", "start")
	c.must(err)
	c.requireUnharmed()
}

// TestSlowBMC has a BMC take 22 s for each command. The operator has raised its timeouts, so Pacemaker can fence with it.
func TestSlowBMC(t *testing.T) {
	const host, device = "compute-8", "ipmi-compute-8"
	c := startNetworkLab(t)
	for _, node := range lab.Controllers {
		_, err := c.Exec(c.Context(), node, "sh", "-ec",
			`printf '#!/bin/sh\nsleep 22\nexec ipmitool "$@"\n' >/root/slow-ipmitool; chmod +x /root/slow-ipmitool`)
		c.must(err)
	}
	c.shell(`for op in start-0 monitor-60s; do cibadmin --modify --xml-text "<op id='` + device + `-$op' timeout='60s'/>"; done
		for p in pcmk_off_timeout=120s pcmk_on_timeout=120s ipmitool_path=/root/slow-ipmitool; do
			crm_resource --resource ` + device + ` --set-parameter ${p%=*} --parameter-value ${p#*=}
		done
		crm_resource --wait`)
	recovers := func(c networkLab) {
		c.awaitLateRecord(host, c.began, 4*time.Minute)
		c.awaitRecovery(time.Minute, host)
		c.requireUnharmed(host)
	}
	c.run("a power cut", func(c networkLab) {
		c.must(c.Kill(c.Context(), host, "power"))
		recovers(c)
	})
	c.run("a panic", func(c networkLab) {
		c.hang(host)
		recovers(c)
	})
}

// followRunbook runs the first command of the runbook for silent hosts that has a beginning.
func (c networkLab) followRunbook(beginning string, hosts ...string) {
	c.Helper()
	page, err := os.ReadFile("../../docs/runbooks/NovaEvacHostsSilent.md")
	c.must(err)
	command := regexp.MustCompile(`(?m)^ +nova-evac ` + beginning + `.*`).Find(page)
	if command == nil {
		c.Fatalf("the runbook has no command %q", beginning)
	}
	c.Log(c.shell(regexp.MustCompile(`HOST…?`).ReplaceAllString(string(command), strings.Join(hosts, " "))))
}

func (c *cluster) awaitCause(host string, cause status.Cause) {
	c.Helper()
	c.awaitHost(host, 2*time.Minute, "to be "+string(cause), func(h status.Host) bool { return h.Cause == cause })
}

func (c networkLab) awaitAllRunning() {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, "all guests to run", func(ctx context.Context) error {
		r, err := c.sim.Check(ctx)
		if err == nil && r.Running < networkHosts*instancesPerHost {
			err = errors.New("some are off")
		}
		return err
	}))
}

// TestSparingDelaysNoRecovery has single hosts die while a part of the evidence is missing.
func TestSparingDelaysNoRecovery(t *testing.T) {
	const host = "compute-8"
	c := startNetworkLab(t)
	recovers := func(c networkLab) {
		c.awaitLateRecord(host, c.began, 2*time.Minute)
		c.awaitRecovery(time.Minute, host)
	}
	c.run("a power cut", func(c networkLab) {
		c.must(c.Kill(c.Context(), host, "power"))
		recovers(c)
		c.requireUnharmed(host)
	})
	c.shell("crm configure location agent fence-patience inf: ctl2; crm configure location bmc ipmi-" + host +
		" inf: ctl3; crm_resource --wait")
	c.run("a power cut, and the agent's controller lacks the BMCs", func(c networkLab) {
		c.must(c.LoseBMCs(c.Context(), "ctl2"))
		c.must(c.Kill(c.Context(), host, "power"))
		recovers(c)
		c.must(c.Reconnect(c.Context(), "ctl2"))
		c.requireUnharmed(host)
	})
	c.run("a panic of a disabled host while Nova hangs", func(c networkLab) {
		c.setStatus("disabled", host)
		fault, err := c.sim.AddFault(c.Context(), api.Fault{Latency: "60s"})
		c.must(err)
		c.hang(host)
		c.awaitLateRecord(host, c.began, 2*time.Minute)
		c.must(c.sim.RemoveFault(c.Context(), fault))
		c.awaitRecovery(2*time.Minute, host)
	})
}

// awaitLateRecord waits for the record of a host that has failed at a time, and logs how long that has taken.
func (c *cluster) awaitLateRecord(host string, failed time.Time, limit time.Duration) {
	c.Helper()
	took := c.awaitHost(host, limit, "to be recorded", func(h status.Host) bool { return h.Gen > 0 }).Since.Sub(failed)
	c.Logf("%s is recorded after %v", host, took.Round(time.Second))
}

// TestHeartbeatsOutlastAController has a host lose its pacemaker_remote, beside the real control plane.
func TestHeartbeatsOutlastAController(t *testing.T) {
	const host, unmonitored = "compute-1", 15 * time.Minute
	c := startLabWith(t, plane.Controller.Options())
	ids := c.boot(2, host)
	c.awaitAllProtected()
	end := time.After(unmonitored)
	c.shell(host, "pkill -KILL -x pacemaker-remot")
	c.awaitCause(host, status.NotMonitored)
	c.must(c.Kill(c.Context(), plane.Primary, "power"))
	<-end // this is the fault's length, and no wait for a condition
	if c.powerCuts(host) > 0 {
		t.Fatal("the host has lost its power")
	}
	c.awaitCause(host, status.NotMonitored)

	hung := time.Now()
	c.must(c.Kill(c.Context(), host, "hang"))
	c.must(c.ComputeKill(host))
	c.awaitLateRecord(host, hung, 5*time.Minute)
	c.awaitEvacuated(host)
	c.expectEqual("evacuations", c.evacuationsOf(ids), len(ids))
}
