package novasim

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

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

func TestRemovalEndsOnlyTheGuestThatItNames(t *testing.T) {
	s := newSim(t, nil)
	id := s.evacuateWith(WriteFault{At: AfterSpawn})
	created := s.askGuest(id, time.Time{}).Created
	s.askGuest(id, created)
	s.pass(10 * time.Second)
	s.is("guests after the removal", s.guests(id), "")
	s.accepted(id, "compute-2")
	s.pass(time.Minute)
	s.askGuest(id, created)
	s.pass(2 * time.Minute)
	s.looks("after a repeated removal", id, "ACTIVE active - compute-2", "failed compute-2, done compute-2", "compute-2")
	s.is("breaches", s.breaches(), "")
	s.askGuest(id, s.askGuest(id, time.Time{}).Created)
	s.pass(10 * time.Second)
	s.is("breaches after the removal of Nova's guest", s.breaches(), AdoptedGuestEnded+" "+Lost)
}
