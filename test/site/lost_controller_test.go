package site

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// lostController has the connection of withPackage when it fails.
const lostController = hyperconverged

// TestLostController has a host leave cleanly while the controller that had its connection awaits its fencing.
func TestLostController(t *testing.T) { runSteps(t, lostControllerSteps) }

// TestLostControllerOnDebian12 is the same on Pacemaker 2.1.5.
func TestLostControllerOnDebian12(t *testing.T) { runStepsOn(t, "bookworm", lostControllerSteps) }

var lostControllerSteps = []step{
	{"a site", buildUnthrottledSite, nil},
	{"a poweroff during its link failure", powerOffDuringLinkFailure, nil},
	{"a restart of pacemaker_remote while its fencing fails", restartRemoteDuringFailedFencing, nil},
}

// buildUnthrottledSite waits for the load-threshold of setup to take effect. A throttled cluster starts no connection
// during a fencing, and the DC would miss the end of the throttling of a controller that is cut off.
func buildUnthrottledSite(s *site) {
	buildSite(s)
	s.addLocalDisks(withPackage)
	for _, node := range controllers {
		s.awaitScript("the throttling to end", node,
			"grep 'New throttle mode' /var/log/pacemaker/pacemaker.log | tail -n 1 | grep 'mode: negligible'")
	}
}

// loseController calls fail, and returns when another controller has connected to withPackage.
func (s *site) loseController(fail func()) {
	s.Helper()
	s.moveConnection(withPackage, lostController)
	fail()
	s.awaitScript("the controller to be lost", "ctl1", "crm_mon -1 | grep '"+lostController+".*UNCLEAN'")
	s.awaitScript("another controller to connect", withPackage, "timeout 2 cibadmin --query --scope nodes")
}

func powerOffDuringLinkFailure(s *site) {
	s.expectNoEvacuation(func() {
		var linkReturns <-chan time.Time
		s.loseController(func() {
			s.cutOff(lostController)
			linkReturns = time.After(linkOutage)
		})
		s.run(withPackage, runDetached+"systemctl poweroff")
		<-linkReturns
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
	s.loseController(func() {
		s.must(s.BreakIPMI(s.Context(), lostController, lab.Silent, time.Hour))
		s.switchPower("off", lostController)
	})
	said, err := s.try("ctl1", "timeout 60 nova-evac maintenance --reason repair "+withPackage)
	if err == nil || !strings.Contains(said+err.Error(), "has yet to fence") {
		s.Fatalf("maintenance says %q, %v", said, err)
	}
	s.awaitAdvice("stonith_admin --confirm=" + lostController)
	s.run(withPackage, "systemctl restart pacemaker_remote")
	s.disturb(untilFenced)
	s.run("ctl1", "stonith_admin --confirm="+lostController)
	s.awaitConnection(withPackage)
	s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
	s.expectNoBlankDisk()
}
