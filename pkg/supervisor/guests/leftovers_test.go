package guests

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// leaveGuestBehind has a be evacuated, with its instance in error there and its only guest on b.
func (s *site) leaveGuestBehind() {
	s.hosts["a"].IsBeingEvacuated = true
	s.reports["a"] = func(instancemonitor.Report) (instancemonitor.Report, error) { return instancemonitor.Report{}, nil }
	s.claim("b", instancemonitor.Domain{ID: s.ids[0], State: instancemonitor.Running})
	s.editServer = func(server *nova.Server) { server.VMState = "error" }
}

func TestALeftoverGuestCostsFewRequests(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		s.leaveGuestBehind()
		s.requests.Store(0)
		s.watchQuietly(grace)
		if got, want := s.requests.Load(), int32(roundsToNameOnlyGuest+1); got != want {
			s.Errorf("requests within %v: got %d, want %d", grace, got, want)
		}
		if got := s.watcher.Findings().Leftovers["a"]; got != 1 {
			s.Errorf("running leftover guests: got %d, want 1", got)
		}
	})
}

func TestNovaIsNotAskedAboutARebuildsGuestUnlessThereIsASecond(t *testing.T) {
	for name, c := range map[string]struct {
		hasSecondGuest bool
		want           int32
	}{"the only guest": {false, 0}, "the old guest runs too": {true, int32(rebuildTime / roundInterval)}} {
		onSite(t, novasim.Batch{}, func(s *site) {
			s.leaveGuestBehind()
			s.editServer = func(server *nova.Server) { server.TaskState = "rebuild_spawning" }
			if c.hasSecondGuest {
				delete(s.reports, "a")
			}
			s.requests.Store(0)
			entries := s.watch(rebuildTime)
			if got := s.requests.Load(); got != c.want || len(entries) > 0 != c.hasSecondGuest {
				s.Errorf("%s: got %d requests and %d entries, want %d requests", name, got, len(entries), c.want)
			}
		})
	}
}

func TestALeftoverGuestThatIsReplacedBetweenTwoRoundsIsNoSecondGuest(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		s.leaveGuestBehind()
		s.watchQuietly(grace + recheckInterval)
		s.editServer = func(server *nova.Server) { server.Host = "b" }
		s.hosts["a"].IsBeingEvacuated = false
		s.watchQuietly(time.Minute)
	})
}
