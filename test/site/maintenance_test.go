package site

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The days in this file happen to healthy machines. No step may cost a machine its power unless it says so, and none an
// instance its disk.

// withPackage parks itself, and withoutPackage is parked by a supervisor: see buildSite.
const withPackage, withoutPackage = "compute-1", "compute-2"

// TestMaintenance has the days of single hosts for one with the compute package and one without, and the days of
// several hosts.
func TestMaintenance(t *testing.T) {
	both := []string{withPackage, withoutPackage}
	runSteps(t, slices.Concat(
		[]step{
			{"a site", buildLargeSite, nil},
			{"check has no hint about patching", func(s *site) { s.expectPatchingHint(false) }, nil},
		},
		daysOfHosts(both...),
		[]step{
			{"a rolling reboot", rebootWhileGuestsStart, nil},
			{"a UPS shuts the hosts down", shutDownByUPS, nil},
			{"a host dies with its controller", dieWithController, controllers},
			{"a member is recabled while a host is off", recableMember, nil},
		},
		lostControllerSteps))
}

// TestMaintenanceOnDebian12 has the days of single hosts on Pacemaker 2.1.5, which needs the compute package.
func TestMaintenanceOnDebian12(t *testing.T) {
	runStepsOn(t, "bookworm", slices.Concat(
		[]step{
			{"a site", buildLargeSite, nil},
			{"a host without the package is patched", patchWithoutPackage, nil},
			{"it is patched without maintenance", patchWithoutMaintenance, nil},
		},
		daysOfHosts(withPackage),
		lostControllerSteps))
}

func daysOfHosts(hosts ...string) []step {
	day := func(run func(*site, []string)) func(*site) {
		return func(s *site) {
			defer s.watch().stop()
			run(s, hosts)
			s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
			s.awaitService(hosts...)
			s.expectNoBlankDisk()
			s.expectNothingLeftOfParking()
		}
	}
	return []step{
		{"pacemaker_remote restarts, and the package is reinstalled", day(restartRemotes), nil},
		{"the cluster starts while hosts are parked", day(startClusterWhileParked), nil},
		{"the cluster starts without keep-parked", day(startClusterWithoutRemedy), nil},
		{"maintenance", day(pullPlugs), nil},
		{"drained, disabled, disarmed and in standby", day(rebootDrained), nil},
		{"a suspended instance, and two reboots", day(rebootTwice), nil},
		{"repair of an evacuated host", day(repairEvacuated), nil},
		{"a firmware update", day(updateFirmware), nil},
	}
}

// buildLargeSite is buildSite with a fourth remote node, so that two hosts may be down without a mass failure. Each host
// has a local disk.
func buildLargeSite(s *site) {
	buildSite(s)
	s.run(newHost, noHang+"apt install nova-compute pacemaker-remote "+gatePackages)
	s.follow(forNode(newHost, s.manual.addFenceDevice))
	s.run(newHost, s.manual.installRemote)
	s.follow(forNode(newHost, s.manual.addRemoteNode))
	s.awaitHost(newHost, "to be in service", inService)
	s.follow(s.manual.protectHost)
	s.addInstances(novasim.Batch{Host: newHost, Count: 4})
	s.awaitService(newHost)
	s.addLocalDisks(machinesWithGuests...)
}

// untilFenced is longer than Pacemaker tries to connect to a remote node before it fences it.
const untilFenced = 80 * time.Second

// disturb starts transitions for a while. Pacemaker's own recheck, after 15 minutes, is just another one.
func (s *site) disturb(d time.Duration) {
	s.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(2 * sampleInterval) {
		s.run("ctl1", "attrd_updater --name unrelated --update $RANDOM")
	}
}

// givesUpDisk is a flavor whose instances are evacuated with a blank disk, so that a needless evacuation shows.
var givesUpDisk = map[string]string{"nova-evac:local_disks": "evacuate"}

// addLocalDisks gives each host an instance that an evacuation would leave with a blank disk.
func (s *site) addLocalDisks(hosts ...string) {
	s.Helper()
	for _, host := range hosts {
		s.must(s.cloud.ChangeHost(s.Context(), host, novasim.HostChange{Storage: host}))
		s.addInstances(novasim.Batch{Host: host, FromImage: true, ExtraSpecs: givesUpDisk})
	}
}

func (s *site) instances() []novasim.InstanceState {
	s.Helper()
	state, err := s.cloud.State(s.Context())
	s.must(err)
	return state.Instances
}

func (s *site) expectNoBlankDisk() {
	s.Helper()
	for _, i := range s.instances() {
		if i.Blank {
			s.Errorf("%s has lost its disk; it ran on %v", i.Name, i.RanOn)
		}
	}
}

func (s *site) expectNothingLeftOfParking() {
	s.Helper()
	s.awaitScript("the CIB to be as before", "ctl1",
		`! cibadmin --query --scope configuration | grep -E 'id="nova-evac-(parked|shield|away)-'`)
}

func (s *site) shutDownAll(hosts []string, command string) {
	s.Helper()
	s.runOnAll(hosts, runDetached+"systemctl "+command)
	s.concurrently(hosts, func(host string) error { // one may have booted again before another is down
		return lab.Wait(s.Context(), 4*time.Minute, host+" to shut down", func(ctx context.Context) error {
			return s.isDown(ctx, host)
		})
	})
}

func (s *site) moveConnection(host, controller string) {
	s.Helper()
	resource := "crm_resource --resource " + host
	s.run("ctl1", resource+" --locate | grep -w "+controller+" || "+resource+" --move --node "+controller)
	s.run("ctl1", "crm_resource --wait --timeout 5min")
	s.run("ctl1", resource+" --clear")
}

func (s *site) awaitParked(host string) {
	s.Helper()
	s.awaitScript(host+" to be parked", "ctl1", "cibadmin --query --scope constraints | grep nova-evac-parked-"+host)
}

func (s *site) awaitBoot(hosts ...string) {
	s.Helper()
	for _, host := range hosts {
		s.awaitWithin(8*time.Minute, host+" to boot", func() error {
			_, err := s.try(host, "systemctl is-active dbus")
			return err
		})
	}
}

func restartRemotes(s *site, hosts []string) {
	const parkings = "journalctl --unit pacemaker_remote | grep --count ': parked$' || :"
	s.run(withPackage, noHang+"apt install --reinstall "+gatePackages)
	if n := s.run(withPackage, parkings); n != "0\n" {
		s.Errorf("the package's upgrade has parked the host: %s", n)
	}
	for range 2 {
		s.runOnAll(hosts, "systemctl restart pacemaker_remote")
		for _, host := range hosts {
			s.awaitConnection(host)
		}
		s.awaitService(hosts...)
	}
	if n := s.run(withPackage, parkings); n != "2\n" {
		s.Errorf("two restarts have parked the host %s times:\n%s", n, s.run(withPackage, "journalctl -u pacemaker_remote"))
	}
}

// restartCluster stops Pacemaker on all controllers while hosts are parked, and starts it again.
func (s *site) restartCluster(parked []string) {
	s.Helper()
	for _, host := range parked {
		s.awaitParked(host)
	}
	s.runOnAll(controllers, "systemctl stop pacemaker")
	s.runOnAll(controllers, "systemctl start pacemaker")
	s.must(s.WaitOnline(s.Context(), controllers...))
}

func startClusterWhileParked(s *site, hosts []string) {
	s.addLocalDisks(hosts...)
	s.setBootDelay(2*time.Minute, hosts...)
	s.shutDownAll(hosts, "reboot")
	s.restartCluster(hosts)
	s.awaitBoot(hosts...)
}

// startClusterWithoutRemedy is what a Pacemaker would do that ignores the entries of keep-parked. The hosts are then
// late, and sparing keeps their power on.
func startClusterWithoutRemedy(s *site, hosts []string) {
	const unit = " nova-evac-keep-parked.service"
	s.runOnAll(controllers, "systemctl mask"+unit)
	s.setBootDelay(2*time.Minute, hosts...)
	s.expectNoEvacuation(func() {
		s.shutDownAll(hosts, "reboot")
		s.restartCluster(hosts)
		s.setBootDelay(15*time.Second, hosts...)
		s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
	})
	s.runOnAll(controllers, "systemctl unmask"+unit)
	for _, host := range hosts { // Pacemaker has asked for the fencing: its history begins with the cluster's start
		s.run("ctl1", "stonith_admin --history "+host+` --output-as xml | grep 'status="success"'`)
	}
}

// forHosts rewrites a command that the manual prints for compute-1.
func forHosts(hosts []string, command string) string {
	return strings.ReplaceAll(command, "compute-1", strings.Join(hosts, " "))
}

// pullPlugs takes the command at its word: the machines lose their power as soon as it returns.
func pullPlugs(s *site, hosts []string) {
	s.expectNoEvacuation(func() {
		s.follow(forHosts(hosts, s.manual.beforePatching))
		s.switchPower("off", hosts...)
		s.disturb(untilFenced)
		s.expectOff(hosts...)
		s.switchPower("on", hosts...)
		s.awaitBoot(hosts...)
		s.follow(forHosts(hosts, s.manual.afterPatching))
		s.awaitInstances()
	})
}

func (s *site) expectOff(hosts ...string) {
	s.Helper()
	for _, host := range hosts {
		if h := s.host(host); h.Power != "off" {
			s.Fatalf("%s has been powered on: %+v", host, h)
		}
	}
}

// rebootDrained takes every precaution of earlier manuals, except that it does not stop the connections.
func rebootDrained(s *site, hosts []string) {
	names := strings.Join(hosts, " ")
	s.setBootDelay(untilFenced+20*time.Second, hosts...)
	for _, host := range hosts {
		s.migrateAll(host, "compute-3")
		s.must(s.cloud.SetService(s.Context(), host, nova.Disabled("firmware")))
		s.run("ctl1", "crm_standby --node "+host+" --update on")
	}
	s.run("ctl1", "nova-evac disarm "+names+" --until 1h --reason firmware")
	s.shutDownAll(hosts, "reboot")
	s.disturb(untilFenced)
	for _, host := range hosts {
		s.awaitConnection(host)
		s.run("ctl1", "crm_standby --node "+host+" --delete")
		s.must(s.cloud.SetService(s.Context(), host, nova.Enabled()))
	}
	s.run("ctl1", "nova-evac arm "+names)
}

func rebootTwice(s *site, hosts []string) {
	var suspended []string
	for _, host := range hosts {
		s.addInstances(novasim.Batch{Host: host, Count: 2})
		ids, err := s.cloud.AddInstances(s.Context(), novasim.Batch{Host: host, VMState: "suspended"})
		s.must(err)
		suspended = append(suspended, ids...)
	}
	for range 2 {
		s.shutDownAll(hosts, "reboot")
		s.awaitWithin(5*time.Minute, "the other instances to run", func() error {
			for _, i := range s.instances() {
				if len(i.GuestsOn) == 0 && !slices.Contains(suspended, i.ID) {
					return fmt.Errorf("%+v", i)
				}
			}
			return nil
		})
	}
	for _, id := range suspended {
		s.must(s.cloud.Resume(s.Context(), id))
	}
}

// repairEvacuated has the BMCs fail after the fencing, so that the hosts are still off when their repair begins. The
// first is held while Pacemaker is trying to power it on, which nothing can cancel. Once the maintenance has begun, its
// hold alone has to keep it off.
func repairEvacuated(s *site, hosts []string) {
	for _, host := range hosts {
		s.switchPower("off", host)
		s.awaitRecord(host, "to be fenced", func(h status.Host) bool { return h.Gen > 0 })
		s.must(s.BreakIPMI(s.Context(), host, lab.Silent, time.Hour))
		s.awaitRecord(host, "to be evacuated", func(h status.Host) bool { return h.Phase == record.Evacuated })
	}
	held, others := hosts[0], hosts[1:]
	s.awaitScript("Pacemaker to try the power-on", "ctl1",
		"stonith_admin --history "+held+` --verbose --output-as xml | grep 'action="on"' | grep -q 'status="pending"'`)
	s.follow("nova-evac hold " + held)
	s.follow(forHosts(hosts, s.manual.beforePatching))
	for _, host := range hosts {
		s.must(s.BreakIPMI(s.Context(), host, lab.Silent, 0))
	}
	s.follow(forNode(held, s.manual.afterPatching))
	s.disturb(untilFenced) // a power-on is retried every 30 seconds
	s.expectOff(hosts...)
	s.follow("nova-evac resume " + held)
	if len(others) > 0 {
		s.follow(forHosts(others, s.manual.afterPatching))
	}
}

// updateFirmware outlasts a normal boot. The operator runs whatever status offers first.
func updateFirmware(s *site, hosts []string) {
	const normalBoot = 5 * time.Minute
	s.addLocalDisks(hosts...)
	s.setBootDelay(normalBoot+untilFenced+30*time.Second, hosts...)
	s.shutDownAll(hosts, "reboot")
	left := time.Now()
	for _, host := range slices.Backward(hosts) { // one without the package pages first
		s.followPage(host, "nova-evac disarm")
		if paged := time.Since(left); host == withPackage && paged < normalBoot-time.Minute {
			s.Errorf("an announced reboot pages after %v", paged)
		}
	}
	s.awaitBoot(hosts...)
	for _, host := range hosts {
		s.awaitConnection(host)
		s.follow("nova-evac arm " + host)
	}
}

// followPage waits until status pages for a host, and runs the first command that it offers. That has to begin as given.
func (s *site) followPage(host, want string) {
	s.Helper()
	var command string
	s.awaitWithin(6*time.Minute, "status to page for "+host, func() error {
		records, err := s.records()
		if command = adviceOf(records[host]); err == nil && command == "" {
			err = fmt.Errorf("status lists %+v", records)
		}
		return err
	})
	if !strings.HasPrefix(command, want) {
		s.Errorf("status first offers: %s", command)
	}
	s.follow(command)
}

// rebootWhileGuestsStart is a playbook that goes on to the next host as soon as the last one runs a guest again.
func rebootWhileGuestsStart(s *site) {
	defer s.watch().stop()
	s.addLocalDisks(computes...)
	s.addInstances(novasim.Batch{Host: withPackage, Count: 8})
	s.setBootDelay(untilFenced, computes[1:]...)
	s.expectNoEvacuation(func() {
		for _, host := range computes {
			s.shutDown(host, "reboot")
			s.awaitBoot(host)
			s.awaitHost(host, "to run a guest", func(h novasim.HostState) bool { return len(h.Guests) > 0 })
		}
		s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
	})
	s.awaitService(computes...)
}

// shutDownByUPS shuts hosts down within seconds of each other, and the controllers later. Then all power returns.
func shutDownByUPS(s *site) {
	defer s.watch().stop()
	hosts := remoteNodes
	s.addLocalDisks(hosts...)
	s.expectNoEvacuation(func() {
		for _, host := range hosts {
			s.run(host, runDetached+"systemctl poweroff")
			time.Sleep(2 * time.Second)
		}
		s.disturb(untilFenced + 20*time.Second)
		s.expectOff(hosts...)
		s.shutDownAll(controllers, "poweroff")
		s.switchPower("off", slices.Concat(controllers, hosts)...)
		s.switchPower("on", slices.Concat(controllers, hosts)...)
		s.awaitWithin(10*time.Minute, "all instances to run", s.allRun)
	})
	s.awaitService(machinesWithGuests...)
	s.expectNoBlankDisk()
	s.expectNothingLeftOfParking()
}

// dieWithController has a host die that looks like one that has left: Pacemaker reconnects, and no monitor has failed.
// It was parked and shielded before.
func dieWithController(s *site) {
	const host = withoutPackage
	s.moveConnection(host, "ctl2")
	defer s.watch().stop()
	s.migrateAll(host, "compute-3")
	s.addInstances(novasim.Batch{Host: host, Count: 2})
	s.switchPower("off", "ctl2", host)
	s.awaitWithin(3*time.Minute, host+" to be fenced", func() error {
		records, err := s.records()
		if err == nil && records[host].Gen == 0 {
			err = fmt.Errorf("status lists %+v", records)
		}
		return err
	})
	s.switchPower("on", "ctl2")
	s.awaitInstances()
	s.awaitService(host)
}

// recableMember has two hosts give no sign of life for more than ten minutes. Only the one that is off is evacuated.
func recableMember(s *site) {
	const off = withPackage
	defer s.watch().stop()
	s.addLocalDisks(off)
	s.addInstances(novasim.Batch{Host: off, Count: 2})
	guests := s.host(hyperconverged).Guests
	s.run(hyperconverged, "crm cluster stop; systemctl stop nova-compute")
	s.must(s.Kill(s.Context(), hyperconverged, "unplug"))
	s.shutDown(off, "poweroff")
	s.awaitWithin(12*time.Minute, "both hosts to be decided on", func() error {
		records, err := s.records()
		// The decision to leave it off follows a few seconds after the evacuation, and changes the page.
		if err == nil && (records[off].Phase != record.Evacuated || records[off].Reason != record.ReasonPowerOn ||
			!strings.Contains(records[hyperconverged].WaitingFor, "its power is on")) {
			err = fmt.Errorf("status lists %+v", records)
		}
		return err
	})
	if now := s.host(hyperconverged).Guests; len(guests) == 0 || len(now) < len(guests) {
		s.Errorf("the member ran %d guests, and now runs %d", len(guests), len(now))
	}
	s.expectOff(off)
	s.must(s.Kill(s.Context(), hyperconverged, "replug"))
	s.run(hyperconverged, "crm cluster start; systemctl start nova-compute")
	s.followPage(off, "nova-evac admit")
	s.awaitInstances()
	s.awaitService(off, hyperconverged)
	s.expectNoBlankDisk()
	s.expectNothingLeftOfParking()
}
