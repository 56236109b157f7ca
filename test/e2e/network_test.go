package e2e

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

// TestNetworkFailures has the network fail while no machine does. No compute host may lose its power.
func TestNetworkFailures(t *testing.T) {
	c, rack, all := startNetworkLab(t), hostRange(1, 3), hostRange(1, networkHosts)
	c.run("one link for 45 s", func(c networkLab) {
		c.cutOff("compute-1")
		c.reconnectAt(45*time.Second, "compute-1")
		c.requireUnharmed()
		c.requirePages(0)
		c.shell(`grep -rq '"event":"spared"' /run/nova-evac`)
	})
	c.run("all nodes for two minutes", func(c networkLab) {
		c.cutOff(allNodes()...)
		c.reconnectAt(2*time.Minute, slices.Concat(lab.Controllers[:2], all[2:])...)
		c.reconnectAt(2*time.Minute+15*time.Second, all[:2]...)
		_ = c.Reconnect(c.Context(), "ctl3") // a controller that does not compute is fenced for being late
		c.requireUnharmed("ctl3")
	})
	c.run("all hosts for 13 minutes", func(c networkLab) { // that outlasts the long wait
		c.cutOff(all...)
		c.awaitPage("host --fence", all...)
		c.reconnectAt(13*time.Minute, all...)
		c.requireUnharmed()
		c.requirePages(1)
	})

	c.loadStorageProbe()
	c.run("a rack for five minutes", func(c networkLab) {
		c.cutOff(rack...)
		c.awaitPage("host --fence", rack...)
		c.reconnectAt(5*time.Minute, rack...)
		c.requireUnharmed()
		c.requirePages(1)
	})
	c.run("a rack and its BMCs for five minutes", func(c networkLab) {
		c.cutOff(rack...)
		c.silenceBMCs(5*time.Minute, rack...)
		c.awaitPage("host --i-have-powered-it-off", rack...)
		c.reconnectAt(5*time.Minute, rack...)
		c.requireUnharmed()
		c.requirePages(1)
	})
	c.run("one controller", func(c networkLab) {
		c.silenceBMCs(time.Minute, "ctl2") // so it lives long enough to fence the hosts that it has lost
		c.cutOff("ctl2")
		c.awaitPowerCut("ctl2")
		c.requireUnharmed("ctl2")
	})
	c.run("planned work", func(c networkLab) {
		before, after := c.plannedWork()
		c.shell(before)
		c.cutOff("ctl3", "compute-1")
		c.reconnectAt(100*time.Second, "ctl3", "compute-1")
		c.shell(after)
		c.requireUnharmed()

		// A rejoin puts cancelled monitors back into the CIB. Only a failure shows that they really run.
		c.began = time.Now()
		c.must(c.Kill(c.Context(), "compute-2", "power"))
		c.awaitRecovery(time.Minute, "compute-2")
		c.requireUnharmed("compute-2")
	})
}

// plannedWork returns the manual's commands for before and after work on the network.
func (c networkLab) plannedWork() (before, after string) {
	page, err := os.ReadFile("../../docs/network.md")
	c.must(err)
	steps := regexp.MustCompile(`(?m)(^ {7}\S.*\n)+`).FindAllString(string(page), -1)
	if len(steps) != 2 {
		c.Fatalf("the procedure has the commands %q", steps)
	}
	return steps[0], steps[1]
}

// TestSilentHostsThatAreDead has hosts fail in ways that look like a network failure at first.
func TestSilentHostsThatAreDead(t *testing.T) {
	const host = "compute-8"
	c, rack := startNetworkLab(t), hostRange(1, 3)
	c.run("a panic beside two hosts in maintenance", func(c networkLab) {
		c.shell("nova-evac maintenance compute-1 compute-2 --reason cables; crm_resource --wait")
		c.cutOff(rack[:2]...)
		c.hang(host)
		c.awaitRecovery(2*time.Minute, host)
		c.reconnectAt(0, rack[:2]...)
		c.shell("nova-evac maintenance --end compute-1 compute-2")
		c.requireUnharmed(host)
		if report := c.shell("nova-evac report " + host); !strings.Contains(report, "its fencing waited") {
			c.Errorf("the report lacks the wait:\n%s", report)
		}
	})
	c.run("only the kernel answers", func(c networkLab) {
		c.must(c.Kill(c.Context(), host, "freeze"))
		c.setHeartbeats("kill", []string{host})
		c.awaitRecovery(2*time.Minute, host)
		c.requireUnharmed(host)
	})
	c.run("an operator ends the wait", func(c networkLab) {
		const setWait = "crm_resource --resource fence-patience --set-parameter silence_timeout --parameter-value "
		c.shell(setWait + "3000")
		c.applySetup()
		defer c.shell(setWait + "50")
		c.hang(host)
		c.awaitHost(host, time.Minute, "the wait", func(h status.Host) bool { return h.Phase == status.Asked })
		c.shell("nova-evac host --fence --detach " + host)
		c.awaitRecovery(time.Minute, host)
		c.requireUnharmed(host)
	})
	c.run("a power cut while a rack is silent", func(c networkLab) {
		c.cutOff(rack...)
		c.awaitPage("host --fence", rack...)
		c.cutPower(host)
		c.reconnectAt(0, rack...)
		c.awaitRecovery(6*time.Minute, host)
		c.requireUnharmed(host)
	})
	c.run("a rack loses its power with its BMCs", func(c networkLab) {
		c.silenceBMCs(time.Hour, rack...)
		for _, host := range rack {
			c.must(c.Kill(c.Context(), host, "power"))
		}
		command := "nova-evac host --i-have-powered-it-off " + strings.Join(rack, " ")
		c.awaitPage(command, rack...)
		c.shell(command + " --detach")
		c.awaitRecovery(2*time.Minute, rack...)
		c.silenceBMCs(0, rack...)
		c.requireUnharmed(rack...)
	})
	c.run("three panics", func(c networkLab) {
		c.hang(rack...)
		c.awaitPage("host --fence", rack...)
		c.awaitRecovery(12*time.Minute, rack...)
		promise.ThreeHang.Measured(c, time.Since(c.began))
		c.requireUnharmed(rack...)
	})
	c.run("a pulled plug with a PDU", func(c networkLab) {
		c.shell(`crm configure primitive pdu stonith:fence_lab params pcmk_host_map="` + host + `:outlet-` + host + `"
			cibadmin --create --scope fencing-topology \
				--xml-text '<fencing-level id="pdu-level" index="3" target="` + host + `" devices="pdu,fence-nova"/>'`)
		c.applySetup()
		c.began = time.Now()
		c.silenceBMCs(time.Hour, host)
		c.hang(host) // the outlet still has power
		c.awaitRecovery(3*time.Minute, host)
		promise.PulledPlug.Measured(c, time.Since(c.began))
		c.requireUnharmed(host)
	})
}

// TestGuestsWhileADestinationIsCutOff has the only destination lose its network for 40 s while it rebuilds instances.
func TestGuestsWhileADestinationIsCutOff(t *testing.T) {
	const source, destination, spare = "compute-1", "compute-2", "compute-3"
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, Guests: lab.SharedDisks, Brokers: brokerNodes,
		Report: 10 * time.Second, DefaultToken: true, Config: exampleForLab(t, lab.Nova, 3)})
	c.useBrokers(brokerNodes)
	guests, resident := c.bootGuests(source, "a", "b", "c"), c.bootGuests(destination, "resident")[0]
	api := c.nova()
	c.setStatus("disabled", spare)
	c.cutPower(source)
	c.must(lab.Wait(c.Context(), 2*time.Minute, "a rebuild on "+destination, func(context.Context) error {
		if s := api.server(c, guests[0].ID); s.Task == nil || !strings.HasPrefix(*s.Task, "rebuild_") {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	c.must(c.CutOff(c.Context(), destination))
	outage := time.After(40 * time.Second)
	c.setStatus("enabled", spare) // a wrong retry would find a host
	if !slices.ContainsFunc(guests, func(g guest) bool { return api.server(c, g.ID).Host == source }) {
		c.Fatal("the evacuation was over before the network failed")
	}
	<-outage
	c.must(c.Reconnect(c.Context(), destination))
	c.awaitEvacuated(source)
	c.awaitReturnOnNova(source)
	c.requireRunningAgain(guests, destination, spare)
	if disk := c.awaitWrite(resident); len(disk.Boots) != 1 {
		c.Errorf("the destination's own guest has booted again: %+v", disk)
	}
	c.poll("stonith_admin --history " + destination + ` --output-as=xml | grep -q 'status="success"'`) // its sparing
}
