package supervisor_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func (s *site) beginDrain() { s.must(s.cloud.SetService("compute-1", nova.Disabled(nova.DrainReason))) }

func (s *site) expectDraining() {
	s.Helper()
	r := s.running["ctl1"].Handle(s.Context(), control.Request{Op: control.OpStatus})
	shown := status.Build(status.Sources{Known: r.Hosts, KnownHasRecords: true, Census: r.Census})
	if len(shown.Hosts) != 1 || shown.Hosts[0].Phase != status.Draining || shown.Hosts[0].NeedsOperator(time.Now()) {
		s.Errorf("status shows %+v", shown.Hosts)
	}
	if p := shown.Protection(); !p.IsComplete() {
		s.Errorf("the protection is %+v", p)
	}
}

func TestADrainOutlastsAFencingAndEndsWithAMaintenance(t *testing.T) {
	newMaintainedSite(t, func(s *recoveringSite) {
		s.supervise()
		s.beginDrain()
		s.expectReason(5*time.Minute, "compute-1", nova.DrainReason)
		s.expectDraining()

		s.must(s.fakePower.fenceHost("compute-1"))
		s.requireMovedWithin(2 * time.Minute)
		s.expectReason(15*time.Minute, "compute-1", nova.DrainReason)
		s.expectDraining()

		s.setMaintenance("compute-1", true)
		s.expectReason(40*time.Second, "compute-1", nova.MaintenanceReason)
	})
}

func TestADrainIsNoVeto(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.beginDrain()
		s.blackout()
		s.supervise()
		s.fenceAll()
		time.Sleep(10 * time.Minute)
		s.expectPower(computes, nil)
		if n := s.accepted(); n > 0 {
			s.Errorf("%d evacuations, so the cold start has left the host off", n)
		}
		s.expectAllRun()
	})
}

// Nova never ends these migrations, and their instances have their allocations on the destinations.
func TestTheSourceFailsWithMigrationsInItsQueue(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.beginDrain()
		for _, i := range s.cloud.Servers("compute-1") {
			s.must(s.cloud.LiveMigrate(i.ID, "", "req-"+i.ID))
		}
		if status := s.cloud.Migrations("compute-1")[1].Status; status != nova.StatusQueued {
			s.Fatalf("the second migration is %s", status)
		}
		s.must(s.fakePower.fenceHost("compute-1"))
		s.requireMovedWithin(5 * time.Minute)
		s.expectReason(15*time.Minute, "compute-1", nova.DrainReason)
		s.expectAllRun()
	}, func(c *novasim.Config) { c.MigrationLimit, c.MoveTime = 1, time.Minute })
}
