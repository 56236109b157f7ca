package guests

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const foreignID = "00000000-0000-4000-8000-000000000001"

func TestASecondGuestPagesInItsSecondRound(t *testing.T) {
	for name, c := range map[string]struct {
		happen   func(s *site, id string)
		on, want string
	}{
		"two guests": {on: "b", want: "running on a and running on b. Nova has it on a. nova-evac cannot tell",
			happen: func(s *site, id string) { s.StartBehindNova(id, "b") }},
		"one guest elsewhere, in its third": {on: "b", want: "start no other", happen: func(s *site, id string) {
			s.must(s.Stop(id, "req-user"))
			s.StartBehindNova(id, "b")
			s.watchQuietly(roundInterval)
		}},
		"a task excuses no two guests": {on: "c", want: "running on a and running on c", happen: func(s *site, id string) {
			s.must(s.LiveMigrate(id, "b", "req-user"))
			s.StartBehindNova(id, "c")
		}},
		"Nova is unavailable": {on: "a", want: "Nova does not answer", happen: func(s *site, id string) {
			s.novaErr = errors.New("no route")
			s.StartBehindNova(id, "b")
		}},
		"the source has survived an evacuation": {on: "a", want: "keep the guest on b. On a: virsh destroy ",
			happen: func(s *site, id string) {
				s.evacuate(id, novasim.HostChange{Compute: "kill"})
				time.Sleep(2 * time.Minute)
			}},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, novasim.Batch{}, func(s *site) {
				c.happen(s, s.ids[0])
				s.watchQuietly(roundInterval)
				s.watch(roundInterval)
				if e := s.entry(c.on, status.SecondGuest, c.want); !e.NeedsOperator(time.Now()) || e.GuestsDown != 0 {
					t.Errorf("the entry is %+v", e)
				}
			})
		})
	}
}

func TestOnlyAReportEndsThePageForASecondGuest(t *testing.T) {
	for name, end := range map[string]func(*site){
		"it is removed":      func(s *site) { delete(s.reports, "b"); s.Undefine(s.ids[0], "b") },
		"its host is fenced": func(s *site) { s.hosts["b"].Off = true },
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, novasim.Batch{}, func(s *site) {
				s.StartBehindNova(s.ids[0], "b")
				s.watch(time.Minute)
				s.silence("b")
				s.hosts["b"].Connected = false
				s.watch(time.Hour)
				s.entry("b", status.SecondGuest, "as last reported")
				end(s)
				s.watchQuietly(time.Minute)
			})
		})
	}
}

func TestAnOldAnswerOfNovaClearsNoGuest(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		id := s.ids[0]
		s.claim("b", instancemonitor.Domain{ID: id, State: instancemonitor.Paused})
		s.watchQuietly(roundInterval)
		s.novaErr = errors.New("no route")
		s.evacuate(id, novasim.HostChange{Compute: "kill"})
		s.silence("b")
		s.hosts["b"].Off, s.hosts["b"].Connected = true, false
		s.watchQuietly(time.Minute)
		s.novaErr = nil
		s.watch(3 * roundInterval)
		s.entry("a", status.SecondGuest, "Nova has it on b")
	})
}

func TestWhatPagesNobody(t *testing.T) {
	for name, happen := range map[string]func(s *site, id string){
		"a live migration": func(s *site, id string) { s.must(s.LiveMigrate(id, "b", "req-user")) },
		"its paused destination": func(s *site, id string) {
			s.must(s.LiveMigrate(id, "b", "req-user"))
			s.claim("b", instancemonitor.Domain{ID: id, State: instancemonitor.Paused, Reason: 2})
			s.watchQuietly(170 * time.Second)
			delete(s.reports, "b")
		},
		"a resize": func(s *site, id string) { s.must(s.Resize(id, "b", "req-user")) },
		"an evacuation, before the fencing is known": func(s *site, id string) {
			s.hosts["a"].Connected = false
			s.evacuate(id, novasim.HostChange{Power: "off"})
		},
		"an only guest that Nova is slow to note": func(s *site, id string) {
			s.Undefine(id, "a")
			s.StartBehindNova(id, "b")
			s.watchQuietly(2 * roundInterval)
			s.must(s.SetInstanceHost(id, "b"))
		},
		"one wrong round": func(s *site, id string) {
			for range 3 {
				s.claim("b", instancemonitor.Domain{ID: id, State: instancemonitor.Running})
				s.watchQuietly(roundInterval)
				delete(s.reports, "b")
				s.watchQuietly(roundInterval)
			}
		},
		"domains that Nova does not know": func(s *site, _ string) {
			s.claim("a", instancemonitor.Domain{ID: foreignID, State: instancemonitor.Running})
			s.claim("b", instancemonitor.Domain{ID: foreignID, State: instancemonitor.Running})
		},
		"the I/O error of such a domain": func(s *site, _ string) {
			s.claim("c", instancemonitor.Domain{ID: foreignID, State: instancemonitor.Paused, Reason: instancemonitor.PausedForIOError})
		},
		"a host that Nova cannot name for a while": func(s *site, _ string) {
			s.hosts["a"].Service = nova.Service{}
			s.silence("a")
			s.watchQuietly(time.Minute)
			delete(s.reports, "a")
		},
		"a silent host without a connection": func(s *site, _ string) { s.silence("b"); s.hosts["b"].Connected = false },
		"a silent host in maintenance":       func(s *site, _ string) { s.silence("b"); s.hosts["b"].Vetoes = permit.Disarmed },
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, novasim.Batch{}, func(s *site) {
				happen(s, s.ids[0])
				s.watchQuietly(10 * time.Minute)
			})
		})
	}
}

func TestARoundWithoutNewsSendsNovaNoRequest(t *testing.T) {
	onSite(t, novasim.Batch{Count: 50}, func(s *site) {
		if n := s.requests.Load(); n != 1 {
			t.Errorf("the first round sends %d requests", n)
		}
		s.claim("b", instancemonitor.Domain{ID: foreignID, State: instancemonitor.Running})
		s.must(s.SetTags(s.ids[0], "leave"))
		s.must(s.Crash(s.ids[0]))
		s.must(s.Crash(s.ids[1]))
		s.must(s.ShutDown(s.ids[2]))
		s.must(s.LiveMigrate(s.ids[3], "c", "req-user"))
		s.watchQuietly(5 * time.Minute)
		s.requests.Store(0)
		if s.watchQuietly(2 * time.Hour); s.requests.Load() > 0 {
			t.Errorf("%d requests", s.requests.Load())
		}
		if n := len(s.watcher.memory.placed); n > 50 {
			t.Errorf("%d instances are remembered", n)
		}
	})
}

func TestIOErrorsPageOnce(t *testing.T) {
	onSite(t, novasim.Batch{Count: 2}, func(s *site) {
		others, err := s.AddInstances(novasim.Batch{Count: 1, Host: "b"})
		s.must(err)
		s.must(errors.Join(s.SetIOError(s.ids[0], true), s.SetIOError(s.ids[1], true)))
		s.watchQuietly(time.Minute)
		s.must(s.SetIOError(others[0], true))
		s.watchQuietly(time.Minute)
		s.watch(roundInterval)
		if e := s.entry(record.AllHosts, status.IOError, "on a, b are paused"); !e.NeedsOperator(time.Now()) || e.GuestsDown != 3 {
			t.Errorf("the entry is %+v", e)
		}
		s.must(s.SetIOError(others[0], false))
		s.watch(roundInterval)
		s.entry("a", status.IOError, s.ids[1])
	})
}

func TestIOErrorsOfManyGuestsAreAllListed(t *testing.T) {
	onSite(t, novasim.Batch{Count: 5}, func(s *site) {
		for _, id := range s.ids {
			s.must(s.SetIOError(id, true))
		}
		s.watch(3 * time.Minute)
		e := s.entry("a", status.IOError, "and 2 more, which 'nova-evac status --instances' lists")
		shown := status.Table([]status.Host{e}, status.Viewer{Instances: true, Now: time.Now()})
		for _, id := range s.ids {
			if want := id + " on a: io_error"; !strings.Contains(shown, want) {
				t.Errorf("status: got %s, want %q in it", shown, want)
			}
		}
	})
}

func TestAMonitorOrALibvirtThatDoesNotAnswerWarns(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		s.silence("a")
		s.must(s.ChangeHost("b", novasim.HostChange{Libvirt: new(false)}))
		s.watchQuietly(grace)
		s.watch(roundInterval)
		for _, e := range []status.Host{s.entry("a", status.NoMonitor, "no response"), s.entry("b", status.NoLibvirt, "refused")} {
			if e.Phase != status.Unprotected || e.NeedsOperator(time.Now().Add(24*time.Hour)) {
				t.Errorf("the entry is %+v", e)
			}
		}
		if avoided := s.watcher.Findings().Avoided; !slices.Equal(avoided, []string{"b"}) {
			t.Errorf("evacuations avoid %v", avoided)
		}
		delete(s.reports, "a")
		s.must(s.ChangeHost("b", novasim.HostChange{Libvirt: new(true)}))
		s.watchQuietly(roundInterval)
	})
}

func TestTheAdviceToUseVirshIsAnswered(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		s.silence("c")
		s.watch(roundInterval)
		for host, want := range map[string]string{
			"a": "monitor of a reports a guest of it, which is running. On a: virsh", "b": "monitor of b reports no guest", "c": "On c: virsh domstate",
		} {
			if got := s.watcher.Findings().Answer(nova.FindGuestAdvice(host, s.ids[0])); !strings.Contains(got, want) {
				t.Errorf("%s: got %q", host, got)
			}
		}
	})
}

func TestWhichFindingsHaveEvacuationsAvoidAHost(t *testing.T) {
	crash := func(s *site, interval time.Duration, ids ...string) {
		for _, id := range ids {
			s.must(s.Crash(id))
			s.watch(interval)
		}
	}
	for name, c := range map[string]struct {
		happen  func(*site)
		avoided bool
	}{
		"an I/O error":           {func(s *site) { s.must(s.SetIOError(s.ids[0], true)) }, true},
		"a restart's victim":     {func(s *site) { crash(s, time.Minute, s.ids[:2]...) }, true},
		"too many crashes":       {func(s *site) { crash(s, 0, s.ids...) }, true},
		"one guest's crash loop": {func(s *site) { crash(s, time.Minute, slices.Repeat(s.ids[:1], 4)...) }, false},
		"a paused guest":         {func(s *site) { s.pauseBehindNova(s.ids[0]) }, false},
		"a silent monitor":       {func(s *site) { s.silence("a") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, novasim.Batch{Count: maxPerHost + 1}, func(s *site) {
				c.happen(s)
				s.watch(2 * grace)
				if f := s.watcher.Findings(); len(f.Entries) != 1 || slices.Equal(f.Avoided, []string{"a"}) != c.avoided {
					t.Errorf("evacuations avoid %v with %+v", f.Avoided, f.Entries)
				}
			})
		})
	}
}

func TestAMonitorWithAnotherKeyNeedsTheKey(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		s.reports["a"] = func(instancemonitor.Report) (instancemonitor.Report, error) {
			return instancemonitor.Report{}, instancemonitor.ErrOtherKey
		}
		s.watch(grace + roundInterval)
		s.entry("a", status.NoMonitor, "Copy the key")
	})
}
