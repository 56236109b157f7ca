package drain

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// end does what --end does. The next runs are on the way back.
func (s *site) end() {
	s.Helper()
	for _, host := range s.options.Hosts {
		s.must(s.SetService(host, nova.ServiceChange{Status: new("enabled")}))
	}
	s.must(End(s.Context(), s.options.Drains, s.options.Nova, s.options.Hosts, time.Now()))
	s.planner = PlanBack
	time.Sleep(time.Minute)
}

// move live-migrates an instance, and waits for its arrival.
func (s *site) move(id, to, request string) {
	s.Helper()
	s.must(s.LiveMigrate(id, to, request))
	time.Sleep(time.Minute)
	s.is("its host after a move", s.Instance(id).Host, to)
}

func (s *site) hostsOf(ids ...string) (hosts []string) {
	for _, id := range ids {
		hosts = append(hosts, s.Instance(id).Host)
	}
	return hosts
}

func (s *site) otherHost(id string) string {
	return without([]string{"b", "c"}, s.hostsOf(id))[0]
}

func TestMoveBackReturnsOnlyWhatTheDrainHasMoved(t *testing.T) {
	simulate(t, func(s *site) {
		add := func(name string) string { return s.add(batch{Name: name}) }
		resident := s.add(batch{Name: "resident", Host: "b"})
		before, foreign, after := add("before"), add("foreign"), add("after")
		back, deleted, moved, returned, stopped := add("back"), add("deleted"), add("moved"), add("returned"), add("stopped")
		s.move(before, "b", "req-before")
		s.must(s.Stop(after, ""))
		time.Sleep(time.Minute)
		s.must(s.LiveMigrate(foreign, "c", novasim.ByOtherUser+"1"))
		s.drain(nil, "stays moved moved moved moved moved moved")
		s.end()

		s.must(errors.Join(s.Start(after, ""), s.Delete(deleted), s.Stop(stopped, "")))
		time.Sleep(time.Minute)
		s.move(after, "b", "req-after")
		s.move(moved, s.otherHost(moved), "req-moved")
		s.move(returned, s.otherHost(returned), "req-away")
		s.move(returned, s.otherHost(returned), "req-again")
		others := []string{resident, before, foreign, after, moved, returned, stopped}
		hosts := s.hostsOf(others...)

		s.plan()
		text := s.last.Report().PlanText(screen.Terminal{Width: 100})
		s.must(s.last.Run(s.Context(), func(Report) {}))
		golden.Compare(t, "testdata/back.golden", text+"\n"+s.last.Report().ResultText(screen.Terminal{Width: 100}))
		s.is("the host of the drained instance", s.hostsOf(back), "[a]")
		s.is("the hosts of the others", s.hostsOf(others...), hosts)
		s.is("the sources", fmt.Sprint(s.Host("b").Status, " ", s.Host("c").Status), "enabled enabled")
	})
}

func TestMoveBackUndoesEveryRunOfTheLastDrain(t *testing.T) {
	for name, c := range map[string]struct {
		between func(s *site)
		want    string
	}{
		"a repetition days later": {func(*site) { time.Sleep(72 * time.Hour) }, "moved moved"},
		"the playbook has enabled the host": {
			func(s *site) { s.must(s.SetService("a", nova.ServiceChange{Status: new("enabled")})) }, "moved moved"},
		"it was enabled days ago": {func(s *site) {
			s.must(s.SetService("a", nova.ServiceChange{Status: new("enabled")}))
			time.Sleep(72 * time.Hour)
		}, "moved"},
		"the first drain was ended": {func(s *site) { s.end(); s.planner = Plan }, "moved"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.add(batch{})
				s.drain(nil, "moved")
				c.between(s)
				s.add(batch{})
				s.drain(nil, "moved")
				s.end()
				s.drain(nil, c.want)
			})
		})
	}
}

func TestMoveBackContinuesAfterAnInterruption(t *testing.T) {
	simulate(t, func(s *site) {
		s.add(batch{Count: 2})
		s.drain(nil, "moved moved")
		s.end()
		s.drainFor(5*time.Second, context.DeadlineExceeded, "migrating waiting") // one at a time, also from two hosts
		s.drain(nil, "moved moved")
		s.drain(nil, "")
		s.is("migrations", s.routes(), "[b:completed c:completed a:completed a:completed]")
	})
}

func TestMoveBackServesSeveralHosts(t *testing.T) {
	simulate(t, func(s *site) {
		ids := []string{s.add(batch{}), s.add(batch{Host: "b"})}
		s.options.Hosts = []string{"a", "b"}
		s.drain(nil, "moved moved")
		s.end()
		s.drain(nil, "moved moved")
		s.is("hosts", s.hostsOf(ids...), "[a b]")
	})
}

func TestMoveBackSendsNoInstanceElsewhere(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(s *site, first string)
		wantErr error
		want    string
	}{
		"the copies fail": {func(s *site, _ string) { s.SetArrivalFault("a", novasim.ArrivalFails) },
			ErrNotBack, "blocks:failed blocks:failed blocks:failed"},
		"the host puts instances in error": {func(s *site, _ string) { s.SetArrivalFault("a", novasim.ArrivalErrs) },
			ErrHarm, "blocks:failed blocks:failed blocks:not_tried"},
		"a guest dies on arrival": {func(s *site, first string) {
			s.after(moveTime+landTime+3*time.Second, func() error { return s.Crash(first) })
		}, ErrHarm, "blocks:guest_down moved blocks:not_tried"},
		"the host is disabled again": {func(s *site, _ string) {
			s.after(time.Second, func() error { return s.SetService("a", nova.Disabled("repair")) })
		}, ErrNotReady, "migrating waiting waiting"},
		"a source is down": {func(s *site, _ string) {
			s.must(s.ChangeHost("c", novasim.HostChange{Power: "off"}))
			s.options.Witnesses.Hosts = []string{"a", "b"}
			time.Sleep(2 * time.Minute)
		}, ErrNotBack, "moved moved blocks:host_down"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.withMonitors()
				first := s.add(batch{Count: 3})
				s.drain(nil, "moved moved moved")
				s.end()
				c.change(s, first)
				s.drain(c.wantErr, c.want)
				for _, m := range s.Migrations("")[3:] {
					if m.Dest != "a" && m.Dest != "" {
						t.Errorf("a migration went to %s", m.Dest)
					}
				}
			})
		})
	}
}

func TestMoveBackCopiesNoDiskToAHostThatHasLostItsMount(t *testing.T) {
	for _, sharing := range [][]string{{"a", "b", "c"}, {"a", "b"}} {
		t.Run(strings.Join(sharing, ""), func(t *testing.T) {
			simulate(t, func(s *site) {
				s.share(sharing...)
				s.withMonitors()
				s.options.CopiesLocalDisks = true
				if len(sharing) == 2 { // no third host finds the disk
					s.options.Witnesses.Known = disks.KnownOf(sharing)
				}
				id := s.add(batch{FromImage: true})
				s.drain(nil, "moved")
				s.must(s.ChangeHost("a", novasim.HostChange{Mounted: new(false)}))
				time.Sleep(5 * time.Minute)
				s.end()
				s.drain(ErrNotBack, "blocks:no_shared_host")
				s.must(s.ChangeHost("a", novasim.HostChange{Mounted: new(true)}))
				time.Sleep(5 * time.Minute)
				s.drain(nil, "moved")
				s.is("its host", s.hostsOf(id), "[a]")
			})
		})
	}
}

func TestMoveBackCopiesALocalDiskOnlyOnRequest(t *testing.T) {
	simulate(t, func(s *site) {
		s.withMonitors()
		s.add(batch{FromImage: true})
		s.options.CopiesLocalDisks = true
		s.drain(nil, "moved")
		s.end()
		s.options.CopiesLocalDisks = false
		s.drain(ErrNotBack, "blocks:local_disk")
		s.options.CopiesLocalDisks = true
		s.drain(nil, "moved")
	})
}

func TestMoveBackWaitsForItsHost(t *testing.T) {
	const mended = 5 * time.Minute
	set := func(s *site, change novasim.HostChange) func() error {
		return func() error { return s.ChangeHost("a", change) }
	}
	for name, c := range map[string]struct {
		spoil   func(s *site, unprotected *error)
		wantErr error
		waits   time.Duration
	}{
		"it is ready": {func(*site, *error) {}, nil, 0},
		"its network agent is dead": {func(s *site, _ *error) {
			s.must(set(s, novasim.HostChange{NetworkAgent: new(false)})())
			time.Sleep(2 * time.Minute)
			s.after(mended, set(s, novasim.HostChange{NetworkAgent: new(true)}))
		}, nil, mended},
		"it is not protected": {func(_ *site, unprotected *error) { *unprotected = errors.New("not protected") },
			ErrNotReady, HomePatience},
		"an operator has disabled it": {func(s *site, _ *error) { s.must(s.SetService("a", nova.Disabled("repair"))) },
			ErrNotReady, HomePatience},
		"its monitor does not answer": {func(s *site, _ *error) {
			s.must(set(s, novasim.HostChange{Monitor: novasim.MonitorStopped})())
		}, nil, markPatience},
		"it was not drained": {func(s *site, _ *error) { s.options.Hosts = []string{"b"} }, ErrNoDrain, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.withMonitors()
				s.drain(nil, "")
				s.end()
				var unprotected error
				c.spoil(s, &unprotected)
				began := time.Now()
				err := AwaitHomes(s.Context(), s.options, func(context.Context) error { return unprotected }, func(string) {})
				if waited := time.Since(began).Round(time.Minute); !errors.Is(err, c.wantErr) || waited != c.waits {
					t.Errorf("got %v after %v, want %v after %v", err, waited, c.wantErr, c.waits)
				}
			})
		})
	}
}

type unwritable struct{ store.File }

func (unwritable) PutDrain(context.Context, record.Drained) error { return store.ErrUnavailable }

func TestDrainWarnsIfItCannotStoreItsBeginning(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.Drains = unwritable{s.options.Drains.(store.File)}
		s.add(batch{})
		s.drain(nil, "moved")
		s.is("warnings", len(s.last.Report().Notes), 1)
	})
}
