package site

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// hyperconverged is the controller that also runs nova-compute in TestHostsGoAway.
const hyperconverged = "ctl3"

var allHosts = append(slices.Clone(computes), hyperconverged)

// TestHostsGoAway takes hosts away in the ways that fail no monitor. In the end all instances run, and nobody has run a
// command of nova-evac for that. Each step leaves all hosts in service.
func TestHostsGoAway(t *testing.T) {
	runSteps(t, []step{
		{"a site", buildSite, nil},
		{"restart of pacemaker_remote", restartRemote, nil},
		{"reboot", reboot, nil},
		{"rolling reboot", rollingReboot, nil},
		{"poweroff of a member and a remote node", powerOff, nil},
		{"blackout", blackout, nil},
		{"blackout with slow hosts", blackoutWithSlowHosts, nil},
		{"blackout with one slow host", blackoutWithOneSlowHost, nil},
		{"planned shutdown of the site", plannedShutdown, nil},
		{"a host is being added", addHostSlowly, nil},
	})
}

// buildSite follows the manual, and adds metrics. Only compute-1 has the gate, and no monitor is asked.
func buildSite(s *site) {
	startCloud(s)
	s.run(hyperconverged, "apt install nova-compute")
	s.must(s.cloud.ChangeHost(s.Context(), hyperconverged, novasim.HostChange{Address: s.Network() + ".13"}))
	s.addInstances(novasim.Batch{Host: hyperconverged, Count: 4})
	buildCluster(s)
	install(s)
	s.follow(strings.Replace(s.manual.quickStart, "--apply", "--apply --set instance_monitor=no", 1))
	s.run("compute-1", noHang+"apt install "+gatePackages)
	s.run("ctl1", "crm_resource --resource nova-evacuate --set-parameter metrics --parameter-value 127.0.0.1:"+metricsPort)
	s.awaitService(allHosts...)
}

func restartRemote(s *site) {
	const host = "compute-2"
	defer s.watch().expectNoPage()
	s.run(host, "systemctl restart pacemaker_remote")
	s.awaitConnection(host)
	s.awaitService(host)
	s.awaitInstances()
}

// reboot keeps the host away for longer than Pacemaker tries to connect. It has no compute package.
func reboot(s *site) {
	const host = "compute-2"
	defer s.watch().stop()
	s.setBootDelay(100*time.Second, host)
	s.expectNoEvacuation(func() {
		s.shutDown(host, "reboot")
		s.awaitConnection(host)
		s.awaitInstances()
		s.awaitService(host)
	})
}

// rollingReboot follows the manual's procedure for a planned reboot. The first host is away for long enough to be named.
func rollingReboot(s *site) {
	defer s.watch().expectNoPage()
	s.setBootDelay(namedWithin+30*time.Second, computes[0])
	s.expectNoEvacuation(func() {
		for n, host := range computes {
			s.migrateAll(host, computes[(n+1)%len(computes)])
			s.follow(forNode(host, s.manual.beforePatching))
			s.run(host, s.manual.patch)
			s.shutDown(host, "reboot")
			s.awaitScript("pacemaker_remote to run", host, "systemctl is-active pacemaker_remote")
			s.follow(forNode(host, s.manual.afterPatching))
			s.awaitService(host)
		}
		s.awaitInstances()
	})
}

// powerOff shuts two hosts down, which Pacemaker has no reason to fence. Their ten minutes overlap.
func powerOff(s *site) {
	hosts := []string{hyperconverged, "compute-2"}
	defer s.watch().stop()
	for _, host := range hosts {
		s.addInstances(novasim.Batch{Host: host, Count: 4})
		s.shutDown(host, "poweroff")
	}
	left := time.Now()
	for _, host := range hosts {
		s.awaitListed(host)
	}
	s.awaitWithin(10*time.Minute, "a host to be fenced", func() error {
		records, err := s.records()
		if err == nil && !slices.ContainsFunc(hosts, func(host string) bool { return records[host].Gen > 0 }) {
			err = fmt.Errorf("%v have been gone for %v", hosts, time.Since(left).Round(time.Minute))
		}
		return err
	})
	if gone := time.Since(left); gone < 9*time.Minute {
		s.Errorf("a host is fenced after only %v", gone)
	}
	s.awaitInstances()
	s.expectLeftOff(hosts...)
}

func blackout(s *site) {
	defer s.watch().stop()
	s.surviveBlackout(allHosts)
}

// blackoutWithSlowHosts has all remote nodes boot later than the controllers. The last one outlasts the long wait.
func blackoutWithSlowHosts(s *site) {
	defer s.watch().stop()
	s.addLocalDisks("compute-3")
	s.setBootDelay(2*time.Minute, "compute-1", "compute-2")
	s.setBootDelay(15*time.Minute, "compute-3")
	s.surviveBlackout(allHosts)
}

// blackoutWithOneSlowHost is no mass failure, and still must cost no disk.
func blackoutWithOneSlowHost(s *site) {
	const host = "compute-2"
	defer s.watch().stop()
	s.addLocalDisks(host)
	s.setBootDelay(2*time.Minute, host)
	s.surviveBlackout(allHosts)
}

// plannedShutdown follows the manual's procedure for shutting the whole site down, and for starting it.
func plannedShutdown(s *site) {
	defer s.watch().stop()
	forAll := strings.NewReplacer("compute-1 compute-2", strings.Join(computes, " ")).Replace
	s.expectNoEvacuation(func() {
		s.follow(forAll(s.manual.stopSite))
		for _, host := range computes {
			s.shutDown(host, "poweroff")
		}
		s.run("ctl1", "crm cluster stop --all")
		s.runOnAll(controllers, runDetached+"systemctl poweroff")
		for _, node := range controllers {
			s.awaitPowerOff(node)
		}
		s.switchPower("off", slices.Concat(controllers, computes)...)

		s.switchPower("on", controllers...)
		s.awaitIdle()
		s.switchPower("on", computes...)
		s.awaitBoot(computes...)
		s.follow(forAll(s.manual.startSite))
		s.awaitInstances()
		s.awaitService(allHosts...)
	})
}

// surviveBlackout requires that all instances run on their own hosts again. It returns how long that takes from the
// power's return.
func (s *site) surviveBlackout(hosts []string) (took time.Duration) {
	s.expectNoEvacuation(func() {
		took = s.cyclePower(hosts)
		s.awaitService(hosts...)
	})
	return took
}

func (s *site) cyclePower(hosts []string) time.Duration {
	for _, host := range hosts {
		s.addInstances(novasim.Batch{Host: host, Count: 2})
	}
	s.switchPower("off", controllers...) // first, so that none survives to fence a host
	s.switchPower("off", computes...)
	s.switchPower("on", slices.Concat(controllers, computes)...)
	began, waiting := time.Now(), slices.Clone(hosts)
	s.awaitWithin(20*time.Minute, "all instances to run", func() error {
		state, err := s.cloud.State(s.Context())
		if err != nil {
			return err
		}
		for _, h := range state.Hosts {
			if n := slices.Index(waiting, h.Name); n >= 0 && len(h.Guests) > 0 {
				s.Logf("guests run on %s after %v", h.Name, time.Since(began).Round(time.Second))
				waiting = slices.Delete(waiting, n, n+1)
			}
		}
		return s.allRun()
	})
	return time.Since(began)
}

// addHostSlowly leaves a new host unfinished for long enough to be named: once outside the cluster, and once inside.
func addHostSlowly(s *site) {
	w := s.watch()
	defer w.expectNoPage()
	s.run(newHost, "apt install nova-compute")
	s.awaitHost(newHost, "to be in service", inService)
	s.addInstances(novasim.Batch{Host: newHost, Count: 2})
	w.observeFor(namedWithin + 30*time.Second)

	s.follow(forNode(newHost, s.manual.addFenceDevice))
	s.run(newHost, s.manual.installRemote)
	s.follow(forNode(newHost, s.manual.addRemoteNode))
	s.awaitListed(newHost)
	w.observeFor(namedWithin + 30*time.Second)

	s.follow(s.manual.protectHost)
	s.awaitService(newHost)
	s.awaitInstances()
}

// namedWithin is how soon status has to list a host that is not fine.
const namedWithin = 2 * time.Minute

// setBootDelay sets how long machines are unreachable before they boot, until the end of the step.
func (s *site) setBootDelay(d time.Duration, nodes ...string) {
	s.Helper()
	for _, node := range nodes {
		restore, err := s.SlowFirmware(node, d)
		s.must(err)
		s.Cleanup(func() { _ = restore() }) // a step may set it twice
	}
}

func (s *site) switchPower(action string, nodes ...string) {
	s.Helper()
	s.concurrently(nodes, func(node string) error { return s.Power(s.Context(), action, node) })
}

// runDetached runs a command that ends the machine, after the script has returned.
const runDetached = "systemd-run --on-active=1 --timer-property=AccuracySec=1 "

// shutDown runs reboot or poweroff on a compute host, and waits until its guests have ended.
func (s *site) shutDown(host, command string) {
	s.Helper()
	s.run(host, runDetached+"systemctl "+command)
	s.awaitPowerOff(host)
}

// awaitPowerOff waits until a machine has shut down, whether or not it boots again.
func (s *site) awaitPowerOff(node string) {
	s.Helper()
	s.await(node+" to shut down", func() error { return s.isDown(s.Context(), node) })
}

func (s *site) isDown(ctx context.Context, node string) error {
	// systemd stops all processes before it kills them. nsenter then stops too, and holds the shutdown up until it is
	// killed.
	limited, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if _, err := s.Exec(limited, node, "true"); err == nil || limited.Err() != nil {
		return errors.New("it runs")
	}
	state, err := s.cloud.State(ctx)
	if slices.ContainsFunc(state.Hosts, func(h novasim.HostState) bool { return h.Name == node && len(h.Guests) > 0 }) {
		return errors.New("its guests run")
	}
	return err
}

// awaitConnection waits until the cluster is connected to a remote node. crm_mon shows the node as online while the
// connection is only starting, but works on the node itself only once it is established.
func (s *site) awaitConnection(host string) {
	s.Helper()
	s.awaitScript("the cluster to connect", host, "timeout 10 crm_mon -1")
}

// awaitListed waits until status lists a host.
func (s *site) awaitListed(host string) {
	s.Helper()
	s.awaitRecord(host, "to be listed", func(status.Host) bool { return true })
}

func (s *site) expectNoEvacuation(during func()) {
	s.Helper()
	before := s.evacuationRequests()
	during()
	if sent := s.evacuationRequests() - before; sent > 0 {
		s.Errorf("%d instances were evacuated", sent)
	}
}

// expectLeftOff checks that nova-evac does not power evacuated hosts on. Then it presses their power buttons.
func (s *site) expectLeftOff(hosts ...string) {
	s.Helper()
	for _, host := range hosts {
		s.awaitRecord(host, "to be evacuated", func(h status.Host) bool { return h.Phase == record.Evacuated })
	}
	// A host that has crashed is powered on within seconds of its evacuation.
	for range 12 {
		for _, host := range hosts {
			if h := s.host(host); h.Power != "off" {
				s.Fatalf("%s was shut down, and has been powered on: %+v", host, h)
			}
		}
		time.Sleep(sampleInterval)
	}
	s.Log(s.run("ctl1", "nova-evac status"))
	s.switchPower("on", hosts...)
	s.awaitService(hosts...)
}

// migrateAll live-migrates the instances of a host, as its operator does before a reboot.
func (s *site) migrateAll(from, to string) {
	s.Helper()
	for _, id := range s.host(from).Guests {
		s.must(s.cloud.LiveMigrate(s.Context(), id, to))
	}
	s.awaitHost(from, "to be empty", func(h novasim.HostState) bool { return len(h.Guests) == 0 })
	s.awaitInstances()
}
