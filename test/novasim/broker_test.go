package novasim

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A user starts an instance of a dead host. The instance is evacuated, and the host returns.
func TestWhatRemovesAStaleStart(t *testing.T) {
	purge := func(s *sim) { s.host("compute-1", HostChange{Queue: "purge"}) }
	remove := func(s *sim) {
		if _, err := s.cloud.DeleteQueues(s.t.Context(), "compute-1", ""); err != nil {
			s.t.Fatal(err)
		}
	}
	nothing := func(*sim) {}
	for _, c := range []struct {
		name          string
		before, after func(*sim) // the user's request
		want          string
	}{
		{"nothing", nothing, nothing, SplitBrain},
		{"a purge while the dead connection holds it", nothing, purge, SplitBrain},
		{"a purge after the connection has closed", nothing, func(s *sim) { s.pass(3 * time.Minute); purge(s) }, ""},
		{"a deletion while the dead connection holds it", nothing, remove, ""},
		{"a deletion before the request", remove, nothing, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSim(t, func(cfg *Config) { cfg.DeadConnectionTime = 3 * time.Minute })
			id := s.bootAs("compute-1", "stopped")
			s.host("compute-1", HostChange{Power: "off"})
			c.before(s)
			s.is("answer", said(s.cloud.Start(id, "")), "ok")
			c.after(s)
			s.setForcedDown("compute-1", true)
			s.accepted(id, "compute-2")
			s.pass(time.Minute)
			s.host("compute-1", HostChange{Power: "on"})
			s.is("harm", s.breaches(), c.want)
		})
	}
}

func TestDeleteQueuesConfirmsOnlyWhatItKnows(t *testing.T) {
	s := newSim(t, nil)
	expect := func(known string, want error) {
		t.Helper()
		broker, err := s.cloud.DeleteQueues(t.Context(), "compute-1", known)
		if !errors.Is(err, want) || (broker == BrokerID) != (want == nil) {
			t.Fatalf("DeleteQueues(%q) = %q, %v; want the error %v", known, broker, err, want)
		}
	}
	s.host("compute-1", HostChange{Power: "off"})
	s.cloud.SetBrokerAccess(BrokerUnreachable)
	expect("", ErrBrokerUnreachable)
	s.cloud.SetBrokerAccess(BrokerReachable)
	expect("", nil)
	expect("", ErrNoSuchQueue)
	expect("another broker", ErrNoSuchQueue)
	expect(BrokerID, nil)
	s.is("harm", s.breaches(), "")

	s.host("compute-1", HostChange{Power: "on"})
	expect("", nil)
	s.is("harm", s.breaches(), LiveQueueDeleted)
}

func TestAHangingBrokerAnswersNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, nil)
		s.cloud.SetBrokerAccess(BrokerHanging)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.cloud.DeleteQueues(ctx, "compute-1", ""); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("DeleteQueues: %v; want the context's error", err)
		}
		s.is("harm", s.breaches(), "")
	})
}
