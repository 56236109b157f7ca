package evacuate

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Nova has answered each request for a and b with a server error, for ten minutes.
func TestGiveUpOnlyIfThatPowersTheHostOnSafely(t *testing.T) {
	change := func(id string, to func(*scene, *Attempt)) func(*scene) {
		return func(s *scene) {
			a := s.Attempts[id]
			to(s, &a)
			s.Attempts[id] = a
		}
	}
	bootDestroysDisk := func(s *scene) {
		m := evacuation(1, "b", nova.StatusCompleted, "")
		m.Created = t0.Add(-2 * time.Hour)
		s.Snapshot.Evacuations = []nova.Migration{m}
	}
	for _, c := range []struct {
		name   string
		change func(*scene)
		want   Reason // of a
	}{
		{"both have failed long enough", func(*scene) {}, KeepsFailing},
		{"the host does not return", func(s *scene) { s.CanReturn = false }, RequestFailed},
		{"the other has not", change("b", func(_ *scene, a *Attempt) { a.FirstSent = a.FirstSent.Add(time.Second) }), RequestFailed},
		{"the other is being retried", change("b", func(_ *scene, a *Attempt) { a.Pending, a.Finished = true, false }), KeepsFailing},
		{"the other may have a guest elsewhere", change("b", func(_ *scene, a *Attempt) { a.GuestOn = "d1" }), RequestFailed},
		{"the host's boot destroys the other's disk", bootDestroysDisk, RequestFailed},
		{"an earlier boot may have destroyed it", func(s *scene) {
			m := evacuation(1, "b", nova.StatusCompleted, "d1")
			m.Created, m.Updated = t0.Add(-2*time.Minute), t0.Add(-time.Minute)
			s.Snapshot.Evacuations = []nova.Migration{m}
		}, RequestFailed},
		{"a host was added after the last attempt", func(s *scene) { s.CapacitySince = s.Now }, RequestFailed},
		{"an obstacle has ended after it", change("a", func(s *scene, a *Attempt) { a.Cleared = s.Now }), RequestFailed},
		{"both were stopped", func(s *scene) { s.Snapshot.Servers[0].VMState, s.Snapshot.Servers[1].VMState = "stopped", "stopped" }, RequestFailed},
		{"its failure is permanent", change("a", func(_ *scene, a *Attempt) { a.Declined = true }), AlwaysRefused},
		{"its failure is permanent, and the other keeps the host off", func(s *scene) {
			change("a", func(_ *scene, a *Attempt) { a.Declined = true })(s)
			bootDestroysDisk(s)
		}, RequestFailed},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.CanReturn, s.Snapshot.Servers = true, true, []nova.Server{server("a"), server("b")}
				for _, id := range []string{"a", "b"} {
					s.Attempts[id] = Attempt{Finished: true, Refused: true, Failures: 8, FirstSent: s.Now.Add(-giveUpAfter),
						Answered: s.Now.Add(-time.Minute), NotBefore: s.Now.Add(time.Minute)}
				}
				c.change(s)
			})
			if got := s.decide(policy).Instances[0]; got.Reason != c.want {
				t.Errorf("%s (%s), want %q", got.State, got.Reason, c.want)
			}
		})
	}
}
