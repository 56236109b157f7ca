package evacuate

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// queued are the instances that may be sent between two polls.
func queued(l *Ledger) []string {
	var ids []string
	for _, send := range l.queue {
		ids = append(ids, send.ID)
	}
	return ids
}

// No query about an instance is sent between two polls. So
// an instance that may have a guest elsewhere is not sent then.
func TestWhatHasToBeAskedAboutIsSentAtALookOnly(t *testing.T) {
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed = true
		failed := server("d")
		failed.VMState = "error"
		s.Snapshot.Servers = []nova.Server{server("a"), server("b"), server("c"), failed, server("e")}
		before := evacuation(1, "d", "completed", "d1")
		before.Created = t0.Add(-time.Minute)
		before.Updated = t0.Add(-30 * time.Second)
		s.Snapshot.Evacuations = []nova.Migration{before}
	})
	situation := s.situation()
	l := NewLedger(policy)
	l.observePlan(Decide(situation, policy), situation)
	if !slices.Equal(queued(l), []string{"c", "e"}) {
		t.Errorf("the glances may send %v", l.queue)
	}
}

func TestResizedInstanceIsNotSentBetweenTwoPolls(t *testing.T) {
	confirming := policy
	confirming.ResetStates = []string{nova.VMResized}
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed = true
		s.Snapshot.Servers = []nova.Server{server("a"), server("b"), server("c"), server("d")}
		s.Snapshot.Servers[2].VMState = nova.VMResized
		s.Resizes = map[string]nova.Resize{"c": {Migration: nova.Migration{Source: "d1", Status: nova.StatusFinished}}}
	}).situation()
	l := NewLedger(confirming)
	l.observePlan(Decide(s, confirming), s)
	if got := queued(l); !slices.Equal(got, []string{"d"}) {
		t.Errorf("the queue: got %v, want only d", got)
	}
}

func TestASlotIsFreeWhenNovaRebuildsNoMore(t *testing.T) {
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed = true
		s.Snapshot.Servers = []nova.Server{server("a"), server("b"), server("c"), server("d")}
	})
	situation := s.situation()
	plan := Decide(situation, policy)
	l := NewLedger(policy)
	l.observePlan(plan, situation)
	for _, send := range plan.Send {
		l.send(Send{ID: send.ID}, s.Now)
	}
	if _, found := l.next(nil); found || l.maySend("a") || !l.Open() {
		t.Error("sent beyond the slots, or beside a request that is out")
	}
	l.answered(reply{id: "a"}, policy, s.Now)
	l.answered(reply{id: "b", err: &nova.Error{Kind: nova.ErrUnknownOutcome}}, policy, s.Now)
	later := s.Now.Add(10 * time.Second)
	l.observeRebuilding([]string{"a"}, later)
	if send, found := l.next(nil); found {
		t.Errorf("%s was sent while one is rebuilt and one may be", send.ID)
	}
	l.refused = false // Nova was polled
	l.observeRebuilding(nil, later)
	if send, _ := l.next([]string{"c"}); send.ID != "d" {
		t.Errorf("%q is sent; c is sent by somebody else", send.ID)
	}
	again := newScene(func(s *scene) {
		s.Now, s.Snapshot.Began, s.Snapshot.Servers = s.Now.Add(time.Hour), s.Now.Add(time.Hour), []nova.Server{server("b")}
	}).situation()
	learn := func() {
		again.Attempts = l.attempts
		l.attempts = UpdateAttempts(again, policy)
	}
	if learn(); l.maySend("b") || !l.Open() {
		t.Error("a request without an answer may hang for as long as Nova's database takes no writes, whatever that lists")
	}
	again.Writes.Since = again.Now
	if learn(); l.maySend("b") {
		t.Error("it may take effect after the first write")
	}
	again.Now = again.Now.Add(policy.APITimeout)
	if learn(); l.maySend("b") {
		t.Error("the database may be locked again")
	}
	again.Writes.Since = again.Now
	if learn(); !l.maySend("b") || l.Open() {
		t.Error("it holds its instance back when it can no longer take effect")
	}
}

// Nova starts the guest of a stopped instance at its destination, and stops it after that. If the
// destination dies in between, the instance looks as if it ran. So a poll has to query its actions.
func TestWhatCameShortlyBeforeMayHaveBeenStopped(t *testing.T) {
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed = true
		s.Snapshot.Servers = []nova.Server{server("a"), server("b"), server("c")}
		came := evacuation(1, "b", "done", "src")
		came.Source, came.Created, came.Updated = "d1", t0.Add(-time.Minute), t0.Add(-30*time.Second)
		s.Snapshot.Evacuations = []nova.Migration{came}
	})
	situation := s.situation()
	plan := Decide(situation, policy)
	for _, send := range plan.Send {
		if send.CheckStopped != (send.ID == "b") {
			t.Errorf("%+v", send)
		}
	}
	l := NewLedger(policy)
	plan.Send = nil // no slot is free
	if l.observePlan(plan, situation); !slices.Equal(queued(l), []string{"a", "c"}) {
		t.Errorf("the glances may send %v", l.queue)
	}
}

func TestLedgerTimesRebuildsThatEndTogether(t *testing.T) {
	for name, c := range map[string]struct {
		remaining []string
		timed     bool
	}{
		"all have moved":              {[]string{"c", "d", "e"}, true},
		"a slot poll can time others": {[]string{"b", "c", "d", "e"}, false},
		"no slot poll is needed":      {[]string{"c"}, false},
	} {
		l := NewLedger(policy)
		l.slots = map[string]time.Time{"a": t0.Add(-time.Minute), "b": t0.Add(-time.Minute)}
		situation := newScene(func(s *scene) {
			s.ForcedDownConfirmed, s.Snapshot.Servers = true, nil
			for _, id := range c.remaining {
				s.Snapshot.Servers = append(s.Snapshot.Servers, server(id))
			}
		}).situation()
		if l.observePlan(Decide(situation, policy), situation); (l.typicalDuration > 0) != c.timed {
			t.Errorf("%s: a rebuild typically takes %v", name, l.typicalDuration)
		}
	}
}
