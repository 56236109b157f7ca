package supervisor_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func (s *site) protectedHosts() []string {
	return s.running["ctl1"].Handle(s.Context(), control.Request{Op: control.OpStatus}).Census.ProtectedNames
}

func TestAHostIsNotProtectedBeforeTheFirstVerdictAboutItsDisks(t *testing.T) {
	onSharedStorage(t, novasim.MonitorRuns, func(s *site) {
		s.changeHost("compute-2", novasim.HostChange{StorageHangs: new(true)})
		time.Sleep(2 * time.Minute) // its next mark fails
		s.start("ctl1").OnClusterEvent(true)
		for elapsed := time.Duration(0); elapsed < 4*time.Minute; elapsed += 7 * time.Second {
			got := s.protectedHosts()
			if slices.Contains(got, "compute-2") || elapsed > 20*time.Second && len(got) != 2 {
				s.Fatalf("protected after %v: got %q, want the two other hosts", elapsed, got)
			}
			time.Sleep(7 * time.Second)
		}
		if _, hosts := s.headline("ctl1"); len(hosts) != 1 || hosts[0].Host != "compute-2" {
			s.Errorf("entries: got %q, want one for compute-2", entries(hosts))
		}
	})
}

func TestALaterDoubtTakesNoVerdictBack(t *testing.T) {
	onSharedStorage(t, novasim.MonitorRuns, func(s *site) {
		s.start("ctl1").OnClusterEvent(true)
		time.Sleep(time.Minute)
		s.changeHost("compute-2", novasim.HostChange{StorageHangs: new(true)})
		time.Sleep(2 * time.Minute)
		if got := s.protectedHosts(); len(got) != 3 {
			s.Errorf("protected while a fault is waited out: got %q, want all", got)
		}
	})
}
