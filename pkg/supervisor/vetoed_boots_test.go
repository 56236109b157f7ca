package supervisor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// afterVetoedBoot runs test for each objection to a start of guests, when compute-1 has rebooted under it.
func afterVetoedBoot(t *testing.T, test func(s *recoveringSite, o objection, guests []string)) {
	for _, o := range objections {
		if !o.chosen && !strings.Contains(o.clause, "maintenance") {
			continue
		}
		t.Run(o.clause, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				guests := s.guests()
				s.supervise()
				o.apply(s, true)
				s.reboot("compute-1", time.Minute)
				o.apply(s, true) // the boot has reset the node's state
				time.Sleep(10 * time.Minute)
				s.expectGuests(false, guests...)
				o.expectNamed(s, true)
				test(s, o, guests)
			})
		})
	}
}

// lift ends an objection, and has the cluster connect to compute-1.
func (o objection) lift(s *recoveringSite) {
	o.apply(s, false)
	s.connect("compute-1")
}

func TestGuestsStartWhenTheVetoEnds(t *testing.T) {
	afterVetoedBoot(t, func(s *recoveringSite, o objection, guests []string) {
		o.lift(s)
		time.Sleep(time.Minute)
		s.expectGuests(true, guests...)
		s.expectListed()
	})
}

func TestGuestsWaitForAdmitAfterALongVeto(t *testing.T) {
	afterVetoedBoot(t, func(s *recoveringSite, o objection, guests []string) {
		time.Sleep(time.Hour)
		o.lift(s)
		time.Sleep(10 * time.Minute)
		s.expectGuests(false, guests...)
		if page := s.pageOf(); !strings.Contains(page, "more than an hour ago") {
			s.Errorf("page: %q", page)
		}
		s.must(s.informedOperator().Admit(s.Context(), "compute-1"))
		s.expectGuests(true, guests...)
	})
}

func TestTheHourForAStartCountsFromTheBoot(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		guests := s.guests()
		s.reboot("compute-1", time.Minute)
		time.Sleep(45 * time.Minute)
		inMaintenanceMode(s)
		s.supervise()
		s.awaitRecord("recorded", record.Record.IsReboot)
		time.Sleep(30 * time.Minute)
		s.members.set(func(v *cluster.View) { v.MaintenanceMode = false })
		time.Sleep(10 * time.Minute)
		s.expectGuests(false, guests...)
		if page := s.pageOf(); !strings.Contains(page, "more than an hour ago") {
			s.Errorf("page: %q", page)
		}
	})
}

// Nova has stopped these instances before the fencing, like ones whose guests have shut themselves down.
func TestGuestsThatAVetoKeptOffRunAfterAFencing(t *testing.T) {
	afterVetoedBoot(t, func(s *recoveringSite, o objection, guests []string) {
		time.Sleep(time.Hour)
		if stopped := s.instance(guests[0]); stopped.VMState != "stopped" {
			s.Fatalf("%+v", stopped)
		}
		s.endSupervisors()
		s.must(s.fakePower.fenceHost("compute-1"))
		o.apply(s, false)
		s.supervise()
		time.Sleep(15 * time.Minute)
		s.expectGuests(true, guests...)
	})
}

func TestVetoedBootEndsWhenAnOperatorHasStartedTheGuests(t *testing.T) {
	afterVetoedBoot(t, func(s *recoveringSite, _ objection, guests []string) {
		for _, id := range guests {
			s.must(s.cloud.Start(id, "req-user-"+id))
		}
		time.Sleep(5 * time.Minute)
		if all, _ := s.records.Query(s.Context()); len(all) > 0 {
			s.Errorf("%s", all[0].Encode())
		}
	})
}

func TestDisarmedHostMayGoDownAgainWithoutAPage(t *testing.T) {
	afterVetoedBoot(t, func(s *recoveringSite, o objection, _ []string) {
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		time.Sleep(time.Hour)
		o.expectNamed(s, true)
		if ons, offs, _ := s.fakePower.calls(); len(slices.Concat(ons, offs)) > 0 || s.record().Phase != record.Returning {
			s.Errorf("powered on: %v; fenced: %v; %s", ons, offs, s.record().Encode())
		}
	})
}

// Nova has the host up throughout, and the cluster does not connect to it.
func TestQuickRebootOfAParkedHostInMaintenanceMode(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		inMaintenanceMode(s)
		s.park("compute-1", cluster.Rebooting)
		s.setNode("compute-1", cluster.Node{Remote: true})
		s.setProbeResult("compute-1", cluster.Connectable)
		s.supervise()
		time.Sleep(5 * time.Minute)
		s.setProbeResult("compute-1", cluster.Reachable)
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		time.Sleep(35 * time.Second)
		s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "start"})
		s.setProbeResult("compute-1", cluster.Connectable)
		time.Sleep(2 * time.Minute)
		if page := s.pageOf(); !strings.Contains(page, "nova-evac admit compute-1") {
			s.Errorf("page: %q", page)
		}
	})
}

func TestSilentHostInMaintenanceModeIsCheckedBeforeItIsExcused(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		inMaintenanceMode(s)
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		time.Sleep(10 * time.Minute)
		s.start("ctl1").OnClusterEvent(true)
		time.Sleep(15 * time.Second)
		if headline, _ := s.headline("ctl1"); !strings.HasPrefix(headline, "YOU HAVE TO ACT for compute-1") {
			s.Error(headline)
		}
	})
}

func TestDisarmedHostIsInMaintenanceUntilItsGuestsAreInspected(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		disarm := objections[slices.IndexFunc(objections, func(o objection) bool { return strings.Contains(o.clause, "disarm") })]
		disarm.apply(s, true)
		s.failing.Store(true)
		s.reboot("compute-1", 10*time.Minute)
		time.Sleep(30 * time.Second)
		if headline, _ := s.headline("ctl1"); !strings.Contains(headline, "Not monitored") {
			s.Errorf("headline: %s", headline)
		}
	})
}
