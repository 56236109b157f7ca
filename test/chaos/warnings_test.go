package chaos

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/warnings"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the warnings that belong to no entry of status, at the site of the stories

// recentEvacuations adds the query that only a warnings.Watcher sends.
type recentEvacuations struct {
	novasim.Direct
	s *site
}

func (n recentEvacuations) RecentEvacuations(ctx context.Context, within time.Duration) (all []nova.Migration, _ error) {
	for _, h := range n.s.computes {
		records, err := n.Evacuations(ctx, h.name, time.Now().Add(-within))
		if err != nil {
			return nil, err
		}
		all = append(all, records...)
	}
	return all, nil
}

// warningsDuring returns all that ctl1 warns of at any moment of an event, and of the ten minutes after it. As in the
// daemon, each of its supervisors has a Watcher of its own.
func warningsDuring(t *testing.T, event func(s *stage)) (warned []string) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := newStage(newStorySite(t, layout{instances: []int{2, 2, 2, 2}, rebuildTime: rebuildTime}, guards{}))
		s.vetoes, s.stopped = map[siteVeto]time.Time{}, map[string]bool{}
		s.begin()
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			var watched *siteProcess
			var watcher *warnings.Watcher
			stop := func() {}
			for range loop.Every(ctx, time.Second, loop.Immediately) {
				var p *siteProcess
				s.locked(func() { p = s.running["ctl1"] })
				if p != nil && p != watched {
					stop()
					watched = p
					watcher, stop = s.startWatcher(ctx, p, dir)
				}
				if watcher != nil {
					warned = append(warned, warningsOf(watcher.Findings().Warnings)...)
				}
			}
		}()
		time.Sleep(storyTime + quietOffset - time.Since(s.began))
		s.beginTranscript()
		event(s)
		time.Sleep(10 * time.Minute)
		cancel()
		<-done
		s.end()
	})
	slices.Sort(warned)
	return slices.Compact(warned)
}

func (s *stage) startWatcher(ctx context.Context, p *siteProcess, dir string) (*warnings.Watcher, func()) {
	o := warnings.Options{
		Nova: recentEvacuations{novasim.Direct{Cloud: s.cloud}, s.site}, Site: p.supervisor.Site,
		Windows: s.records.Disarmed, Notes: s.records, StateDir: dir, Now: time.Now, Log: p.supervisor.Log,
	}
	o.Flapping.Within = 24 * time.Hour
	watcher := warnings.New(o)
	ctx, stop := context.WithCancel(ctx)
	go watcher.Run(ctx)
	return watcher, stop
}

// warningsOf returns those that raise an alert.
func warningsOf(w status.Warnings) (all []string) {
	for _, f := range w.Failed {
		all = append(all, f.Host+" failed")
	}
	for _, open := range w.Open() {
		all = append(all, open.Hosts[0]+" "+string(open.Cause))
	}
	return all
}

// rebootController has a controller leave the cluster cleanly, and join it again.
func (s *stage) rebootController(name string, takes time.Duration) {
	toAll := func(string) bool { return true }
	s.kill(name)
	s.locked(func() { s.lostControllers[name] = cluster.Node{}; s.sendAlert(toAll, false) })
	time.Sleep(takes)
	s.locked(func() { delete(s.lostControllers, name); s.sendAlert(toAll, false) })
	s.start(name)
	time.Sleep(time.Minute)
}

func TestOnlyFailuresRaiseTheWarnings(t *testing.T) {
	crash := func(s *stage, hosts ...int) {
		for _, n := range hosts {
			s.crash("story", s.computes[n-1])
			time.Sleep(7 * time.Minute)
		}
	}
	for name, c := range map[string]struct {
		event func(s *stage)
		want  []string
	}{
		"all compute hosts reboot in turn": {event: func(s *stage) {
			for _, h := range s.computes {
				if !s.rebootOnce("story", h) {
					s.t.Errorf("%s has not rebooted", h.name)
				}
				time.Sleep(6 * time.Minute)
			}
		}},
		"a host is switched off in its maintenance": {event: func(s *stage) {
			h := s.computes[0]
			if !s.beginMaintenance(h) {
				s.t.Error("the maintenance has not begun")
			}
			s.locked(func() { s.setPower(h, false, 0) })
			time.Sleep(20 * time.Minute)
			s.locked(func() { s.setPower(h, true, time.Minute) })
			time.Sleep(6 * time.Minute)
			s.endMaintenance("story", h)
		}},
		"the controllers reboot in turn, one of them slowly": {event: func(s *stage) {
			s.rebootController("ctl1", 3*time.Minute)
			s.rebootController("ctl2", 20*time.Minute)
			s.rebootController("ctl3", 3*time.Minute)
		}},
		"an upgrade restarts the supervisors and each pacemaker_remote": {event: func(s *stage) {
			for _, name := range siteControllers {
				s.kill(name)
				s.start(name)
				time.Sleep(time.Minute)
			}
			for _, h := range s.computes {
				s.restartDaemon("story", h)
				time.Sleep(2 * time.Minute)
			}
		}},
		"a host resets": {func(s *stage) { s.reset(s.computes[1]) }, []string{"compute-2 failed"}},
		"an empty host resets": {func(s *stage) {
			for _, i := range s.cloud.Servers("compute-2") {
				_ = s.cloud.Delete(i.ID)
			}
			time.Sleep(time.Minute)
			s.reset(s.computes[1])
		}, []string{"compute-2 failed"}},
		"a blackout":     {func(s *stage) { s.blackout("story", nil) }, []string{"* failed"}},
		"a host crashes": {func(s *stage) { crash(s, 2) }, []string{"compute-2 failed"}},
		"three crash in turn": {func(s *stage) { crash(s, 1, 2, 3) },
			[]string{"* failure_series", "compute-1 failed", "compute-2 failed", "compute-3 failed"}},
		"a controller dies": {func(s *stage) { s.controllerFails("ctl3", novasim.Passes) },
			[]string{"ctl3 controller_down", "ctl3 failed"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := warningsDuring(t, c.event); !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
