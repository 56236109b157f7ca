package upgrade

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/older"
)

// inBothOrders runs a test with the last release first and today's version second, and the other way round.
func inBothOrders(t *testing.T, test func(s *site, first, second string)) {
	inOrder(t, older.Previous, current, test)
	inOrder(t, current, older.Previous, test)
}

func inOrder(t *testing.T, first, second string, test func(s *site, first, second string)) {
	program(t, first)
	program(t, second)
	t.Run(fmt.Sprintf("first %s, then %s", first, second), func(t *testing.T) {
		t.Parallel()
		test(newSite(t), first, second)
	})
}

func TestAnOwnerDiesAndAnotherVersionGoesOn(t *testing.T) {
	t.Parallel()
	inBothOrders(t, func(s *site, owner, standby string) { s.killedHalfWay(owner, standby) })
}

// killedHalfWay has an owner die while some of its requests are in Nova's API, where nobody sees them. The standby
// must not send the same instances.
func (s *site) killedHalfWay(owner, standby string, options ...string) {
	s.Helper()
	s.supervise(owner, "ctl1", options...)
	s.hold()
	s.power("off", owner)
	s.await("requests of the owner are under way", func() bool { return s.heldCount() >= inFlight })
	s.supervise(standby, "ctl2")
	s.supervisors["ctl1"].stop(syscall.SIGKILL)
	s.await("the standby goes on", s.isOwnedBy("ctl2"))
	first := s.listCount()
	s.await("the standby has looked at Nova", func() bool { return s.listCount() >= first+3 })
	s.release()
	s.awaitEvacuationAndReturn()
}

func TestAnOwnerIsStoppedAndAnotherVersionGoesOn(t *testing.T) {
	t.Parallel()
	inBothOrders(t, func(s *site, owner, standby string) {
		s.supervise(owner, "ctl1")
		s.power("off", owner)
		s.await("a third is evacuated", func() bool { return s.cloud.Report().Evacuated >= instances/3 })
		s.supervise(standby, "ctl2")
		s.supervisors["ctl1"].stop(syscall.SIGTERM)
		s.awaitEvacuationAndReturn()
	})
}

func TestARecordOfEachPhaseIsFinishedByAnotherVersion(t *testing.T) {
	t.Parallel()
	t.Run("fenced", func(t *testing.T) {
		inBothOrders(t, func(s *site, first, second string) {
			s.power("off", first)
			s.supervise(second, "ctl1")
			s.awaitEvacuationAndReturn()
		})
	})
	t.Run("held", func(t *testing.T) {
		inBothOrders(t, func(s *site, first, second string) {
			s.power("off", first)
			s.mustRun(first, "hold", deadHost)
			s.supervise(second, "ctl1")
			s.mustRun(second, "resume", deadHost)
			s.awaitEvacuationAndReturn()
		})
	})
	t.Run("returning", func(t *testing.T) {
		inBothOrders(t, func(s *site, first, second string) {
			s.supervise(first, "ctl1")
			s.power("off", first)
			s.await("all is evacuated", s.isIn(record.Evacuated))
			s.supervisors["ctl1"].stop(syscall.SIGKILL)
			s.power("on", first)
			if !s.isIn(record.Returning)() {
				s.Fatal("the host's record does not say that it is on")
			}
			s.supervise(second, "ctl2")
			s.awaitReturn()
		})
	})
}

// TestCommandsOfAnotherVersionAreHeeded has an operator's commands of one version work beside a supervisor of another
// one, as between the installation of packages and the restart of the supervisors.
func TestCommandsOfAnotherVersionAreHeeded(t *testing.T) {
	t.Parallel()
	t.Run("hold and resume", func(t *testing.T) {
		inBothOrders(t, func(s *site, supervisor, shell string) {
			s.power("off", supervisor)
			s.mustRun(shell, "hold", deadHost)
			s.supervise(supervisor, "ctl1")
			s.mustRun(shell, "resume", deadHost)
			s.awaitEvacuationAndReturn()
		})
	})
	t.Run("host", func(t *testing.T) {
		inBothOrders(t, func(s *site, supervisor, shell string) {
			s.supervise(supervisor, "ctl1")
			if err := s.cloud.ChangeHost(deadHost, novasim.HostChange{Power: "off"}); err != nil {
				s.Fatal(err)
			}
			s.mustRun(shell, "host", "--i-have-powered-it-off", "--detach", deadHost)
			s.awaitEvacuationAndReturn()
		})
	})
	t.Run("admit", func(t *testing.T) {
		inBothOrders(t, func(s *site, supervisor, shell string) {
			s.power("off", supervisor)
			s.mustRun(shell, "hold", deadHost)
			s.supervise(supervisor, "ctl1")
			s.power("on", supervisor)
			s.await("its nova-compute runs", func() bool { return s.host().Compute == "running" })
			s.mustRun(shell, "admit", "--yes", deadHost)
			s.await("the host is back in service", s.inService)
			if r := s.cloud.Report(); r.MostAccepted > 0 || len(r.Breaches) > 0 {
				s.Errorf("instances of a host that is held were sent: %+v", r)
			}
		})
	})
}
