package novasim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// withLeftoverGuest runs a test on an instance whose rebuild on compute-2 has had a fault a minute ago.
func withLeftoverGuest(t *testing.T, fault WriteFault, test func(s *sim, id string)) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, func(c *Config) { c.Now, c.Context = time.Now, t.Context() })
		id := s.evacuateWith(fault)
		time.Sleep(time.Minute)
		test(s, id)
	})
}

// askGuest asks compute-2 for an instance's guest, and has it removed if it was created at a time.
func (s *sim) askGuest(id string, remove time.Time) instancemonitor.Guest {
	s.t.Helper()
	r := instancemonitor.GuestRequest{Host: "compute-2", Instances: []string{id}}
	if !remove.IsZero() {
		r.Remove = map[string]time.Time{id: remove}
	}
	guests, err := s.cloud.AskGuests(r)
	if err != nil {
		s.t.Fatal(err)
	}
	return guests[id]
}

// removeGuest has the present guest removed, waits for ten seconds, and returns that guest's creation time.
func (s *sim) removeGuest(id string) time.Time {
	created := s.askGuest(id, time.Time{}).Created
	s.askGuest(id, created)
	time.Sleep(10 * time.Second)
	return created
}

func TestRemovalEndsOnlyTheGuestThatItNames(t *testing.T) {
	withLeftoverGuest(t, WriteFault{At: AfterSpawn}, func(s *sim, id string) {
		created := s.removeGuest(id)
		s.is("guests after the removal", s.guests(id), "")
		s.accepted(id, "compute-2")
		time.Sleep(time.Minute)
		s.askGuest(id, created)
		time.Sleep(2 * time.Minute)
		s.looks("after a repetition", id, "ACTIVE active - compute-2", "failed compute-2, done compute-2", "compute-2")
		s.is("breaches", s.breaches(), "")
		s.removeGuest(id)
		s.is("breaches after the removal of Nova's guest", s.breaches(), AdoptedGuestEnded+" "+Lost)
	})
}

func TestAdoptionOfARemovedGuestIsHarm(t *testing.T) {
	withLeftoverGuest(t, WriteFault{At: OnArrival, Loses: NoWrite, Delay: 2 * time.Minute}, func(s *sim, id string) {
		s.removeGuest(id)
		s.is("breaches before the thread wakes", s.breaches(), "")
		time.Sleep(2 * time.Minute)
		s.is("breaches", s.breaches(), AdoptedGuestEnded+" "+Lost)
	})
}

func TestRemovalEndsWithItsMonitor(t *testing.T) {
	withLeftoverGuest(t, WriteFault{At: AfterSpawn}, func(s *sim, id string) {
		_ = s.cloud.SetShutdownTime(id, IgnoresPowerButton)
		s.removeGuest(id)
		s.host("compute-2", HostChange{Monitor: MonitorStopped})
		s.host("compute-2", HostChange{Monitor: MonitorRuns})
		time.Sleep(2 * time.Minute)
		s.is("guests after the restart", s.guests(id), "compute-2")
		s.removeGuest(id)
		time.Sleep(time.Minute)
		s.is("guests after another request", s.guests(id), "")
	})
}
