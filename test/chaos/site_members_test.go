package chaos

import (
	"testing"
	"time"
)

// A full member cannot be probed, no hook reports a power-on by the button, and its gate holds nova-compute back.
func TestMemberReturnsWithoutItsBMC(t *testing.T) {
	gatedMember := func(s *site) { s.gated, s.packaged, s.computes[0].member = true, true, true }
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
