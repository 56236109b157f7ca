package bmcproof

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// answerTime is how long the fake devices take, and soon how long a proof that is due at once takes to be noted.
const (
	answerTime = roundInterval + time.Second
	soon       = writeInterval + 2*roundInterval + answerTime
)

// fakeSite is a cluster whose hosts n0, n1 and so on have their own BMCs.
type fakeSite struct {
	instancemonitor.Monitors
	t *testing.T

	mu    sync.Mutex
	hosts []*fakeHost
	note  string
	// writes counts the changes of note. asking counts the queries under way.
	writes, asking, mostAsking int
	lacksQuorum                bool
}

type fakeHost struct {
	Host
	level bmc.Level
	// isDead may be true before a round of the monitors has changed Answers. meanwhile happens during the next query.
	isDead    bool
	meanwhile func(*fakeHost)
	askedAt   []time.Time
}

func inSite(t *testing.T, hosts int, test func(*fakeSite)) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeSite{t: t}
		for n := range hosts {
			name, id := fmt.Sprint("n", n), bmc.UUID{0xaa, byte(n)}
			s.hosts = append(s.hosts, &fakeHost{level: on(id), Name: name, Fingerprint: "first", Answers: true,
				Machine: instancemonitor.Machine{UUID: id.String(), BootID: "first"}})
		}
		test(s)
	})
}

func (s *fakeSite) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// change changes n0, and lets time pass.
func (s *fakeSite) change(wait time.Duration, do func(*fakeHost)) {
	s.locked(func() { do(s.hosts[0]) })
	synctest.Sleep(wait)
}

func (s *fakeSite) host(name string) *fakeHost {
	return s.hosts[slices.IndexFunc(s.hosts, func(h *fakeHost) bool { return "node "+h.Name == name || h.Name == name })]
}

func (s *fakeSite) site() (site Site) {
	s.locked(func() {
		site.Note = s.note
		for _, h := range s.hosts {
			site.Hosts = append(site.Hosts, h.Host)
		}
	})
	return site
}

func (s *fakeSite) Ask(_ context.Context, q bmc.Question) (answer bmc.Answer, _ error) {
	s.locked(func() {
		h := s.host(q.Node)
		s.asking++
		s.mostAsking, h.askedAt, answer.Levels = max(s.mostAsking, s.asking), append(h.askedAt, time.Now()), []bmc.Level{h.level}
		if meanwhile := h.meanwhile; meanwhile != nil {
			h.meanwhile = nil
			meanwhile(h)
		}
	})
	time.Sleep(answerTime)
	s.locked(func() { s.asking-- })
	return answer, nil
}

func (s *fakeSite) Report(_ context.Context, key string) (report instancemonitor.Report, err error) {
	s.locked(func() {
		if report.Machine = s.host(key).Machine; s.host(key).isDead {
			report, err = instancemonitor.Report{}, instancemonitor.ErrSilent
		}
	})
	return report, err
}

func (s *fakeSite) ReplaceNote(_ context.Context, _, old, value string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.note != old {
		return store.ErrConflict
	}
	s.note = value
	s.writes++
	return nil
}

func (s *fakeSite) ensureQuorum(context.Context) (err error) {
	s.locked(func() {
		if s.lacksQuorum {
			err = errors.New("no quorum")
		}
	})
	return err
}

func (s *fakeSite) newProver(node string) *Prover {
	logger := logrus.New()
	logger.SetOutput(io.Discard)
	return &Prover{Node: node, Site: s.site, Cluster: s, Monitors: s, EnsureQuorum: s.ensureQuorum, Now: time.Now,
		Log: logrus.NewEntry(logger)}
}

// start runs a Prover until the test ends, or until stop.
func (s *fakeSite) start(node string) (p *Prover, stop func()) {
	p = s.newProver(node)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { p.Run(ctx) })
	s.t.Cleanup(running.Wait)
	synctest.Sleep(soon)
	return p, func() { cancel(); running.Wait() }
}

// expect checks the standing of n0, and the findings: "", "warning", or a part of the one critical entry.
func (s *fakeSite) expect(p *Prover, standing Standing, finding string) {
	s.t.Helper()
	found, got := p.Findings(), ""
	for _, e := range found.Entries {
		if got += e.WaitingFor; e.Urgency != record.ActionRequired {
			s.t.Errorf("the entry does not page: %+v", e)
		}
	}
	if len(found.Mismatched) > 0 {
		got += "warning"
	}
	if p.Standing("n0") != standing || !strings.Contains(got, finding) || (got == "") != (finding == "") {
		s.t.Errorf("%s: got %+v and %q, want %+v and %q", p.Node, p.Standing("n0"), got, standing, finding)
	}
}

func TestProofsAreFewAndSpreadOverTheHour(t *testing.T) {
	inSite(t, 100, func(s *fakeSite) {
		p, stop := s.start("ctl1")
		synctest.Sleep(100*answerTime/maxProofs + soon)
		firstWrites := s.writes
		synctest.Sleep(2 * time.Hour)
		stop()
		perMinute := map[time.Time]int{}
		for _, h := range s.hosts {
			if p.Standing(h.Name) != proven || len(h.askedAt) < 3 || len(h.askedAt) > 4 {
				t.Errorf("%s has %+v after the queries at %v", h.Name, p.Standing(h.Name), h.askedAt)
			}
			for n, at := range h.askedAt[1:] {
				minute := at.Truncate(time.Minute)
				if perMinute[minute]++; perMinute[minute] > 8 || at.Sub(h.askedAt[n]) > time.Hour+soon {
					t.Errorf("%s is asked at %v, as number %d in that minute", h.Name, h.askedAt, perMinute[minute])
				}
			}
		}
		if s.mostAsking != maxProofs || firstWrites > 9 || s.writes != firstWrites || strings.Count(s.note, " ") != 99 {
			t.Errorf("%d queries at once, and %d writes, %d of them at first: %s", s.mostAsking, s.writes, firstWrites, s.note)
		}
	})
}

func TestStandingFollowsTheHostAndItsDevices(t *testing.T) {
	const tick, hour = roundInterval, time.Hour + soon
	dies := func(h *fakeHost) {
		h.isDead, h.Answers, h.Machine, h.level = true, false, instancemonitor.Machine{}, off()
	}
	boots := func(h *fakeHost) { h.Machine.BootID, h.level = "next", silent }
	duringNextProof := func(do func(*fakeHost)) func(*fakeHost) {
		return func(h *fakeHost) { h.level, h.meanwhile = off(), do }
	}
	for name, c := range map[string]struct {
		change   func(*fakeHost)
		wait     time.Duration
		standing Standing
		finding  string
	}{
		"it dies":                 {dies, 3 * hour, proven, ""},
		"it dies during a proof":  {duringNextProof(func(h *fakeHost) { h.isDead = true }), 3 * hour, proven, ""},
		"it boots during a proof": {duringNextProof(boots), hour, proven, ""},
		"its BMC falls silent":    {func(h *fakeHost) { h.level = silent }, 3 * hour, proven, ""},
		"its BMC says off":        {func(h *fakeHost) { h.level = off() }, hour, Standing{}, "as off"},
		"its address is taken":    {func(h *fakeHost) { h.level = on(strangers) }, hour, Standing{}, "matched before"},
		"it gets a neighbour's BMC": {func(h *fakeHost) { h.Fingerprint, h.level = "next", on(bmc.UUID{0xaa, 1}) },
			tick + 2*answerTime, Standing{}, "the BMC of n1"},
		"it gets a silent BMC":               {func(h *fakeHost) { h.Fingerprint, h.level = "next", silent }, tick, Standing{}, ""},
		"it gets a device after it has died": {func(h *fakeHost) { dies(h); h.Fingerprint = "next" }, tick, Standing{}, ""},
		"it loses its devices":               {func(h *fakeHost) { h.Fingerprint = "" }, hour, Standing{}, ""},
		"its device changes during a proof": {func(h *fakeHost) {
			h.meanwhile = func(h *fakeHost) { h.Fingerprint, h.level = "next", silent }
		}, hour, Standing{}, ""},
		"it gets a mainboard": {func(h *fakeHost) { h.Machine.UUID, h.level = ours.String(), on(ours) }, soon, proven, ""},
		"it gets one whose BMC has its own UUID": {func(h *fakeHost) { h.Machine.UUID, h.level = ours.String(), on(strangers) },
			soon, Standing{}, "warning"},
		"its monitor is of 0.9.0": {func(h *fakeHost) { h.Machine = instancemonitor.Machine{} }, soon, saidOn, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, 2, func(s *fakeSite) {
				p, _ := s.start("ctl1")
				s.expect(p, proven, "")
				s.change(c.wait, c.change)
				s.expect(p, c.standing, c.finding)
			})
		})
	}
}

func TestHostThatAnswersLateMayShowThatAUUIDIsShared(t *testing.T) {
	inSite(t, 2, func(s *fakeSite) {
		twin := s.hosts[1]
		twin.Answers, twin.Machine, twin.level = false, s.hosts[0].Machine, s.hosts[0].level
		p, _ := s.start("ctl1")
		s.expect(p, proven, "")
		s.change(roundInterval, func(*fakeHost) { twin.Answers = true })
		s.expect(p, saidOn, "")
	})
}

func TestSilentBMCIsAskedAgainSoonButRarely(t *testing.T) {
	inSite(t, 1, func(s *fakeSite) {
		s.hosts[0].level = silent
		p, _ := s.start("ctl1")
		synctest.Sleep(time.Hour)
		s.expect(p, Standing{}, "")
		s.change(lastRetry+soon, func(h *fakeHost) {
			if h.level = on(); len(h.askedAt) > 10 || h.askedAt[1].Sub(h.askedAt[0]) > firstRetry+soon {
				t.Errorf("it was asked at %v", h.askedAt)
			}
		})
		s.expect(p, saidOn, "")
	})
}

func TestMatchAndCriticalFaultOutlastTheSupervisors(t *testing.T) {
	inSite(t, 1, func(s *fakeSite) {
		own := s.hosts[0].level
		_, stop := s.start("ctl1")
		stop()
		s.change(0, func(h *fakeHost) { h.Fingerprint, h.level = "next", on(strangers) })
		p, stop := s.start("ctl1")
		s.expect(p, Standing{}, "matched before")
		stop()

		s.change(0, func(h *fakeHost) { h.level = silent })
		s.expect(s.newProver("ctl2"), Standing{}, "matched before")
		p, _ = s.start("ctl1")
		synctest.Sleep(2 * time.Hour)
		s.expect(p, Standing{}, "matched before")

		s.change(soon, func(h *fakeHost) { h.Fingerprint, h.level = "first", own })
		s.expect(p, proven, "")
		s.locked(func() {
			if want := "n0," + s.hosts[0].Machine.UUID; s.note != want {
				t.Errorf("the note is %q, want %q", s.note, want)
			}
		})
	})
}

func TestSupervisorsShareAFaultAndItsEnd(t *testing.T) {
	inSite(t, 1, func(s *fakeSite) {
		own := s.hosts[0].level
		first, _ := s.start("ctl1")
		second, _ := s.start("ctl2")
		// Only the first of them gets this answer.
		s.change(0, func(h *fakeHost) { h.level, h.meanwhile = off(), func(h *fakeHost) { h.level = silent } })
		synctest.Sleep(time.Hour + soon)
		s.expect(first, Standing{}, "as off")
		s.expect(second, Standing{}, "as off")
		s.change(lastRetry+soon, func(h *fakeHost) { h.level = own })
		s.expect(first, proven, "")
		s.expect(second, proven, "")
		synctest.Sleep(2 * time.Hour)
		s.locked(func() {
			if s.writes != 3 {
				t.Errorf("writes of the note: got %d, want 3", s.writes)
			}
		})
	})
}

func TestAnotherSupervisorsFaultCountsOnlyWhileItIsNoted(t *testing.T) {
	inSite(t, 1, func(s *fakeSite) {
		p, _ := s.start("ctl1")
		s.change(0, func(h *fakeHost) { h.level, s.note = silent, s.note+",says_off,first" })
		s.expect(p, Standing{}, "as off")
		synctest.Sleep(2 * time.Hour)
		s.change(time.Hour, func(h *fakeHost) { s.note = "n0," + h.Machine.UUID })
		s.expect(p, Standing{}, "")
	})
}

func TestDeletingTheNoteLeavesAWarning(t *testing.T) {
	inSite(t, 2, func(s *fakeSite) {
		p, _ := s.start("ctl1")
		s.change(time.Hour+soon, func(h *fakeHost) { h.level = on(strangers) })
		s.change(lastRetry+soon, func(*fakeHost) { s.note = "" })
		s.expect(p, Standing{}, "warning")
		s.locked(func() {
			if want := "n1," + s.hosts[1].Machine.UUID; s.note != want {
				t.Errorf("the note is %q, want %q", s.note, want)
			}
		})
	})
}

func TestFaultShowsButIsNotWrittenWithoutQuorum(t *testing.T) {
	inSite(t, 1, func(s *fakeSite) {
		s.hosts[0].level, s.lacksQuorum = off(), true
		p, _ := s.start("ctl1")
		s.expect(p, Standing{}, "as off")
		s.change(soon, func(*fakeHost) {
			if s.lacksQuorum = false; s.writes > 0 {
				t.Errorf("it has written %q", s.note)
			}
		})
		s.expect(s.newProver("ctl2"), Standing{}, "as off")
	})
}
