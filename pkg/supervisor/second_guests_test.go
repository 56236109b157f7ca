package supervisor_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func (s *site) expectGuestsOn(id string, want ...string) {
	s.Helper()
	if got := s.cloud.Instance(id).GuestsOn; !slices.Equal(got, want) {
		s.Fatalf("the guests of %s: got %v, want %v", id, got, want)
	}
}

// restartSupervisors replaces all supervisors by new ones, which know nothing of the monitors for 40 seconds. meanwhile
// runs while there is no supervisor.
func (s *site) restartSupervisors(meanwhile func()) {
	options := s.options
	s.options = func(o *fakes) {
		options(o)
		ask, answersAt := o.monitors.OnReport, time.Now().Add(40*time.Second)
		o.monitors.OnReport = func(ctx context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
			loop.Sleep(ctx, time.Until(answersAt))
			return ask(ctx, node)
		}
	}
	nodes := slices.Sorted(maps.Keys(s.running))
	for _, node := range nodes {
		s.running[node].kill()
	}
	meanwhile()
	for _, node := range nodes {
		s.start(node)
	}
}

func isHeldByGuestOn(host string) func(record.Record) bool {
	return func(r record.Record) bool {
		return r.Status.Pages() && strings.Contains(r.Status.String(), "monitors report a guest of") &&
			strings.Contains(r.Status.String(), " on "+host)
	}
}

func TestReturnStartsNoGuestBesideAReportedOne(t *testing.T) {
	for name, startElsewhere := range map[string]func(s *recoveringSite, id string){
		"a start with virsh": func(s *recoveringSite, id string) { s.cloud.StartBehindNova(id, "compute-2") },
		"a restore of Nova's database": func(s *recoveringSite, id string) {
			restore := s.cloud.Backup()
			s.must(s.cloud.SetService("compute-1", nova.Down("")))
			s.must(s.cloud.Evacuate(id, "compute-2", false, "req-operator"))
			time.Sleep(2 * time.Minute) // the supervisors see it where Nova has it
			restore()
		},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.withMonitors()
				s.supervise()
				ids := s.guests()
				s.shutDown("compute-1")
				startElsewhere(s, ids[0])
				time.Sleep(3 * time.Minute)
				s.changeHost("compute-1", novasim.HostChange{Power: "on"})
				s.connect("compute-1")
				time.Sleep(10 * time.Minute)
				s.expectGuestsOn(ids[0], "compute-2")
				s.expectGuests(true, ids[1:]...)
				s.awaitRecord("held by the monitors", isHeldByGuestOn("compute-2"))

				s.restartSupervisors(func() {})
				time.Sleep(10 * time.Minute)
				s.expectGuestsOn(ids[0], "compute-2")

				// Only ctl1 remains, whose first claim was in vain.
				for node, p := range s.running {
					if node != "ctl1" {
						p.kill()
					}
				}
				s.cloud.Undefine(ids[0], "compute-2")
				time.Sleep(5 * time.Minute)
				s.expectGuestsOn(ids[0], "compute-1")
			})
		})
	}
}

func TestEvacuationWaitsForTheEndOfAReportedGuest(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.keepOff = true
		s.withMonitors()
		s.supervise()
		id := s.guests()[0]
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		s.cloud.StartBehindNova(id, "compute-2")
		s.restartSupervisors(func() { s.must(s.fakePower.fenceHost("compute-1")) })
		s.awaitRecord("held by the monitors", isHeldByGuestOn("compute-2"))
		time.Sleep(10 * time.Minute)
		if n := s.cloud.Instance(id).Accepted; n > 0 || len(s.cloud.Servers("compute-1")) != 1 {
			t.Fatalf("want no request for it, and all others evacuated; got %d requests", n)
		}

		s.cloud.Undefine(id, "compute-2")
		s.awaitAllArrived(6)
	})
}
