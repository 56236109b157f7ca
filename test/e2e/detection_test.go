package e2e

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

// toldPacemaker is in a supervisor's log for each connection that it reports as failed.
const toldPacemaker = "telling Pacemaker"

// TestEarlyDetection has instance monitors, and BMCs that the supervisors have proven.
func TestEarlyDetection(t *testing.T) {
	c := startMonitoredLab(t)
	c.runMonitored("a power cut", func(c networkLab) {
		c.must(c.Kill(c.Context(), "compute-8", "power"))
		c.requireEarlyRecovery("compute-8", "its BMC reports the power as off", promise.PowerCutRecord)
	})
	c.runMonitored("a panic", func(c networkLab) {
		c.must(c.Kill(c.Context(), "compute-7", "panic"))
		c.requireEarlyRecovery("compute-7", "its BMC has logged a crash", promise.PanicRecord)
	})
	for _, seconds := range []time.Duration{3, 10, 45} {
		c.runMonitored(fmt.Sprintf("links fail for %d s", seconds), func(c networkLab) {
			c.must(c.LogInBMC(c.Context(), "compute-2", lab.Panic, 2*time.Minute))
			c.cutOff("compute-1", "compute-2")
			c.began = time.Now()
			c.reconnectAt(seconds*time.Second, "compute-1", "compute-2")
			c.requireLeftAlone()
		})
	}
	c.runMonitored("all monitors restart", func(c networkLab) {
		c.must(c.StopMonitors(c.Context(), hostRange(1, networkHosts)...))
		c.startMonitors()
		c.requireLeftAlone()
	})
	c.runMonitored("a host thrashes", func(c networkLab) {
		c.must(c.Kill(c.Context(), "compute-3", "freeze"))
		<-time.After(25 * time.Second) // this is the fault's length
		c.must(c.Kill(c.Context(), "compute-3", "thaw"))
		c.requireLeftAlone()
		if lines := c.logLinesSince(c.began, "has fallen silent"); len(lines) > 0 {
			c.Errorf("a host whose kernel answers was taken for silent: %q", lines)
		}
	})
	c.runMonitored("a controller restarts", func(c networkLab) {
		c.must(c.Power(c.Context(), "reboot", "ctl3"))
		c.must(c.WaitOnline(c.Context(), "ctl3"))
		c.requireLeftAlone("ctl3")
	})
	c.runMonitored("twenty clean reboots", func(c networkLab) {
		for round := range 5 {
			c.rebootCleanly(hostRange(1+round%2*4, 4+round%2*4))
		}
		c.requireLeftAlone()
	})
}

// TestShortTimeoutSparesARack cuts three hosts off for longer than silence_timeout, with BMCs that answer.
func TestShortTimeoutSparesARack(t *testing.T) {
	c, rack := startMonitoredLab(t), hostRange(1, 3)
	c.shell("crm_resource --resource fence-patience --set-parameter silence_timeout --parameter-value 5")
	c.runMonitored("ten times", func(c networkLab) {
		for range 10 {
			c.began = time.Now()
			c.cutOff(rack...)
			for _, host := range rack {
				c.poll(`crm_mon -1 --output-as=xml | grep -q '<node name="` + host + `".* online="false".* unclean="false"'`)
			}
			c.reconnectAt(0, rack...)
			c.shell("crm_resource --cleanup") // it saves the wait for failure-timeout
			c.requireLeftAlone()
		}
	})
}

func startMonitoredLab(t *testing.T) networkLab {
	c := startNetworkLabWith(t, true)
	for n, host := range hostRange(1, networkHosts) {
		c.must(c.SetBMC(host, lab.BMCUUID, fmt.Sprintf("4c4c4544-0042-3510-8052-b4c04f4d%04d", n)))
	}
	c.applySetup("--set", "verbose=true") // each supervisor then logs its proofs
	c.startMonitors()
	for _, node := range lab.Controllers {
		c.awaitShell(node, fmt.Sprintf("[ $(grep -c 'its BMC is proven' /var/log/nova-evac.log) -ge %d ]", networkHosts))
	}
	return c
}

// startMonitors returns when each host's monitor has a connection from each controller.
func (c networkLab) startMonitors() {
	c.Helper()
	c.must(c.StartMonitors(c.Context(), hostRange(1, networkHosts)...))
	for _, host := range hostRange(1, networkHosts) {
		c.awaitShell(host, "[ $(ss -Htn state established sport = :3122 | wc -l) -ge 3 ]")
	}
}

// runMonitored is run for a lab with monitors, all of which find each disk.
func (c networkLab) runMonitored(name string, test func(c networkLab)) {
	c.run(name, func(c networkLab) {
		c.startMonitors()
		state, err := c.sim.State(c.Context())
		c.must(err)
		var ids []string
		for _, i := range state.Instances {
			ids = append(ids, i.ID)
		}
		c.must(c.FillPool(ids))
		c.began = time.Now()
		test(c)
	})
}

// requireEarlyRecovery requires that one supervisor has told Pacemaker of a dead host, and that the host is recovered.
func (c networkLab) requireEarlyRecovery(host, evidence string, promised promise.Time) {
	c.Helper()
	c.awaitRecord(host, c.began)
	promised.Measured(c, time.Since(c.began))
	if told := c.logLinesSince(c.began, toldPacemaker); len(told) != 1 || !strings.Contains(told[0], evidence) {
		c.Errorf("one supervisor was to tell Pacemaker that %s: %q", evidence, told)
	}
	c.awaitRecovery(time.Minute, host)
	report := c.shell("nova-evac report " + host + " --output json")
	if !regexp.MustCompile(`"failure": *\{`).MatchString(report) {
		c.Errorf("the report lacks the time of the failure: %s", report)
	}
	c.must(lab.Wait(c.Context(), 3*time.Minute, host+" to boot", func(ctx context.Context) error {
		return c.StartMonitors(ctx, host)
	}))
	c.requireUnharmed(host)
	c.requireNoFailedFencing(host)
}

// requireLeftAlone is requireUnharmed, and requires that no connection was reported as failed, and nothing evacuated.
func (c networkLab) requireLeftAlone(dead ...string) {
	c.Helper()
	c.requireUnharmed(dead...)
	if told := c.logLinesSince(c.began, toldPacemaker); len(told) > 0 {
		c.Errorf("a living host was reported as dead: %q", told)
	}
	result, err := c.sim.Check(c.Context())
	if c.must(err); result.Evacuated > 0 {
		c.Errorf("%d instances were evacuated", result.Evacuated)
	}
}

// rebootCleanly has hosts leave as the compute package has them. It is the worst case: their monitors close no
// connection, and their BMCs say "off" for longer than an inquiry lasts.
func (c networkLab) rebootCleanly(hosts []string) {
	c.Helper()
	const history = "stonith_admin --history '*' --verbose"
	fencings := c.shell(history)
	for _, host := range hosts {
		_, err := c.Exec(c.Context(), host, "sh", "-ec", "nova-evac depart; node-svc stop")
		c.must(err)
		c.must(c.Power(c.Context(), "off", host))
	}
	<-time.After(10 * time.Second) // this is the firmware's time
	for _, host := range hosts {
		c.must(c.Power(c.Context(), "on", host))
	}
	c.must(c.WaitOnline(c.Context(), hosts...))
	c.startMonitors()
	for _, host := range hosts {
		c.boots[host] = c.bootID(host)
	}
	if now := c.shell(history); now != fencings {
		c.Errorf("a host that left cleanly was fenced: %s", now)
	}
}
