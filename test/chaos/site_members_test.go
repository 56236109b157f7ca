package chaos

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

func gatedMember(s *site) { s.gated, s.packaged, s.computes[0].member = true, true, true }

// A full member cannot be probed, no hook reports a power-on by the button, and its gate holds nova-compute back.
func TestMemberReturnsWithoutItsBMC(t *testing.T) {
	failure := func(s *site) {
		h := s.computes[0]
		s.locked(func() { s.setPower(h, false, 0); h.cut.bmc = true })
		time.Sleep(namingTime)
		s.fenceHost(h.name) // by a second device
		time.Sleep(quietTime)
		if !s.recordOfHost(h.name).HoldsGate() {
			s.violate("the gate of %s is open before its power-on", h.name)
		}
		s.locked(func() { s.setPower(h, true, time.Minute) })
		time.Sleep(quietTime)
		if r := s.recordOfHost(h.name); r.Gen > 0 || len(s.downInstances()) > 0 {
			s.violate("%d guests are down, and the record is %s", len(s.downInstances()), r.Encode())
		}
	}
	if violations := runDay(t, failure, gatedMember); violations != "" {
		t.Error(violations)
	}
}

// A host that counts as shut down stays off, and so do its instances with local disks.
func TestMemberThatIsFencedLateHasStillCrashed(t *testing.T) {
	failure := func(s *site) {
		h := s.computes[0]
		s.locked(func() { s.setPower(h, false, 0); h.cut.bmc = true })
		time.Sleep(timing.GoneTime + namingTime)
		s.fenceFor(h.name, false)
		if r := s.recordOfHost(h.name); r.Gen != 1 || !r.HasCause() || r.ShutDown {
			s.violate("the record is %s", r.Encode())
		}
	}
	if violations := runDay(t, failure, gatedMember); violations != "" {
		t.Error(violations)
	}
}

// Unless the host is parked, Pacemaker fences it, and its instances lose their local disks.
func TestHostShutsDownWhileAMemberIsLost(t *testing.T) {
	failure := func(s *site) {
		member, remote := s.computes[0], s.computes[1]
		s.locked(func() { s.setPower(member, false, 0); member.cut.bmc = true })
		time.Sleep(time.Minute)
		s.shutDown("", remote)
		s.locked(s.transition)
		time.Sleep(namingTime)
		s.fenceFor(member.name, false)
		if r := s.recordOfHost(remote.name); r.Gen != 0 {
			s.violate("the record is %s", r.Encode())
		}
	}
	if violations := runDay(t, failure, gatedMember); violations != "" {
		t.Error(violations)
	}
}
