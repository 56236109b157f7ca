package reconnect

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Results of compute-1's connection on a controller, as Pacemaker 2.1.5 records them.
const (
	opRunning     = `<lrm_rsc_op operation="monitor" interval="3000" call-id="2" rc-code="0"/>`
	opNotRunning  = `<lrm_rsc_op operation="monitor" interval="0" call-id="1" rc-code="7"/>`
	opTimedOut    = `<lrm_rsc_op operation="monitor" interval="3000" call-id="3" rc-code="1"/>`
	opStarting    = `<lrm_rsc_op operation="start" interval="0" call-id="-1" rc-code="193"/>`
	opStartFailed = `<lrm_rsc_op operation="start" interval="0" call-id="4" rc-code="2" exit-reason="Key was rejected"/>`
	opInactive    = `<lrm_rsc_op operation="monitor" interval="3000" call-id="5" rc-code="7" exit-reason="inactive"/>`
	opMigrated    = `<lrm_rsc_op operation="migrate_to" interval="0" call-id="3" rc-code="0"/>`
	opStopped     = `<lrm_rsc_op operation="stop" interval="0" call-id="5" rc-code="0"/>`
)

// site is a cluster with the controllers 1 to 3, and compute-1, which is connected to ctl2.
type site struct {
	*testing.T
	watcher    *Watcher
	now        time.Time
	membership cluster.Membership
	join       map[int]string
	ops        map[int]string
	hostJoined bool
	fencing    []string
	until      time.Time // of the pause
	found      probeState
	calls      []string
}

func newSite(t *testing.T) *site {
	s := &site{
		T: t, now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), hostJoined: true, found: unanswered,
		membership: cluster.Membership{Quorum: true, IDs: []string{"1", "2", "3"}},
		join:       map[int]string{1: "member", 2: "member", 3: "member"},
		ops:        map[int]string{1: opNotRunning, 2: opRunning, 3: opNotRunning},
	}
	s.startSupervisor()
	s.expect(time.Second)
	return s
}

func (s *site) startSupervisor() {
	log := logrus.New()
	log.SetOutput(io.Discard)
	s.watcher = New(s, logrus.NewEntry(log))
	s.watcher.now = func() time.Time { return s.now }
	s.watcher.probe = func(context.Context, string) probe { return siteProbe{s, s.now} }
}

// expect polls for a while, and compares what the watcher has changed meanwhile.
func (s *site) expect(d time.Duration, want ...string) {
	s.Helper()
	s.calls = nil
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(urgentTick) {
		if _, err := s.watcher.poll(s.Context()); err != nil {
			s.Fatal(err)
		}
	}
	if !slices.Equal(s.calls, want) {
		s.Fatalf("the watcher did %q, and should have done %q", s.calls, want)
	}
}

// loseController has ctl2 die, and its fencing begin.
func (s *site) loseController() {
	s.membership.IDs, s.fencing = []string{"1", "3"}, []string{"ctl2"}
}

func (s *site) Membership(context.Context) (cluster.Membership, error) { return s.membership, nil }
func (s *site) BeingFenced(context.Context) ([]string, error)          { return s.fencing, nil }

func (s *site) CIB(context.Context) ([]byte, error) {
	connection := `<primitive id="compute-1"></primitive>`
	if !s.until.IsZero() {
		connection = pauseXML("compute-1", s.until)
	}
	cib := `<cib><configuration><resources><primitive class="ocf" provider="pacemaker" type="remote"` +
		connection[len("<primitive"):] + `</resources></configuration><status>`
	for n := 1; n <= 3; n++ {
		cib += fmt.Sprintf(`<node_state id="%d" uname="ctl%[1]d" in_ccm="true" join="%s"><lrm><lrm_resources>`+
			`<lrm_resource id="compute-1">%s</lrm_resource></lrm_resources></lrm></node_state>`, n, s.join[n], s.ops[n])
	}
	return fmt.Appendf(nil, `%s<node_state id="compute-1" uname="compute-1" remote_node="true" in_ccm="%v"/></status></cib>`,
		cib, s.hostJoined), nil
}

func (s *site) Pause(_ context.Context, _ string, until time.Time) error {
	s.calls, s.until = append(s.calls, "pause"), until
	return nil
}

func (s *site) Resume(context.Context, string) error {
	s.calls, s.until = append(s.calls, "resume"), time.Time{}
	return nil
}

func (s *site) CleanUp(context.Context, string, string) error {
	s.calls, s.ops[3] = append(s.calls, "clean up"), opNotRunning
	return nil
}

type siteProbe struct {
	site  *site
	began time.Time
}

func (p siteProbe) state() probeState  { return p.site.found }
func (p siteProbe) age() time.Duration { return p.site.now.Sub(p.began) }
func (p siteProbe) stop()              {}

func TestPauseLastsUntilTheHostAnswers(t *testing.T) {
	for name, failure := range map[string]string{
		"failed": opStartFailed, "stopped": opStartFailed + opStopped, "monitored": opStartFailed + opInactive,
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.loseController()
			s.ops[3] = opMigrated + opStarting // it ran there once
			s.expect(blockedAfter)
			s.expect(time.Second, "pause")
			s.ops[2], s.ops[3], s.fencing = "", failure, nil
			s.expect(55 * time.Second)
			s.found = answered
			s.expect(time.Second, "clean up", "resume")
			if s.watcher.active {
				t.Error("the watcher goes on reading the CIB")
			}
		})
	}
}

func TestPauseIsOnlyForABlockedHostOfALostController(t *testing.T) {
	for name, change := range map[string]func(*site){
		"the host answers":               func(s *site) { s.found = answered },
		"the host is dead":               func(s *site) { s.found = unreachable },
		"the host is slow to accept":     func(s *site) { s.found = connecting },
		"another controller has it":      func(s *site) { s.ops[1], s.ops[2] = opRunning, opNotRunning },
		"another controller has lost it": func(s *site) { s.ops[1], s.ops[2] = opTimedOut, opNotRunning },
		"it was disconnected before":     func(s *site) { s.ops[2], s.hostJoined = opStopped, false },
		"this partition has no quorum":   func(s *site) { s.membership.Quorum = false },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.loseController()
			change(s)
			s.expect(2 * Limit)
		})
	}
}

func TestPauseWaitsForTheFencingOfTheController(t *testing.T) {
	for name, then := range map[string]func(*site){
		"it has begun": func(s *site) { s.fencing = []string{"ctl2"} },
		"it has ended": func(s *site) { s.ops[2] = "" },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.loseController()
			s.fencing = []string{"compute-7"}
			s.expect(10 * time.Second)
			then(s)
			s.expect(urgentTick, "pause")
		})
	}
}

func TestPauseIgnoresOldResultsOfARebootedController(t *testing.T) {
	s := newSite(t)
	s.loseController()
	s.expect(urgentTick)
	s.membership.IDs, s.join[2] = []string{"1", "2", "3"}, "down"
	s.expect(2*time.Second, "pause")
}

func TestPauseEnds(t *testing.T) {
	paused := func(t *testing.T) *site {
		s := newSite(t)
		s.loseController()
		s.expect(2*time.Second, "pause")
		s.ops[2], s.ops[3] = "", opStartFailed
		return s
	}
	t.Run("when the host dies, and its failure stays", func(t *testing.T) {
		s := paused(t)
		s.found = unreachable
		s.expect(urgentTick, "resume")
	})
	t.Run("at the limit, for good", func(t *testing.T) {
		s := paused(t)
		s.expect(Limit - 2*time.Second)
		s.expect(Limit, "resume")
	})
	t.Run("by a supervisor that started later", func(t *testing.T) {
		s := paused(t)
		s.startSupervisor()
		s.found = answered
		s.expect(time.Second, "clean up", "resume")
	})
	t.Run("for good, if another supervisor ends it", func(t *testing.T) {
		s := paused(t)
		s.startSupervisor()
		s.expect(10 * time.Second)
		s.until = time.Time{}
		s.expect(Limit)
	})
}

func TestPollIsRareWhileAlertsArrive(t *testing.T) {
	s := newSite(t)
	next := func(want time.Duration) {
		t.Helper()
		if got, err := s.watcher.poll(t.Context()); got != want || err != nil {
			t.Fatalf("the next poll is in %v, and should be in %v: %v", got, want, err)
		}
	}
	next(noAlertsTick)
	s.watcher.Alerted()
	next(urgentTick)
	s.now = s.now.Add(timing.AlertSettling)
	next(idleTick)
	s.found = answered
	s.loseController() // without an alert
	next(urgentTick)
	next(noAlertsTick)
}

func TestTheStateNeedsAStatus(t *testing.T) {
	if s, err := parseState([]byte("<cib><configuration/></cib>"), nil); err == nil {
		t.Errorf("a CIB without a status is read as %+v", s)
	}
}
