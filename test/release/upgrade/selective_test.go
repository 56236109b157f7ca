package upgrade

import (
	"strings"
	"syscall"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/older"
)

// leaveLocalDisks keeps instances with local disks on their host.
const leaveLocalDisks = "--local-disks=leave"

// newSiteWithDisks is a site with two instances on the dead host that lose their data if they are evacuated.
func newSiteWithDisks(t *testing.T) *site {
	s := newSite(t)
	if _, err := s.cloud.AddInstances(novasim.Batch{Host: deadHost, Count: 2, Name: "disk", FromImage: true}); err != nil {
		t.Fatal(err)
	}
	return s
}

// endsHalfWay ends the owner by a signal, half-way, while the standby runs. Instances
// that the owner has sent arrive.
func (s *site) endsHalfWay(signal syscall.Signal, owner, standby string) {
	s.Helper()
	s.supervise(owner, "ctl1", leaveLocalDisks)
	s.power("off", owner)
	s.await("a third is evacuated", func() bool { return s.cloud.Report().Evacuated >= instances/3 })
	s.supervise(standby, "ctl2", leaveLocalDisks)
	s.supervisors["ctl1"].stop(signal)
}

// requireDisksStay waits until all other instances are evacuated and the host is in service, with the two instances on
// it.
func (s *site) requireDisksStay() {
	s.Helper()
	s.await("all that may leave are evacuated", s.isIn(record.Evacuated))
	if err := s.cloud.ChangeHost(deadHost, novasim.HostChange{Power: "on"}); err != nil {
		s.Fatal(err)
	}
	s.await("the host is back in service", s.inService)
	for _, i := range s.cloud.State().Instances {
		if strings.HasPrefix(i.Name, "disk") && i.Accepted > 0 || i.Condition != "running" {
			s.Errorf("%s: it is %s, and was sent %d times", i.Name, i.Condition, i.Accepted)
		}
	}
	for _, b := range s.cloud.Report().Breaches {
		s.Errorf("%s: instance %s: %s", b.Kind, b.Instance, b.What)
	}
}

// signals end a supervisor. SIGKILL leaves its claim in the record, SIGTERM does not.
var signals = map[string]syscall.Signal{"killed": syscall.SIGKILL, "stopped": syscall.SIGTERM}

func TestAnOlderStandbyThatKnowsLocalDisksGoesOn(t *testing.T) {
	t.Parallel()
	program(t, current)
	program(t, older.Previous)
	for name, signal := range signals {
		t.Run("the owner is "+name, func(t *testing.T) {
			t.Parallel()
			s := newSiteWithDisks(t)
			s.endsHalfWay(signal, current, older.Previous)
			s.requireDisksStay()
		})
	}
}

func TestAnOlderCommandHoldsAHostWhoseLocalDisksAreLeft(t *testing.T) {
	t.Parallel()
	program(t, current)
	program(t, older.Previous)
	s := newSiteWithDisks(t)
	s.supervise(current, "ctl1", leaveLocalDisks)
	s.power("off", current)
	s.await("it is evacuated", s.isOwnedBy("ctl1"))
	s.mustRun(older.Previous, "hold", deadHost)
	s.await("the owner has stopped", func() bool {
		r, _ := s.record()
		return r.Hold == record.HeldByOperator && r.Owner == ""
	})
	s.mustRun(older.Previous, "resume", deadHost)
	s.requireDisksStay()
}
