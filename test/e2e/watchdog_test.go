package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const watchdogIsArmed = "grep -x active /sys/class/watchdog/watchdog0/state"

// relyOnWatchdog makes a node an emulated machine with diskless sbd, and loads the example with changes, as for
// [exampleWith]. The controllers share this machine's kernel, so they run no sbd.
func (c *cluster) relyOnWatchdog(node string, sbd time.Duration, changes ...string) {
	c.Helper()
	c.emulate(sbd, node)
	c.awaitShell(node, watchdogIsArmed)
	// The timeout would end Pacemaker on each node without sbd, unless the device is known there and omits the node.
	c.mustRun("crm", "configure", "primitive", "watchdog", "stonith:fence_watchdog", "params", "pcmk_host_list="+node)
	c.mustRun("crm_attribute", "--name", "stonith-enabled", "--update", "true")
	c.mustRun("crm_resource", "--wait")
	c.mustRun("crm_attribute", "--name", "stonith-watchdog-timeout", "--update", fmt.Sprint(2*sbd.Seconds()))
	c.mustRun("crm_resource", "--cleanup", "--resource", "watchdog") // it cannot start without the timeout
	changes = append(changes, supervisorParameters, supervisorParameters+"refence=no ")
	c.must(c.LoadConfig(c.Context(), exampleWith(c.T, changes...)))
	c.mustRun("crm_attribute", "--name", "have-watchdog", "--update", "true") // as a DC with sbd does
}

// awaitAssumedReset waits until Pacemaker counts a node as fenced.
func (c *cluster) awaitAssumedReset(node string) {
	c.Helper()
	c.awaitShell("ctl1", "stonith_admin --history "+node+" --output-as=xml | grep success")
}

// TestKernelOfRemoteNodeWithSBD has a remote node whose watchdog is the second fencing level, with Debian's timeout.
func TestKernelOfRemoteNodeWithSBD(t *testing.T) {
	const host = "compute-1"
	c := startLabWith(t, lab.Options{IPMI: true})
	c.relyOnWatchdog(host, 5*time.Second,
		"pcmk_off_retries=20 pcmk_host_list=compute-1", "pcmk_off_retries=1 pcmk_host_list=compute-1",
		"compute-1: fence-patience ipmi-compute-1,fence-nova", "compute-1: ipmi-compute-1,fence-nova watchdog")
	c.runOnKernel("maintenance is refused", host, func(c *cluster, host string) {
		out, err := c.Exec(c.Context(), "ctl1", "sh", "-c", "! nova-evac maintenance --reason work "+host+" 2>&1")
		isParked := strings.Contains(c.cib(), "nova-evac-parked")
		if err != nil || !strings.Contains(out, "systemctl stop pacemaker_remote") || isParked {
			c.Errorf("it was not refused: %s, %v", out, err)
		}
	})
	c.runOnKernel("a restart of pacemaker_remote resets nothing", host, func(c *cluster, host string) {
		c.shell(host, "systemctl restart pacemaker_remote")
		c.awaitServing(host)
		c.shell(host, watchdogIsArmed)
		c.expectEqual("resets", c.resets(host), 0)
		c.expectEqual("power cuts", c.powerCuts(host), 0)
		c.requireNoViolations(kernelInstances)
		c.requireNoEvacuation()
	})
	c.runOnKernel("cut off until the operator follows the advice", host, func(c *cluster, host string) {
		advice := cutOffRemoteNode(c, host).WaitingFor
		confirmPowerOff(c, host, advice[strings.LastIndex(advice, ": ")+2:])
	})
	c.runOnKernel("cut off until the operator tells nova-evac", host, func(c *cluster, host string) {
		cutOffRemoteNode(c, host)
		confirmPowerOff(c, host, "nova-evac host "+host+" --i-have-powered-it-off")
	})
}

// cutOffRemoteNode cuts a running host off together with its BMC, and returns what status says of it in the end.
func cutOffRemoteNode(c *cluster, host string) status.Host {
	resets := c.resets(host)
	c.mustRun("stonith_admin", "--history", host, "--cleanup")
	c.must(c.BreakIPMI(c.Context(), host, lab.Silent, time.Hour))
	c.must(c.Kill(c.Context(), host, "unplug"))
	cut := time.Now()
	c.awaitAssumedReset(host)
	c.Logf("Pacemaker assumes the reset after %v", time.Since(cut).Round(time.Second))

	// Nothing is to happen, so only time ends this wait. A full member is evacuated as soon as Nova has it down.
	lastUp := time.Now()
	c.must(lab.Wait(c.Context(), 3*time.Minute, host+" to look dead for a minute", func(ctx context.Context) error {
		if c.host(host).Up {
			lastUp = time.Now()
		}
		report, err := c.sim.Check(ctx)
		for _, breach := range report.Breaches {
			if breach.Kind == novasim.SplitBrain {
				return fmt.Errorf("%w: %s: %s", lab.ErrNever, breach.Kind, breach.What)
			}
		}
		if time.Since(lastUp) < time.Minute {
			return errors.New("not yet")
		}
		return err
	}))
	h := c.awaitListed(host, status.Unfenced, status.FencingFailed)
	if !strings.Contains(h.WaitingFor, "watchdog") {
		c.Errorf("status does not say why: %s", h.WaitingFor)
	}
	c.requireNoEvacuation()
	c.expectEqual("resets", c.resets(host), resets)
	c.expectEqual("guests on the host", len(c.host(host).Guests), kernelInstances)
	c.shell(host, watchdogIsArmed)
	return h
}

// confirmPowerOff has an operator pull a host's plug, confirm that with a command, and repair the host afterwards.
func confirmPowerOff(c *cluster, host, command string) {
	c.must(c.Kill(c.Context(), host, "power"))
	c.Logf("the operator runs: %s", command)
	confirmed := time.Now()
	c.shell("ctl1", command)
	c.awaitEvacuatedOnce(host, confirmed)
	c.must(c.BreakIPMI(c.Context(), host, lab.Silent, 0))
	c.must(c.Power(c.Context(), "on", host))
}

// TestKernelOfFullMemberWithSBD cuts off a full member that has no other fence device than its watchdog. Its network
// returns in the middle of the evacuation.
func TestKernelOfFullMemberWithSBD(t *testing.T) {
	const host = "ctl4"
	c := startLabWith(t, lab.Options{IPMI: true, Controllers: 4})
	c.must(c.RestartNovasim(c.Context(), "--hosts", "compute-1,compute-2,compute-3,"+host, "--resume-guests"))
	c.must(c.sim.ChangeHost(c.Context(), host, novasim.HostChange{Address: c.Network() + ".14"}))
	c.relyOnWatchdog(host, 15*time.Second,
		"compute-3:compute-3", "compute-3:compute-3;ctl4:ctl4",
		"ctl3: ipmi-ctl3", "ctl3: ipmi-ctl3 ctl4: watchdog",
		"\nlocation ", "\nlocation only-computes /.*/ resource-discovery=never -inf: ctl4\nlocation ")
	c.awaitServing(host)
	_, err := c.sim.AddInstances(c.Context(), novasim.Batch{Host: host, Count: kernelInstances})
	c.must(err)
	holdRebuilds := func(hang bool) {
		for _, destination := range []string{"compute-1", "compute-2", "compute-3"} {
			c.must(c.sim.ChangeHost(c.Context(), destination, novasim.HostChange{Hang: &hang}))
		}
	}
	holdRebuilds(true)

	c.expectEqual("resets of the healthy host", c.resets(host), 0)
	c.must(c.Kill(c.Context(), host, "unplug"))
	cut := time.Now()
	c.must(lab.Wait(c.Context(), time.Minute, host+" to be reset", func(context.Context) error {
		if c.resets(host) == 0 {
			return errors.New("it runs on")
		}
		return nil
	}))
	t.Logf("%s is reset after %v", host, time.Since(cut).Round(time.Second))
	c.requireNoEvacuation()
	c.awaitAssumedReset(host)
	t.Logf("Pacemaker assumes the reset after %v", time.Since(cut).Round(time.Second))
	c.awaitHost(host, 3*time.Minute, "to be evacuated", func(h status.Host) bool {
		return h.Phase == record.Evacuating && h.Total == kernelInstances
	})
	t.Logf("its evacuation runs after %v", time.Since(cut).Round(time.Second))

	c.must(c.Kill(c.Context(), host, "replug"))
	c.must(c.WaitOnline(c.Context(), host))
	c.awaitHost(host, 2*time.Minute, "to be on", func(h status.Host) bool { return h.Power == "on" })
	c.awaitShell(host, "systemctl is-active nova-compute | grep -x activating") // behind the gate
	holdRebuilds(false)
	c.awaitServing(host)
	c.requireNoViolations(kernelInstances, host)
	c.requireOneEvacuationEach(kernelInstances)
}
