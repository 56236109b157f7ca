package supervisor_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// verdict returns the headline of ctl1, with what its supervisor has not read.
func (s *site) verdict() string {
	p := s.running["ctl1"]
	unread := p.Unread()
	r := p.Handle(s.Context(), control.Request{Op: control.OpStatus})
	return status.Build(status.Sources{Known: r.Hosts, KnownHasRecords: true, Census: r.Census, Unread: unread}).
		Headline(time.Now())
}

func TestARestartNeverHidesATroubleBehindNothingToDo(t *testing.T) {
	for name, c := range map[string]struct{ prepare, trouble func(s *verifyingSite) }{
		"a broken instance": {trouble: func(s *verifyingSite) {
			s.changeHost("compute-1", novasim.HostChange{Uplink: new(false)})
			s.reboot("compute-1", 30*time.Second)
		}},
		"a local disk": {
			prepare: func(s *verifyingSite) {
				s.withMonitors()
				options := s.options
				s.options = func(o *fakes) { options(o); o.Policy.Rules.Instances, o.Policy.Rules.LocalDisks = nil, "" }
			},
			trouble: func(s *verifyingSite) { s.addInstance(novasim.Batch{FromImage: true}) },
		},
		"a libvirt that hangs": {prepare: func(s *verifyingSite) { s.withMonitors("compute-2") }},
		"a dead network agent": {prepare: func(s *verifyingSite) { s.setNetworkAgent(false); time.Sleep(2 * time.Minute) }},
	} {
		t.Run(name, func(t *testing.T) {
			newVerifyingSite(t, func(s *verifyingSite) {
				if c.prepare != nil {
					c.prepare(s)
				}
				s.supervise()
				if c.trouble != nil {
					c.trouble(s)
				}
				time.Sleep(10 * time.Minute)
				before := s.verdict()
				s.endSupervisors()
				s.start("ctl1").OnClusterEvent(true)
				for second := range 200 {
					if got := s.verdict(); strings.HasPrefix(got, "Nothing to do") {
						s.Fatalf("%d s after the restart: got %q; before it: %q", second, got, before)
					}
					time.Sleep(time.Second)
				}
				if got := s.verdict(); got != before {
					s.Errorf("got %q, want %q as before the restart", got, before)
				}
			})
		})
	}
}

func TestASoundSiteIsKnownSoonAfterARestart(t *testing.T) {
	newVerifyingSite(t, func(s *verifyingSite) {
		s.withMonitors()
		s.start("ctl1").OnClusterEvent(true)
		time.Sleep(20 * time.Second)
		for range 60 {
			if got := s.verdict(); got != allProtected {
				s.Fatalf("got %q, want %q", got, allProtected)
			}
			time.Sleep(7 * time.Second)
		}
	})
}

// hangingServices is a Nova whose list of services does not return while hangs is true.
type hangingServices struct {
	supervisor.Nova
	hangs, hasHung *atomic.Bool
}

func (n hangingServices) Services(ctx context.Context) ([]nova.Service, error) {
	for n.hangs.Load() && ctx.Err() == nil {
		n.hasHung.Store(true)
		time.Sleep(time.Second)
	}
	return n.Nova.Services(ctx)
}

func TestNovaIsUnreadSoonAfterAListBeginsToHang(t *testing.T) {
	newSite(t, func(s *site) {
		var hangs, hasHung atomic.Bool
		options := s.options
		s.options = func(o *fakes) { options(o); o.Nova = hangingServices{o.Nova, &hangs, &hasHung} }
		s.supervise()
		hangs.Store(true)
		for !hasHung.Load() {
			time.Sleep(time.Second)
		}
		time.Sleep(15 * time.Second) // the last list would count for another 15 s
		if got := s.running["ctl1"].Unread(); !got.Has(status.SourceNova) {
			s.Errorf("got %q, want Nova among them", got)
		}
	})
}

func TestASourceIsUnreadWhileItsQueriesFailOrHang(t *testing.T) {
	newSite(t, func(s *site) {
		var novaHangs, clusterFails atomic.Bool
		options, coverage := s.options, s.coverage
		s.options = func(o *fakes) { options(o); o.Nova = hangingServices{o.Nova, &novaHangs, new(atomic.Bool)} }
		s.coverage = func(ctx context.Context) (cluster.Coverage, error) {
			if clusterFails.Load() {
				return cluster.Coverage{}, errors.New("no answer")
			}
			return coverage(ctx)
		}
		s.supervise()
		p := s.running["ctl1"]
		for source, fault := range map[status.Source]*atomic.Bool{
			status.SourceNova: &novaHangs, status.SourceCluster: &clusterFails,
		} {
			for _, isFaulty := range []bool{true, false} {
				fault.Store(isFaulty)
				p.OnClusterEvent(true)
				time.Sleep(70 * time.Second)
				if got := p.Unread(); got.Has(source) != isFaulty {
					s.Errorf("%s is faulty: %t: got %q", source, isFaulty, got)
				}
			}
		}
	})
}
