package drain

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// noBytes is a policy that hides the bytes of the migrations.
var noBytes = api.Fault{Match: api.Match{Path: "/servers/.*/migrations$"}, Status: http.StatusForbidden}

// slowLanding keeps a migration's record running for long after its bytes have ceased to change.
const slowLanding = maxSilence + time.Minute

// addBusy adds a guest whose migration does not converge, and that is tried first. It leaves the limit to Nova.
func (s *site) addBusy() string {
	s.options.Timeout = 0
	return s.add(batch{Name: "db", MigrationFault: novasim.MigrationStalls})
}

// onMigration calls do once, when the cloud has a number of records, and the last one is running.
func (s *site) onMigration(number int, do func()) {
	s.onRequest = func(*http.Request) {
		if all := s.records(); len(all) == number && all[number-1] == nova.StatusRunning {
			s.onRequest = func(*http.Request) {}
			do()
		}
	}
}

func (s *site) transcript() string {
	return strings.Join(s.said, "") + s.last.Report().ResultText(screen.Terminal{Width: 100})
}

func TestABusyGuestGivesWayAndGetsOneMoreTry(t *testing.T) {
	simulate(t, func(s *site) {
		id := s.addBusy()
		s.add(batch{Count: 2})
		s.onMigration(4, func() {
			s.after(5*time.Minute, func() error { return s.AbortMigration(id, 4, false, "") }) // Nova's own limit
		})
		s.drain(ErrNotEmpty, "blocks:aborted moved moved")
		s.is("migrations", s.records(), "[cancelled completed completed cancelled]")
		s.is("actions", s.actions(id), "[live-migration live_migration_cancel live-migration]")
		golden.Compare(s.T, "testdata/busy.golden", s.transcript())
	})
}

func TestABusyGuestIsAbortedOnlyForAGuestThatWouldGoFirst(t *testing.T) {
	onOtherSource := func(i *instance) { i.Host, i.source = "b", "b" }
	queued := func(i *instance) { migrating(i); withRecord(nova.StatusQueued)(i) }
	for name, c := range map[string]struct {
		other    instance
		parallel int
		aborts   bool
	}{
		"it waits":                      {running(), 1, true},
		"it is in Nova's queue":         {running(queued), 2, true},
		"it waits for the server group": {running(onOtherSource, func(i *instance) { i.group = "g" }), 1, true},
		"it has gone down":              {running(hasLeft, func(i *instance) { i.wentDown = true }), 1, true},
		"it begins anyway":              {running(), 2, false},
		"it is in another host's queue": {running(onOtherSource, queued), 1, false},
		"it has moved":                  {running(hasLeft), 1, false},
		"it cannot move":                {running(func(i *instance) { i.PowerState = nova.PowerPaused }), 1, false},
		"it would move last":            {running(func(i *instance) { i.mayGoDown = true }), 1, false},
		"it has given way itself":       {running(func(i *instance) { i.firstTry.stall = NotConverging }), 1, false},
	} {
		busy := running(stalled, func(i *instance) { i.ID, i.group, i.limits = "db", "g", Limits{} })
		if got := len(decide([]instance{busy, c.other}, c.parallel).abort) > 0; got != c.aborts {
			t.Errorf("%s: aborted: %v, want %v", name, got, c.aborts)
		}
	}
}

func TestALoneBusyGuestRunsUntilNovasLimit(t *testing.T) {
	simulate(t, func(s *site) {
		id := s.addBusy()
		s.after(5*time.Minute, func() error { return s.AbortMigration(id, 1, false, "") })
		s.drain(ErrNotEmpty, "blocks:aborted")
		s.is("actions", s.actions(id), "[live-migration]")
		golden.Compare(s.T, "testdata/alone.golden", s.transcript())
	})
}

func TestASecondTryWaitsForAllOthersAndMayComplete(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.Parallel = 2
		id := s.addBusy()
		s.add(batch{Count: 3})
		s.onMigration(5, func() {
			// The first two are requested at once, so Nova may record either first.
			s.is("migrations", slices.Sorted(slices.Values(s.records())), "[cancelled completed completed completed running]")
			s.is("the last one", s.Migrations("")[4].Instance, id)
			s.must(s.SetMigrationFault(id, ""))
		})
		s.drain(nil, "moved moved moved moved")
		s.is("failing hosts", s.last.Report().FailingHosts, "[]")
	})
}

func TestASecondTryGetsItsRoomBeforeAnInstanceThatMayGoDown(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.Timeout = 0
		id := s.add(batch{Name: "db"})
		s.add(batch{})
		s.allowDown("name:vm-*")
		s.SetArrivalFault("b", novasim.ArrivalIsSilent)
		s.drainFor(10*time.Minute, nil, "moved moved")
		s.is("the second migration", s.Migrations("")[1].Instance, id)
	})
}

func TestAnOperatorsTimeoutEndsTheSecondTry(t *testing.T) {
	simulate(t, func(s *site) {
		s.addBusy()
		s.SetArrivalFault("b", novasim.ArrivalIsSilent)
		s.options.Timeout = maxSilence + time.Minute
		s.drain(ErrNotEmpty, "blocks:aborted")
		s.is("migrations", s.records(), "[cancelled cancelled]")
	})
}

func TestASecondTryNeedsAGuestThatIsConfirmedToRun(t *testing.T) {
	simulate(t, func(s *site) {
		s.addBusy()
		s.SetArrivalFault("b", novasim.ArrivalIsSilent)
		s.must(s.addFault(api.Fault{Match: api.Match{Kind: "diagnostics"}, Status: http.StatusConflict}))
		s.drainFor(10*time.Minute, ErrNotEmpty, "blocks:failed")
		s.is("migrations", s.records(), "[cancelled]")
	})
}

func TestASilentMigrationIsAbortedEvenIfItMayBeForced(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.Timeout, s.options.ForcesCompletion = 0, true
		id := s.add(batch{Count: 2})
		s.SetArrivalFault("b", novasim.ArrivalIsSilent)
		s.drainFor(10*time.Minute, nil, "moved moved")
		s.is("migrations", s.routes(), "[b:cancelled c:completed c:completed]")
		s.is("actions", s.actions(id), "[live-migration live_migration_cancel live-migration]")
		golden.Compare(s.T, "testdata/silent.golden", s.transcript())
	})
}

func TestALongMigrationThatAdvancesIsLeftAlone(t *testing.T) {
	simulateWith(t, novasim.Config{MoveTime: 8 * time.Minute}, func(s *site) {
		s.options.Timeout, s.options.ForcesCompletion = 0, true
		id := s.add(batch{})
		s.drain(nil, "moved")
		s.is("actions", s.actions(id), "[live-migration]")
	})
}

func TestAForcedMigrationCompletesAndIsNeverAborted(t *testing.T) {
	for name, hasPostCopy := range map[string]bool{"by a pause": false, "in post-copy": true} {
		t.Run(name, func(t *testing.T) {
			simulateWith(t, novasim.Config{LandTime: slowLanding, PostCopy: hasPostCopy}, func(s *site) {
				id := s.addBusy()
				s.options.ForcesCompletion = true
				s.must(s.addFault(api.Fault{Match: api.Match{Path: "/migrations/1/action"}, Cut: "after"}))
				s.drain(nil, "moved")
				s.is("an abort", slices.Contains(s.actions(id), "live_migration_cancel"), false)
			})
		})
	}
}

func TestAGuestThatIsLostAfterItsForcedMigrationEndsTheDrain(t *testing.T) {
	simulate(t, func(s *site) {
		s.withMonitors()
		s.options.ForcesCompletion = true
		id := s.addBusy()
		s.addBusy()
		s.onMigration(2, func() { s.must(s.Crash(id)) })
		s.drainFor(10*time.Minute, ErrHarm, "blocks:guest_down blocks:not_tried")
		s.is("migrations", s.records(), "[completed cancelled]")
		s.is("actions", s.actions(id), "[stop live_migration_force_complete live-migration]")
		golden.Compare(s.T, "testdata/forced.golden", s.transcript())
	})
}

func TestARefusedForceIsFollowedByAnAbort(t *testing.T) {
	simulate(t, func(s *site) {
		id := s.addBusy()
		s.add(batch{})
		s.options.ForcesCompletion = true
		s.must(s.addFault(api.Fault{Match: api.Match{Path: "/migrations/.*/action"}, Status: http.StatusForbidden}))
		s.onMigration(2, func() { s.must(s.SetMigrationFault(id, "")) })
		s.drainFor(10*time.Minute, nil, "moved moved")
		s.is("migrations", s.records(), "[cancelled completed completed]")
	})
}

func TestAMigrationThatMayBeInPostCopyIsNotAborted(t *testing.T) {
	force := func(s *site, id string) { s.onMigration(1, func() { s.must(s.ForceMigration(id, 1, "req-operator")) }) }
	for name, c := range map[string]struct {
		hasPostCopy bool
		prepare     func(s *site, id string)
	}{
		"its record says so":       {true, func(*site, string) {}},
		"somebody has forced it":   {false, force},
		"a monitor sees its guest": {false, func(s *site, _ string) { s.withMonitors() }},
		"its actions are unknown": {false, func(s *site, _ string) {
			s.must(s.addFault(api.Fault{Match: api.Match{Kind: "actions"}, Status: http.StatusServiceUnavailable}))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWith(t, novasim.Config{LandTime: slowLanding, PostCopy: c.hasPostCopy}, func(s *site) {
				s.options.Timeout = 2 * time.Minute
				c.prepare(s, s.add(batch{}))
				s.drain(nil, "moved")
				s.is("requests", s.api.Requests().Counts["action"], 1)
			})
		})
	}
}

func TestARepeatedCommandForcesTheMigrationThatItFinds(t *testing.T) {
	simulate(t, func(s *site) {
		s.addBusy()
		s.drainFor(5*time.Minute, context.DeadlineExceeded, "migrating")
		s.options.ForcesCompletion = true
		s.drainFor(10*time.Minute, nil, "moved")
		s.is("migrations", s.records(), "[completed]")
		s.is("it counts as forced", s.last.Report().Instances[0].IsForced, true)
	})
}

func stalled(i *instance) {
	migrating(i)
	withRecord(nova.StatusRunning)(i)
	i.progress.HasBytes = true
	i.gauge = gauge{isOfMemory: true, futileRounds: maxFutileRounds, futilePasses: throttlePasses}
	i.holdsUpOthers = true
	i.limits = Limits{ForcesCompletion: true}
}

func TestWhatBecomesOfAStalledMigration(t *testing.T) {
	for name, c := range map[string]struct {
		change           func(*instance)
		aborts, isForced bool
	}{
		"with the flag":    {func(*instance) {}, false, true},
		"without the flag": {func(i *instance) { i.limits = Limits{} }, true, false},
		"nobody waits": {func(i *instance) {
			i.limits, i.holdsUpOthers = Limits{}, false
		}, false, false},
		"nobody waits, with the flag": {func(i *instance) { i.holdsUpOthers = false }, false, true},
		"nobody waits, and it is silent": {func(i *instance) {
			i.holdsUpOthers, i.gauge.readAt = false, i.gauge.changedAt.Add(maxSilence)
		}, true, false},
		"its disks stall": {func(i *instance) { i.gauge.isOfMemory = false }, true, false},
		"its bytes stand still": {func(i *instance) {
			i.gauge.readAt = i.gauge.changedAt.Add(time.Minute)
		}, true, false},
		"its bytes are old": {func(i *instance) {
			i.progress, i.progressErr = nova.MigrationProgress{}, nova.ErrAnswered
		}, false, false},
		"it is overdue, and Nova has just ceased to list it": {func(i *instance) {
			i.progress, i.limits.Timeout, i.unchanged = nova.MigrationProgress{}, time.Minute, time.Hour
		}, false, false},
		"a force has no response, and its bytes stand still": {func(i *instance) {
			i.force, i.gauge.readAt = intervention{1, nova.ErrUnknownOutcome}, i.gauge.changedAt.Add(maxSilence)
		}, false, false},
		"an abort has no response": {func(i *instance) {
			i.abort = intervention{1, nova.ErrUnknownOutcome}
		}, true, false},
	} {
		i := running(stalled, c.change)
		if i.needsAbort() != c.aborts || i.needsForce() != c.isForced {
			t.Errorf("%s: aborted: %v, forced: %v, want %v and %v",
				name, i.needsAbort(), i.needsForce(), c.aborts, c.isForced)
		}
	}
}

// libvirt's job may vanish before Nova sees that it was aborted.
func TestAnAbortThatEndsAsFailedAlsoGivesWay(t *testing.T) {
	d, i := Drain{Now: time.Now}, running(withRecord(nova.StatusRunning))
	i.abort, i.abortedFor = intervention{count: 1}, NotConverging
	d.follow(&i, nova.Migration{ID: 1, Live: true, Dest: "b", Status: nova.StatusFailed})
	i.postponeIfGivenWay()
	if v := i.judge(); v.state != Waiting || !v.isPostponed() {
		t.Errorf("got %s:%s, want a second try", v.state, v.cause)
	}
}
