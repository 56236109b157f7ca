package upgrade

import (
	"strings"
	"syscall"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/older"
)

// leave is the parameter that be46dcd does not know.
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

// endsHalfWay ends today's owner by a signal, half-way, while the standby runs. Instances
// that the owner has sent arrive.
func (s *site) endsHalfWay(signal syscall.Signal, standby string, options ...string) {
	s.Helper()
	s.supervise(today, "ctl1", leave)
	s.power("off", today)
	s.until("a third is evacuated", func() bool { return s.cloud.Report().Evacuated >= instances/3 })
	s.supervise(standby, "ctl2", options...)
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

func TestAnOlderStandbyThatDoesNotKnowLocalDisksLeavesTheHostAlone(t *testing.T) {
	t.Parallel()
	oldest := older.Commits[0]
	program(t, today)
	program(t, oldest)
	for name, signal := range signals {
		t.Run("the owner is "+name, func(t *testing.T) {
			t.Parallel()
			s := newSiteWithDisks(t)
			s.endsHalfWay(signal, oldest)
			s.until("what was sent has arrived", func() bool { return s.cloud.Report().InProgress == 0 })
			before, _ := s.record()

			// When the standby has evacuated another host, it has looked at all records many times.
			const other = "compute-2"
			if err := s.cloud.ChangeHost(other, novasim.HostChange{Power: "off"}); err != nil {
				t.Fatal(err)
			}
			s.ask(oldest, "host", "--i-have-powered-it-off", "--detach", other)
			s.until("the standby has evacuated another host", func() bool {
				all, err := cib.File{Path: s.records}.Query(t.Context())
				r, found := cib.Find(all, other)
				return err == nil && found && r.Phase == record.Evacuated
			})
			if after, _ := s.record(); after != before {
				t.Errorf("the standby has changed the record to %s", after.Encode())
			}
			s.supervise(today, "ctl3", leave)
			s.disksStay()
		})
	}
}

func TestAnOperatorCanGoBackToAVersionThatDoesNotKnowLocalDisks(t *testing.T) {
	t.Parallel()
	oldest := older.Commits[0]
	program(t, today)
	program(t, oldest)
	s := newSiteWithDisks(t)
	s.endsHalfWay(syscall.SIGKILL, oldest)
	s.ask(oldest, "resume", dead)
	s.finished()
}

func TestAnOlderStandbyThatKnowsLocalDisksGoesOn(t *testing.T) {
	t.Parallel()
	known := older.Commits[1]
	program(t, today)
	program(t, known)
	for name, signal := range signals {
		t.Run("the owner is "+name, func(t *testing.T) {
			t.Parallel()
			s := newSiteWithDisks(t)
			s.endsHalfWay(signal, known, leave)
			s.disksStay()
		})
	}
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
