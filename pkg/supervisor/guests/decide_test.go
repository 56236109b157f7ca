package guests

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestWhichCrashedGuestIsStarted(t *testing.T) {
	crash := func(s *site, id string) { s.must(s.Crash(id)) }
	after := func(prepare func(*site, string)) func(*site, string) {
		return func(s *site, id string) { prepare(s, id); crash(s, id) }
	}
	// move has an instance come back to its host, so that only its actions show that it has been away.
	move := func(s *site, id string) {
		for _, host := range []string{"b", "a"} {
			s.must(s.LiveMigrate(id, host, "req-user"))
			s.watch(4 * time.Minute)
		}
	}
	// afterStop has something happen between Nova's stop and our start.
	afterStop := func(happen func(*site, string)) func(*site, string) {
		return func(s *site, id string) {
			s.isSecond = true
			crash(s, id)
			s.watch(20 * time.Second)
			happen(s, id)
			s.isSecond = false
		}
	}
	const starts, isSilent = "starts", ""
	for name, c := range map[string]struct {
		batch  novasim.Batch
		happen func(s *site, id string)
		// want is starts, isSilent, or a part of the page.
		want string
	}{
		"a killed QEMU":              {happen: crash, want: starts},
		"after a live migration":     {happen: after(move), want: starts},
		"no rule selects it":         {batch: novasim.Batch{Tags: []string{"leave"}}, happen: crash, want: isSilent},
		"its own poweroff":           {happen: func(s *site, id string) { s.must(s.ShutDown(id)) }, want: isSilent},
		"there are no rules":         {happen: after(func(s *site, _ string) { s.rules = ""; s.failOver() }), want: isSilent},
		"its user deletes it":        {happen: func(s *site, id string) { crash(s, id); s.watch(10 * time.Second); s.must(s.Delete(id)) }},
		"its user's stop follows":    {happen: func(s *site, id string) { crash(s, id); s.must(s.Stop(id, "req-user")) }},
		"a script locks it":          {happen: func(s *site, id string) { crash(s, id); time.Sleep(time.Minute); s.must(s.Lock(id, "req-user")) }, want: starts},
		"its user had paused it":     {happen: after(func(s *site, id string) { s.must(s.Pause(id, "req-user")) }), want: "had paused it"},
		"it was being rescued":       {happen: after(func(s *site, id string) { s.must(s.Rescue(id, "req-user")) }), want: "state rescued"},
		"it crashed long ago":        {happen: func(s *site, id string) { crash(s, id); time.Sleep(2 * time.Hour) }, want: "more than an hour ago"},
		"another supervisor's job":   {happen: after(func(s *site, _ string) { s.isSecond = true }), want: "first supervisor has not started"},
		"its host is disarmed":       {happen: after(func(s *site, _ string) { s.hosts["a"].Vetoes = permit.Disarmed }), want: "it is disarmed"},
		"its host is disabled":       {happen: after(func(s *site, _ string) { s.hosts["a"].Vetoes = permit.Disabled }), want: starts},
		"its host is not healthy":    {happen: after(func(s *site, _ string) { s.hosts["a"].Healthy = false }), want: "is not healthy"},
		"Nova is unavailable":        {happen: after(func(s *site, _ string) { s.novaErr = errors.New("no route") }), want: "(no route)"},
		"Nova misses the crash":      {happen: after(func(s *site, _ string) { s.must(s.ChangeHost("a", novasim.HostChange{Compute: "kill"})) }), want: "not noticed"},
		"the flavor's watchdog":      {batch: novasim.Batch{ExtraSpecs: map[string]string{"hw:watchdog_action": "poweroff"}}, happen: crash, want: "watchdog"},
		"a watchdog that resets":     {batch: novasim.Batch{ExtraSpecs: map[string]string{"hw:watchdog_action": "reset"}}, happen: crash, want: starts},
		"a rule about an aggregate":  {happen: after(func(s *site, _ string) { s.selectAggregate("a") }), want: starts},
		"about another aggregate":    {happen: after(func(s *site, _ string) { s.selectAggregate("b") }), want: isSilent},
		"a silent host, at first":    {happen: after(func(s *site, _ string) { s.silence("b") }), want: "the guests of b are unknown"},
		"a silent host that is off":  {happen: after(func(s *site, _ string) { s.silence("b"); s.hosts["b"].Off = true }), want: starts},
		"a silent host, hours later": {happen: after(func(s *site, _ string) { s.silence("b"); s.watch(time.Hour) }), want: starts},
		"the image's watchdog": {batch: novasim.Batch{FromImage: true}, want: "watchdog", happen: after(func(s *site, _ string) {
			s.SetImage(novasim.DefaultImage, nova.Image{Properties: map[string]string{"hw_watchdog_action": "poweroff"}})
		})},
		"it has moved while a host was silent": {want: "the guests of b are unknown", happen: after(func(s *site, id string) {
			s.silence("b")
			s.watch(time.Hour)
			move(s, id)
		})},
		"only its monitor has shown that a fenced host has booted": {want: "the guests of b are unknown",
			happen: after(func(s *site, _ string) {
				s.hosts["b"].UnseenSince = time.Now()
				s.watch(roundInterval)
				s.silence("b")
			})},
		"a host has been unseen since it had a domain": {want: starts, happen: after(func(s *site, id string) {
			s.claim("b", instancemonitor.Domain{ID: id, State: instancemonitor.ShutOff})
			s.watch(roundInterval)
			s.silence("b")
			s.hosts["b"].UnseenSince = time.Now().Add(time.Second)
		})},
		"another host claims the crash": {want: isSilent, happen: func(s *site, id string) {
			s.must(s.ShutDown(id))
			s.claim("b", instancemonitor.Domain{ID: id, State: instancemonitor.ShutOff, Reason: instancemonitor.ShutOffByCrash})
		}},
		"another host has a guest": {want: "has another guest on b", happen: after(func(s *site, id string) {
			s.claim("b", instancemonitor.Domain{ID: id, State: instancemonitor.Running})
		})},
		"another host has a domain that is off": {want: "also has a domain on b", happen: after(func(s *site, id string) {
			s.claim("b", instancemonitor.Domain{ID: id, State: instancemonitor.ShutOff})
		})},
		"that host has fallen silent": {want: "also has a domain on b", happen: after(func(s *site, id string) {
			s.claim("b", instancemonitor.Domain{ID: id, State: instancemonitor.ShutOff})
			s.watch(time.Hour)
			s.silence("b")
		})},
		"it had a second guest a moment ago": {want: "second guest within the last hour", happen: after(func(s *site, id string) {
			s.StartBehindNova(id, "b")
			s.watch(time.Minute)
			s.Undefine(id, "b")
		})},
		"it had a leftover guest a moment ago": {want: starts, happen: after(func(s *site, _ string) {
			s.leaveGuestBehind()
			s.watchQuietly(grace)
			clear(s.reports)
			s.editServer, s.hosts["a"].IsBeingEvacuated = nil, false
			s.watchQuietly(time.Minute)
		})},
		"a live migration was lost": {want: "may have left a guest on b", happen: after(func(s *site, id string) {
			s.must(s.LiveMigrateAndLose(id, "b", "req-user", nova.StatusCompleted))
			time.Sleep(5 * time.Minute)
			s.Undefine(id, "b")
			s.must(s.ResetState(id, "active", ""))
			s.StartBehindNova(id, "a")
		})},
		"its user shelves it": {want: isSilent, happen: afterStop(func(s *site, id string) { s.must(s.Shelve(id, "req-user")) })},
		"its user rebuilds it": {want: "another operation has followed", happen: afterStop(func(s *site, id string) {
			s.must(s.Rebuild(id, "req-user"))
		})},
		"its user's stop was lost": {want: "had asked to stop it", happen: after(func(s *site, id string) {
			s.must(s.Stop(id, "req-user"))
			s.must(s.ResetState(id, "active", ""))
		})},
		"its user's start fails": {want: "its start has failed", happen: afterStop(func(s *site, id string) {
			s.must(s.Start(id, "req-user"))
			s.claim("a", instancemonitor.Domain{ID: id, State: instancemonitor.ShutOff})
			s.editServer = func(server *nova.Server) { server.VMState = "stopped" }
		})},
		"Nova fails later": {want: "(no route)", happen: afterStop(func(s *site, _ string) { s.novaErr = errors.New("no route") })},
		"a task is stuck": {want: "has not ended", happen: afterStop(func(s *site, id string) {
			s.must(s.Migrate(id, "b", "req-user"))
			s.must(s.ChangeHost("a", novasim.HostChange{Compute: "kill"}))
		})},
		"a resize was reverted": {want: "another operation has followed", happen: afterStop(func(s *site, id string) {
			s.must(s.Resize(id, "b", "req-user"))
			time.Sleep(5 * time.Minute)
			s.must(s.RevertResize(id, "req-user"))
		})},
		"its host fails before Nova's stop": {want: isSilent, happen: func(s *site, id string) {
			crash(s, id)
			s.watch(10 * time.Second)
			s.must(s.ChangeHost("a", novasim.HostChange{Power: "off"}))
			s.hosts["a"].Off, s.hosts["a"].Connected = true, false
		}},
		"an operator has it run elsewhere": {want: isSilent, happen: afterStop(func(s *site, id string) {
			s.evacuate(id, novasim.HostChange{Power: "off"})
			s.hosts["a"].Off, s.hosts["a"].Connected = true, false
			time.Sleep(2 * time.Minute)
			s.must(s.ResetState(id, "active", ""))
		})},
		"its host falls silent": {want: "the guests of a are unknown", happen: func(s *site, id string) {
			crash(s, id)
			s.watch(10 * time.Second)
			s.silence("a")
		}},
		"libvirtd restarts": {want: "no longer reports", happen: func(s *site, id string) {
			crash(s, id)
			s.watch(10 * time.Second)
			s.claim("a", instancemonitor.Domain{ID: id, State: instancemonitor.ShutOff})
		}},
		"its host fails before the start": {want: "moved to b", happen: func(s *site, id string) {
			crash(s, id)
			s.watch(10 * time.Second)
			time.Sleep(10 * time.Second)
			s.evacuate(id, novasim.HostChange{Power: "off"})
			s.hosts["a"].Off, s.hosts["a"].Healthy = true, false
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, c.batch, func(s *site) {
				id := s.ids[0]
				c.happen(s, id)
				s.watch(30 * time.Second)
				if c.want == starts {
					if !s.runs(id) || s.starts.Load() != 1 {
						t.Fatalf("after %d starts: %+v, %+v", s.starts.Load(), s.Instance(id), s.watch(grace))
					}
					return
				}
				entries := s.watch(5 * time.Minute)
				switch {
				case s.starts.Load() > 0:
					t.Error("it is started")
				case c.want == isSilent && len(entries) > 0:
					t.Errorf("it is named: %s", entries[0].WaitingFor)
				case c.want != isSilent:
					if e := s.entry("a", status.Crashed, c.want); !e.NeedsOperator(time.Now()) || e.GuestsDown != 1 {
						t.Errorf("the entry is %+v", e)
					}
				}
			})
		})
	}
}

func (s *site) selectAggregate(host string) {
	s.SetAggregate(nova.Aggregate{Name: "ha", Hosts: []string{host}})
	s.rules = "restart aggregate:ha"
	s.failOver()
}

// evacuate has an instance evacuated from a to b, after a change of a.
func (s *site) evacuate(id string, change novasim.HostChange) {
	s.must(s.ChangeHost("a", change))
	s.must(s.SetService("a", nova.ServiceChange{ForcedDown: new(true)}))
	s.must(s.Evacuate(id, "b", false, "req-evacuate"))
}

func TestACrashLoopEndsWithAPageWhoeverCounts(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		id := s.ids[0]
		for range 3 { // these are not ours
			s.must(s.ShutDown(id))
			s.must(s.Start(id, "req-user"))
		}
		for range maxPerInstance {
			s.must(s.Crash(id))
			s.watchQuietly(30 * time.Second)
			s.failOver()
		}
		s.must(s.Crash(id))
		s.watch(20 * time.Second)
		s.entry("a", status.Crashed, "restarted 3 times")
		s.watch(2 * time.Hour)
		if s.entry("a", status.Crashed, "restarted 3 times"); s.starts.Load() != maxPerInstance {
			t.Errorf("%d starts", s.starts.Load())
		}
		s.must(s.Start(id, "req-operator"))
		s.watchQuietly(time.Minute)
	})
}

func TestEachCrashIsOneEventEvenIfTheGuestIsNeverSeenRunning(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		for range maxPerInstance + 1 {
			s.must(s.Crash(s.ids[0]))
			s.watch(20 * time.Second)
		}
		s.watch(time.Hour)
		s.failOver()
		runs := map[string]bool{}
		for _, c := range s.crashes {
			runs[c.Run] = true
		}
		if len(s.crashes) != 5 || len(runs) != 4 || s.crashes[3].Preexisting || !s.crashes[4].Preexisting {
			t.Errorf("the events are %+v", s.crashes)
		}
	})
}

func TestAVictimStopsTheRestartsOfItsHost(t *testing.T) {
	onSite(t, novasim.Batch{Count: 3}, func(s *site) {
		culprit, victim, bystander := s.ids[0], s.ids[1], s.ids[2]
		s.must(s.SetTags(victim, "leave"))
		s.must(s.Crash(culprit))
		s.watch(20 * time.Second)
		s.must(s.Crash(bystander)) // in the same second as the restart
		s.must(s.Crash(victim))
		s.failOver()
		s.watch(20 * time.Second)
		e := s.entry("a", status.Crashed, "soon after the restart of")
		if e.GuestsDown != 2 || s.starts.Load() != 1 {
			t.Errorf("%d starts, and the entry %+v", s.starts.Load(), e)
		}
		s.must(s.Start(bystander, "req-operator"))
		s.watch(10 * time.Minute)
		s.must(s.Crash(bystander))
		s.watch(30 * time.Second)
		s.entry("a", status.Crashed, "restarts have stopped after the crash of")
		s.watch(time.Hour)
		s.watchQuietly(time.Minute)
		if !s.runs(bystander) || s.runs(victim) {
			t.Errorf("an hour later: %+v", s.State().Instances)
		}
	})
}

func TestGuestsThatCrashTogetherAreStartedOneByOne(t *testing.T) {
	onSite(t, novasim.Batch{Count: maxPerHost + 2}, func(s *site) {
		for _, id := range s.ids {
			s.must(s.Crash(id))
		}
		for range 30 {
			before := s.starts.Load()
			if s.watch(roundInterval); s.starts.Load() > before+1 {
				t.Fatalf("%d starts in one round", s.starts.Load()-before)
			}
		}
		if e := s.entry("a", status.Crashed, "has had 10 restarts"); e.GuestsDown != 2 || s.starts.Load() != maxPerHost {
			t.Errorf("%d starts, and the entry %+v", s.starts.Load(), e)
		}
	})
}

func TestNoGuestIsStartedUntilTheLastCrashIsDated(t *testing.T) {
	onSite(t, novasim.Batch{Count: 3}, func(s *site) {
		s.must(s.Crash(s.ids[0]))
		s.must(s.Crash(s.ids[1]))
		s.watch(20 * time.Second)
		s.must(s.Crash(s.ids[2]))
		if s.watch(5 * time.Minute); s.starts.Load() != 1 {
			t.Errorf("%d starts", s.starts.Load())
		}
	})
}

func TestAStartThatMayHaveReachedNovaIsNotRepeated(t *testing.T) {
	for kind, repeated := range map[error]bool{nova.ErrNotSent: true, nova.ErrUnknownOutcome: false, nova.ErrRefused: false} {
		onSite(t, novasim.Batch{}, func(s *site) {
			s.startErr = &nova.Error{Op: "start", Kind: kind, Message: "it went wrong"}
			s.must(s.Crash(s.ids[0]))
			s.watch(3 * time.Minute)
			if s.entry("a", status.Crashed, "it went wrong"); s.starts.Load() > 1 != repeated {
				t.Errorf("%v: %d starts", kind, s.starts.Load())
			}
		})
	}
}

// Nova defines the domain anew for a start, so libvirt no longer reports the crash.
func TestAStartThatFailsPages(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		id := s.ids[0]
		s.must(s.Crash(id))
		s.watch(20 * time.Second)
		s.claim("a", instancemonitor.Domain{ID: id, State: instancemonitor.ShutOff})
		s.must(s.ResetState(id, "error", ""))
		s.watch(3 * time.Minute)
		s.entry("a", status.Crashed, "its start has failed")
	})
}

func TestEachOutcomeHasAnExplanation(t *testing.T) {
	h := &host{name: "a"}
	for o := ready; o <= hostHasVictim; o++ {
		if text := crashMessage(h, &crash{id: "ID"}, because(o)).String(); strings.Contains(text, "because .") {
			t.Errorf("outcome %d: %s", o, text)
		}
	}
}

// Nova then has the instance stopped, without a stop among its actions.
func TestConfirmingAResizeEndsNoPage(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		id := s.ids[0]
		s.must(s.Stop(id, "req-user"))
		s.must(s.Start(id, "req-user"))
		s.must(s.Resize(id, "b", "req-user"))
		s.watchQuietly(5 * time.Minute)
		s.must(s.Crash(id))
		s.watch(time.Minute)
		s.entry("b", status.Crashed, "state resized")
		s.must(s.ConfirmResize(id, "req-user"))
		s.watch(5 * time.Minute)
		s.entry("b", status.Crashed, "openstack server start")
		s.failOver()
		s.entry("b", status.Crashed, "openstack server start")
		s.must(s.Start(id, "req-operator"))
		s.watchQuietly(time.Minute)
		if s.starts.Load() > 0 {
			t.Error("it is started")
		}
	})
}
