package guests

import (
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func (s *site) pauseBehindNova(id string) {
	s.claim("a", instancemonitor.Domain{ID: id, State: instancemonitor.Paused})
}

func TestAPauseBehindNovaPagesUntilTheGuestRuns(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		s.pauseBehindNova(s.ids[0])
		s.watchQuietly(grace)
		s.watch(roundInterval)
		e := s.entry("a", status.GuestPaused, "virsh resume "+s.ids[0]+" | If that fails, boot it again")
		if !e.NeedsOperator(time.Now()) || e.GuestsDown != 1 || s.starts.Load() > 0 {
			t.Errorf("%d starts, and the entry %+v", s.starts.Load(), e)
		}
		s.novaErr = errors.New("no route")
		s.watch(grace)
		s.entry("a", status.GuestPaused, s.ids[0])
		delete(s.reports, "a")
		s.watchQuietly(time.Minute)
	})
}

func TestNoRebootIsAdvisedBesideAPossibleGuest(t *testing.T) {
	for _, happen := range []func(*site){
		func(s *site) { s.StartBehindNova(s.ids[0], "b") },
		func(s *site) { s.silence("b") },
	} {
		onSite(t, novasim.Batch{}, func(s *site) {
			s.pauseBehindNova(s.ids[0])
			happen(s)
			s.watch(2 * grace)
			s.entry("a", status.GuestPaused, "no guest on b")
		})
	}
}

func TestWhichPausesPageNobody(t *testing.T) {
	for name, happen := range map[string]func(s *site, id string){
		"its user's":               func(s *site, id string) { s.must(s.Pause(id, "req-user")) },
		"that of a foreign domain": func(s *site, _ string) { s.pauseBehindNova(foreignID) },
		"one during a task": func(s *site, id string) {
			s.editServer = func(server *nova.Server) { server.TaskState = "image_snapshot" }
			s.pauseBehindNova(id)
			s.watchQuietly(3 * grace)
			s.editServer = nil
			s.watchQuietly(time.Minute)
			delete(s.reports, "a")
		},
		"one in a host's last report": func(s *site, id string) {
			s.pauseBehindNova(id)
			s.watchQuietly(roundInterval)
			s.silence("a")
			s.hosts["a"].Connected = false
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, novasim.Batch{}, func(s *site) {
				happen(s, s.ids[0])
				s.watchQuietly(grace)
				s.requests.Store(0)
				s.watchQuietly(3 * grace)
				if n := s.requests.Load(); n > 0 {
					t.Errorf("Nova gets %d further requests", n)
				}
			})
		})
	}
}
