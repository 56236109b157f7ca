package site

import (
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// lostController has the connection of withPackage when it fails.
const lostController = hyperconverged

// lostControllerSteps have a host leave cleanly while the controller that had its connection awaits its fencing. That
// controller stays off, so they come last.
var lostControllerSteps = []step{
	{"a poweroff during a controller's link failure", powerOffDuringLinkFailure, nil},
	{"a restart of pacemaker_remote while a controller's fencing fails", restartRemoteDuringFailedFencing, nil},
}

// awaitNoThrottling waits for the load-threshold of setup to take effect. A throttled cluster starts no connection
// during a fencing, and the DC would miss the end of the throttling of a controller that is cut off.
func (s *site) awaitNoThrottling() {
	for _, node := range controllers {
		s.awaitScript("the throttling to end", node,
			"grep 'New throttle mode' /var/log/pacemaker/pacemaker.log | tail -n 1 | grep 'mode: negligible'")
	}
}

// powerOffDuringLinkFailure begins before the cluster has noticed the failure, so the host has to wait for a connection.
func powerOffDuringLinkFailure(s *site) {
	s.awaitNoThrottling()
	s.addLocalDisks(withPackage)
	s.moveConnection(withPackage, lostController)
	s.expectNoEvacuation(func() {
		s.cutOff(lostController)
		s.run(withPackage, runDetached+"systemctl poweroff")
		time.Sleep(linkOutage)
		s.reconnect(lostController)
		s.awaitWithin(4*time.Minute, "the host to shut down", func() error { return s.isDown(s.Context(), withPackage) })
		s.disturb(untilFenced)
		s.expectOff(withPackage)
		s.switchPower("on", withPackage)
		s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
	})
	s.awaitService(allHosts...)
	s.expectNoBlankDisk()
}

// restartRemoteDuringFailedFencing bans a connection that Pacemaker still has as running on the lost controller. The
// host's guests run, so the ban must not get it fenced.
func restartRemoteDuringFailedFencing(s *site) {
	s.migrateAll(lostController, "compute-3") // it is evacuated, which would cost its local disk
	s.addInstances(batchOn(lostController))
	s.moveConnection(withPackage, lostController)
	s.must(s.BreakIPMI(s.Context(), lostController, lab.Silent, time.Hour))
	s.switchPower("off", lostController)
	s.awaitScript("another controller to connect", withPackage, "timeout 2 cibadmin --query --scope nodes")
	said, err := s.try("ctl1", "timeout 60 nova-evac maintenance --reason repair "+withPackage)
	if err == nil || !strings.Contains(said+err.Error(), "has yet to fence") {
		s.Fatalf("maintenance says %q, %v", said, err)
	}
	s.run(withPackage, "systemctl --no-block restart pacemaker_remote") // 3.0.0 waits for its dead client
	s.awaitParked(withPackage)
	s.awaitWithin(5*time.Minute, "the new connection to stop", func() error {
		_, err := s.try("ctl1", "! crm_resource --locate --resource "+withPackage+" | grep -v "+lostController)
		return err
	})
	// The next transition waits for the fencing that fails, so ask the scheduler for it.
	plan := s.run("ctl1", "crm_simulate --live-check --run")
	if !strings.Contains(plan, "Fence (off) "+lostController) || strings.Contains(plan, "Fence (off) "+withPackage) {
		s.Errorf("Pacemaker should fence only %s:\n%s", lostController, plan)
	}
	s.run("ctl1", "stonith_admin --confirm="+lostController)
	s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
	s.expectNoBlankDisk()
}
