package upgrade

import (
	"strings"
	"syscall"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/older"
)

// leave keeps instances with local disks on their host.
const leave = "--local-disks=leave"

// newSiteWithDisks is a site with two instances on the dead host that lose their data if they are evacuated.
func newSiteWithDisks(t *testing.T) *site {
	s := newSite(t)
	if _, err := s.cloud.AddInstances(novasim.Batch{Host: dead, Count: 2, Name: "disk", FromImage: true}); err != nil {
		t.Fatal(err)
	}
	// Older versions leave an instance off that Nova's power sync has stopped before them.
	if err := s.cloud.ChangeHost(dead, novasim.HostChange{SyncDelay: "1h"}); err != nil {
		t.Fatal(err)
	}
	return s
}

// endsHalfWay ends the owner by a signal, half-way, while the standby runs. Instances
// that the owner has sent arrive.
func (s *site) endsHalfWay(signal syscall.Signal, owner, standby string) {
	s.Helper()
	s.supervise(owner, "ctl1", leave)
	s.power("off", owner)
	s.until("a third is evacuated", func() bool { return s.cloud.Report().Evacuated >= instances/3 })
	s.supervise(standby, "ctl2", leave)
	s.supervisors["ctl1"].end(signal)
}

// disksStay waits until all other instances are evacuated and the host is in service, with the two instances on it.
func (s *site) disksStay() {
	s.Helper()
	s.until("all that may leave are evacuated", s.isIn(record.Evacuated))
	if err := s.cloud.ChangeHost(dead, novasim.HostChange{Power: "on"}); err != nil {
		s.Fatal(err)
	}
	s.until("the host is back in service", s.inService)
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
	program(t, today)
	for _, old := range older.Peers {
		program(t, old)
		for name, signal := range signals {
			t.Run(old+", the owner is "+name, func(t *testing.T) {
				t.Parallel()
				s := newSiteWithDisks(t)
				s.endsHalfWay(signal, today, old)
				s.disksStay()
			})
		}
	}
}

// Where instances remain on their host, release 0.1.0 ends the record with a false owner and hold for be46dcd.
func TestARecordWithValuesForOlderVersionsIsFinished(t *testing.T) {
	t.Parallel()
	const release = "71f15b9"
	program(t, today)
	program(t, release)
	s := newSiteWithDisks(t)
	s.endsHalfWay(syscall.SIGKILL, release, today)
	s.disksStay()
}

func TestAnOlderCommandHoldsAHostWhoseLocalDisksAreLeft(t *testing.T) {
	t.Parallel()
	program(t, today)
	for _, old := range older.Commits {
		program(t, old)
		t.Run(old, func(t *testing.T) {
			t.Parallel()
			s := newSiteWithDisks(t)
			s.supervise(today, "ctl1", leave)
			s.power("off", today)
			s.until("it is evacuated", s.owned("ctl1"))
			s.ask(old, "hold", dead)
			s.until("the owner has stopped", func() bool {
				r, _ := s.record()
				return r.Hold == record.HeldByOperator && r.Owner == ""
			})
			s.ask(old, "resume", dead)
			s.disksStay()
		})
	}
}
