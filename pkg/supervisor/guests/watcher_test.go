package guests

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestWatcherLocatesAHostWhileNovaIsUnavailable(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		s.hosts["a"].Service, s.hosts["a"].Address = nova.Service{}, "192.0.2.1:3121"
		s.watch(time.Minute)
		if got := s.watcher.Locate(s.Context(), "a"); got.Connection != s.hosts["a"].Address {
			s.Errorf("got %+v, want the address of its connection", got)
		}
	})
}
