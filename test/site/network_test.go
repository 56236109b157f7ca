package site

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const (
	// linkOutage is the longest failure of one link that has to cost no power.
	linkOutage = 45 * time.Second
	// secondNetwork is the beginning of the controllers' addresses on corosync's second link.
	secondNetwork = "198.51.100.1"
)

// TestNetworkOfMembers takes the network from three controllers that compute, and then has them really fail.
// Except in the step about the second link, both links fail together.
func TestNetworkOfMembers(t *testing.T) {
	booted := bootImage(t, lab.Options{Deploy: true})
	booted.novaHosts = controllers
	runStepsAt(booted, []step{
		{"three bare machines", prepareTwoLinks, nil},
		{"install", installWithMetrics, nil},
		{"a member's link fails", func(s *site) { s.loseLink(otherThan(s.dc())) }, nil},
		{"the DC's link fails", func(s *site) { s.loseLink(s.dc()) }, nil},
		{"a member is cut off with its BMC", loseLinkAndBMC, nil},
		{"the switch reboots", rebootSwitch, nil},
		{"a panic", panicOfMember, []string{"ctl2"}},
		{"a failed stop", failStop, []string{"ctl3"}},
		{"an operator ends the wait", fenceDuringWait, []string{"ctl2"}},
		{"the second link takes over", loseFirstLink, nil},
		{"the variable turns it off and on", switchSparing, nil},
		{"uninstall", uninstallAndFence, []string{"ctl3"}},
	})
}

// TestNetworkUnderKolla has the agents run in Pacemaker's container, for controllers that compute and a remote node.
func TestNetworkUnderKolla(t *testing.T) {
	const remote = "compute-1"
	booted := bootForKolla(t)
	booted.novaHosts = append(slices.Clone(controllers), remote)
	runStepsAt(booted, []step{
		{"four machines", prepareMixedKolla, nil},
		{"install", installWithMetrics, nil},
		{"a member's link fails", func(s *site) { s.loseLink("ctl3") }, nil},
		{"a remote node's link fails", func(s *site) { s.loseLink(remote) }, nil},
		{"an older image", turnOnWithOlderImage, nil},
		{"a new container from an older image", loseAgent, nil},
		{"power cut", func(s *site) {
			s.recoverFromPowerCut("ctl2")
			s.expectVerdict("ctl2", sparing.Cut, false)
		}, []string{"ctl2"}},
		{"uninstall", func(s *site) {
			s.playbook("uninstall")
			s.expectNothingInstalled()
		}, nil},
	})
}

func prepareTwoLinks(s *site) {
	prepareHyperconverged(s)
	for n, node := range controllers {
		address := fmt.Sprint(secondNetwork, n+1)
		s.setHostVariables(node, "nova_evac_second_address: "+address)
		s.run(node, "ip address replace "+address+"/24 dev eth0")
		s.run(node, `printf '[Service]\nExecStartPre=+ip address replace `+address+`/24 dev eth0\n' |
			install -D -m 0644 /dev/stdin /etc/systemd/system/corosync.service.d/second-link.conf`)
	}
}

func prepareMixedKolla(s *site) {
	s.installCollectionForKolla(*engine)
	s.editInventory(func(line string) bool {
		return strings.Contains(line, "compute-2:") || strings.Contains(line, "compute-3:")
	}, "")
	s.share("inventory.yml", s.inventory()+"compute:\n  children: {hacluster: }")
	s.prepareKolla(*engine, s.novaHosts)
	s.share("globals.yml", "setting: first")
	s.run(deployer, "cp globals.yml /etc/kolla/; "+plainKollaRun)
}

func installWithMetrics(s *site) {
	out := s.playbook(`install --extra-vars '{nova_evac_parameters: {metrics: "127.0.0.1:` + metricsPort + `"}}'`)
	s.Log(summaryOf(out), s.run("ctl1", printLevels))
	s.expectNothingToSetUp()
}

const printLevels = "cibadmin --query --scope fencing-topology"

func (s *site) dc() string {
	s.Helper()
	return strings.TrimSpace(s.run("ctl1", `crm_mon -1 | grep -oP 'Current DC: \Kctl\d'`))
}

// otherThan returns the first controller that is not one of these.
func otherThan(nodes ...string) string {
	return controllers[slices.IndexFunc(controllers, func(node string) bool { return !slices.Contains(nodes, node) })]
}

// cutOff leaves compute hosts only the BMCs. novasim has the heartbeats, so it has to be told.
func (s *site) cutOff(hosts ...string) {
	s.Helper()
	s.must(s.CutOff(s.Context(), hosts...))
	for _, host := range hosts {
		s.must(s.cloud.ChangeHost(s.Context(), host, novasim.HostChange{Compute: "kill"}))
	}
}

func (s *site) reconnect(hosts ...string) {
	s.Helper()
	s.must(s.Reconnect(s.Context(), hosts...))
	for _, host := range hosts {
		s.must(s.cloud.ChangeHost(s.Context(), host, novasim.HostChange{Compute: "start"}))
	}
}

// survive requires that an outage moves no instance, and that all hosts are protected again soon after its end.
func (s *site) survive(outage func()) {
	s.Helper()
	boots := s.bootTimes()
	s.expectNoEvacuation(func() {
		outage()
		back := time.Now()
		s.awaitIdle(s.novaHosts...)
		for _, node := range controllers {
			s.awaitScript("all hosts to be protected", node, "nova-evac status --wait-protected 10s")
		}
		s.Logf("all hosts are protected %v after the network's return", time.Since(back).Round(time.Second))
	})
	s.must(s.allRun())
	s.expectRebooted(boots)
}

// expectVerdict checks how the last fencing of a node has ended, and whether it took the whole wait.
func (s *site) expectVerdict(node string, want sparing.Outcome, hasTimedOut bool) {
	s.Helper()
	value := s.run(otherThan(node), "attrd_updater --query --all --name "+string(sparing.VerdictAttribute)+
		` | grep -oP '`+node+`" value="\K[^"]*'`)
	verdict := sparing.ParseVerdicts(map[string]string{node: value})[node]
	waited := verdict.At.Sub(verdict.Since)
	s.Logf("the verdict on %s is %q, after %v", node, verdict.Outcome, waited)
	if verdict.Outcome != want || (waited >= sparing.DefaultTimeout) != hasTimedOut {
		s.Errorf("want %q; after the whole wait: %v", want, hasTimedOut)
	}
}

func (s *site) loseLink(host string) {
	w := s.watchFrom(otherThan(host))
	s.survive(func() {
		s.cutOff(host)
		w.observeFor(linkOutage)
		s.reconnect(host)
	})
	w.expectNoPage()
	if strings.Contains(w.timeline, "YOU HAVE TO ACT") {
		s.Error("status has called for an operator")
	}
	s.expectVerdict(host, sparing.SparedBack, false)
}

// loseLinkAndBMC has the BMC return after the wait, and a little before its machine.
func loseLinkAndBMC(s *site) {
	const host = "ctl3"
	w := s.watch()
	defer w.stop()
	s.survive(func() {
		s.must(s.BreakIPMI(s.Context(), host, lab.Silent, time.Hour))
		s.cutOff(host)
		s.awaitRecord(host, "to need a confirmation", func(h status.Host) bool { return h.Cause == status.FencingFailed })
		s.expectVerdict(host, sparing.SparedNoDevice, true)
		s.must(s.BreakIPMI(s.Context(), host, lab.Silent, 0))
		w.observeFor(15 * time.Second)
		s.reconnect(host)
	})
}

// rebootSwitch has two members regain the quorum while the port of the third is still down.
func rebootSwitch(s *site) {
	const late = "ctl3"
	w := s.watch()
	s.survive(func() {
		s.cutOff(controllers...)
		w.observeFor(2 * time.Minute)
		s.reconnect("ctl1", "ctl2")
		w.observeFor(15 * time.Second)
		s.reconnect(late)
	})
	w.stop() // the lost quorum may page
	for report := range strings.SplitSeq(w.timeline, "\n--- ") {
		// The supervisors have just started, and cannot rule a reboot out before a member's first heartbeat: see
		// first-heartbeats in docs/reference/known-problems.md.
		awaitsHeartbeats := strings.Count(report, " unfenced ") == strings.Count(report, "after a possible reboot") &&
			strings.Contains(report, "after a possible reboot")
		if strings.Contains(report, "YOU HAVE TO ACT for ctl") && !awaitsHeartbeats {
			s.Errorf("status has called for an operator for a member that was spared, at %s", report)
		}
	}
}

// recoverByFencing is recoverFrom for a failure that leaves the power on.
func (s *site) recoverByFencing(host string, fail func()) {
	s.Helper()
	defer s.watch().stop()
	s.recoverFrom(host, fail)
	if cuts := s.powerCuts()[host] - s.cutsBefore[host]; cuts != 1 {
		s.Errorf("%s was powered off %d times, not once", host, cuts)
	}
}

func panicOfMember(s *site) {
	const host = "ctl2"
	s.recoverByFencing(host, func() {
		s.runLocally("test/lab/systemd/panic.sh " + host)
		s.awaitRecord(host, "to be fenced", isFenced)
		s.expectVerdict(host, sparing.Cut, true)
	})
}

func failStop(s *site) {
	const host = "ctl3"
	s.runOnAll(controllers, `install -D /dev/stdin /usr/lib/ocf/resource.d/site/stubborn <<-'END'
		#!/bin/sh
		[ "$1" != stop ] && exec /usr/lib/ocf/resource.d/pacemaker/Dummy "$@"
		END`)
	s.run("ctl1", `crm configure <<-END
		primitive stubborn ocf:site:stubborn
		location stubborn-here stubborn resource-discovery=exclusive inf: `+host+`
		commit
		END`)
	s.recoverByFencing(host, func() {
		s.run("ctl1", "crm_resource --resource stubborn --meta --set-parameter target-role --parameter-value Stopped")
		s.awaitRecord(host, "to be fenced", isFenced)
		s.expectVerdict(host, sparing.Cut, false)
	})
	s.run("ctl1", "crm configure delete stubborn")
}

// fenceDuringWait asks on the controller that does not run the agent. Pacemaker merges that request into the running
// fencing, and does not tell the other controllers.
func fenceDuringWait(s *site) {
	const host = "ctl2"
	s.recoverByFencing(host, func() {
		s.cutOff(host)
		s.awaitRecord(host, "to be waited for", func(h status.Host) bool { return h.Phase == status.Asked })
		var waiting string
		s.await("the agent to run", func() error {
			for _, waiting = range []string{"ctl1", "ctl3"} {
				if _, err := s.try(waiting, "pgrep fence_nova_rej"); err == nil {
					return nil
				}
			}
			return errors.New("no controller runs it")
		})
		asked := time.Now()
		said := s.run(otherThan(host, waiting), withInput("y", "nova-evac host --fence --detach "+host))
		s.Logf("after %v: %s", time.Since(asked).Round(time.Second), said)
		s.expectOff(host)
		s.expectVerdict(host, sparing.Cut, false)
	})
}

// loseFirstLink has a member's packets on the first link go to a hardware address that nobody has.
func loseFirstLink(s *site) {
	const membership = "corosync-quorumtool | grep 'Ring ID'"
	forPeers := func(command string) {
		s.run("ctl3", s.adapt("for peer in 192.0.2.11 192.0.2.12; do "+command+"; done"))
	}
	w := s.watch()
	defer w.expectNoPage()
	before := s.run("ctl1", membership)
	s.survive(func() {
		forPeers("ip neighbour replace $peer dev eth0 lladdr 02:00:00:00:00:01")
		s.awaitScript("corosync to notice", "ctl1", "corosync-cfgtool -s | grep disconnected")
		w.observeFor(15 * time.Second) // twice the time in which corosync drops a member
		forPeers("ip neighbour delete $peer dev eth0")
	})
	if after := s.run("ctl1", membership); after != before {
		s.Errorf("corosync had %sand has %s", before, after)
	}
}

func switchSparing(s *site) {
	before := s.run("ctl1", printLevels)
	s.playbook("install --extra-vars nova_evac_spare_silent_hosts=no")
	s.expectNoChange("install")
	s.run("ctl1", "! "+printLevels+" | grep rejoin")
	out := s.playbook(`install --extra-vars nova_evac_spare_silent_hosts=yes \
		--extra-vars 'nova_evac_second_address=other-{{inventory_hostname}}'`)
	if !strings.Contains(out, "nova_evac_second_address of ctl2 has no effect") {
		s.Errorf("it does not warn of a link that the cluster lacks:\n%s", out)
	}
	if after := s.run("ctl1", printLevels); after != before {
		s.Errorf("the levels were\n%s\nand are now\n%s", before, after)
	}
}

// turnOnWithOlderImage begins with the containers and the levels of a site that 0.5.0 has installed.
func turnOnWithOlderImage(s *site) {
	s.applySetup("--spare-silent-hosts=false")
	s.runOnAll(controllers, *engine+" exec hacluster_pacemaker rm /usr/sbin/fence_nova_rejoin")
	before := s.containerOf("ctl1", "hacluster_pacemaker")
	s.playbook("install --extra-vars nova_evac_spare_silent_hosts=true")
	if s.containerOf("ctl1", "hacluster_pacemaker") != before {
		s.Error("the playbook has restarted Pacemaker")
	}
	s.runOnAll(controllers, "stonith_admin --query fence-rejoin")
}

// loseAgent leaves what Kolla's role would, if it replaced the containers of such a site.
func loseAgent(s *site) {
	s.runOnAll(controllers, *engine+" exec hacluster_pacemaker rm /usr/sbin/fence_nova_rejoin")
	s.run("ctl1", "crm_resource --refresh --resource fence-rejoin")
	s.awaitUnfenceable(controllers...)
	s.playbook("install")
	s.awaitUnfenceable()
}

func uninstallAndFence(s *site) {
	const host = "ctl3"
	s.playbook("uninstall")
	s.expectNothingInstalled()
	s.must(s.Kill(s.Context(), host, "unplug"))
	s.await("the cluster to fence "+host, func() error {
		if s.powerCuts()[host] == s.cutsBefore[host] {
			return errors.New("it has kept its power")
		}
		return nil
	})
}
