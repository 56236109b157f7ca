package supervisor_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// unlistingNova fails each list of the services.
type unlistingNova struct{ supervisor.Nova }

func (unlistingNova) Services(context.Context) ([]nova.Service, error) { return nil, nova.ErrNotSent }

func TestSupervisorAsksAMonitorAtItsConnection(t *testing.T) {
	const host, connection = "compute-1", "192.0.2.1:3121"
	for name, c := range map[string]struct {
		// run calls forget before the questions that count.
		run      func(s *site, monitors *novasim.Monitors, forget func())
		wantHost string
	}{
		"Nova has failed": {func(s *site, _ *novasim.Monitors, forget func()) {
			s.supervise()
			s.setNovaDown(true)
			time.Sleep(5 * time.Minute)
			forget()
			time.Sleep(time.Minute)
		}, host},
		"Nova has never answered": {func(s *site, _ *novasim.Monitors, _ func()) {
			options := s.options
			s.options = func(o *fakes) { options(o); o.Nova = unlistingNova{o.Nova} }
			s.supervise()
		}, ""},
		"a survey": {func(s *site, monitors *novasim.Monitors, _ func()) {
			_, err := supervisor.Survey(s.Context(), fakes{
				Records: s.records, Members: s.members, Nova: novasim.Direct{Cloud: s.cloud}, Now: time.Now,
				Power: s.fakePower, Coverage: s.coverage, monitors: monitors,
				Fencings: func(context.Context) ([]cluster.Fencing, error) { return nil, nil },
			}.options())
			s.must(err)
		}, host},
	} {
		t.Run(name, func(t *testing.T) {
			newSite(t, func(s *site) {
				var mu sync.Mutex
				var asked []instancemonitor.Node
				monitors, options := s.cloud.Monitors(), s.options
				monitors.OnReport = func(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
					mu.Lock()
					defer mu.Unlock()
					if node.Name == host {
						asked = append(asked, node)
					}
					return s.cloud.Monitor(node.Name)
				}
				s.options = func(o *fakes) { options(o); o.monitors = monitors }
				s.configure(host, func(cover *cluster.Cover) { cover.Address = connection })
				c.run(s, monitors, func() { mu.Lock(); defer mu.Unlock(); asked = nil })
				mu.Lock()
				defer mu.Unlock()
				want := []instancemonitor.Node{{Name: host, Connection: connection, Host: c.wantHost}}
				if got := slices.Compact(asked); !slices.Equal(got, want) {
					s.Errorf("the nodes that were asked: got %+v, want %+v", got, want)
				}
			})
		})
	}
}
