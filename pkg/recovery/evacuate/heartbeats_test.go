package evacuate

import (
	"context"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// lostForceDownNova loses the answers to requests that force a host down.
type lostForceDownNova struct{ Nova }

func (lostForceDownNova) ForceDown(context.Context, nova.Service, string) error {
	return &nova.Error{Op: "force d1 down", Kind: nova.ErrUnknownOutcome}
}

type withQuorum struct{ Owner }

func (withQuorum) CheckQuorum() error { return nil }

// A request whose answer was lost may take effect a minute later, and moves updated_at as a heartbeat does.
func TestARequestOfOursThatTakesEffectLateIsNoHeartbeat(t *testing.T) {
	began := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name string
		lost bool
		want history.Liveness // after 50 seconds in which updated_at moves every 10
	}{
		{"every request was answered", false, history.Alive},
		{"the answer to one was lost", true, history.StampChanged},
	} {
		now := began
		e := Engine{Host: "d1", Nova: lostForceDownNova{}, Policy: settings.DefaultPolicy, Log: logrus.NewEntry(logrus.New()),
			Now: func() time.Time { return now }, Owner: withQuorum{}, liveness: newLiveness()}
		e.Log.Logger.SetLevel(logrus.ErrorLevel)
		if c.lost && e.act(t.Context(), Plan{ForceDown: true}) == nil {
			t.Fatal("the answer was not lost")
		}
		look := func() {
			e.liveness.observe(nova.Service{Host: "d1", ForcedDown: true, Updated: now}, time.Time{}, false, now)
			now = now.Add(10 * time.Second)
		}
		for now.Before(began.Add(time.Minute)) {
			look()
		}
		if e.liveness.current() != c.want {
			t.Errorf("%s: %v, expected %v", c.name, e.liveness.current(), c.want)
		}
		for range 6 { // it is alive if they go on after that
			look()
		}
		if e.liveness.current() != history.Alive {
			t.Errorf("%s, and the heartbeats go on: %v", c.name, e.liveness.current())
		}
	}
}

func TestGatedHostIsForcedDownAlthoughNovaHeardItAfterTheFencing(t *testing.T) {
	for source, want := range map[SourceState]bool{SourceGated: true, SourceOn: false} {
		s := newScene(func(s *scene) {
			s.Source, s.Now = source, t0.Add(10*time.Minute)
			s.Snapshot.Services[0].ForcedDown, s.Snapshot.Services[0].Updated = false, t0.Add(5*time.Minute)
		})
		if plan := s.decide(policy); plan.ForceDown != want || plan.Returned == want {
			t.Errorf("source %d: %+v", source, plan)
		}
	}
}
