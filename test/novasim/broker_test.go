package novasim

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
)

// A user starts an instance of a dead host. The instance is evacuated, and the host returns.
func TestWhatRemovesAStaleStart(t *testing.T) {
	purge := func(s *sim) { s.host("compute-1", HostChange{Queue: "purge"}) }
	remove := func(s *sim) { s.cloud.DeleteQueue("compute-1") }
	node := func(fault NodeFault) func(*sim) { return func(s *sim) { s.cloud.SetBrokerNode(0, fault) } }
	nothing := func(*sim) {}
	for _, c := range []struct {
		name          string
		before, after func(*sim) // the user's request
		want          string
	}{
		{"nothing", nothing, nothing, SplitBrain},
		{"a purge while the dead connection holds it", nothing, purge, SplitBrain},
		{"a purge after the connection has closed", nothing, func(s *sim) { s.pass(3 * time.Minute); purge(s) }, ""},
		{"a purge after the connection's node has died", nothing, func(s *sim) { node(NodeDown)(s); purge(s) }, ""},
		{"a purge while an isolated node holds it", node(NodeIsolated),
			func(s *sim) { s.pass(3 * time.Minute); purge(s); node(NoNodeFault)(s) }, SplitBrain},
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

func TestWhatAPurgeConfirms(t *testing.T) {
	const ownNode, otherNode = 0, 1
	node := func(n int, fault NodeFault) func(*Cloud) { return func(c *Cloud) { c.SetBrokerNode(n, fault) } }
	for _, c := range []struct {
		name  string
		fault func(*Cloud)
		after time.Duration // since the host's death
		want  broker.Confirmation
		err   error
	}{
		{"the dead connection lasts", func(*Cloud) {}, time.Minute, broker.Unconfirmed, broker.ErrInUse},
		{"it has ended", func(*Cloud) {}, 3 * time.Minute, broker.ByAllNodes, nil},
		{"its node is down", node(ownNode, NodeDown), time.Hour, broker.Unconfirmed, broker.ErrInUse},
		{"its node is back", func(c *Cloud) { c.SetBrokerNode(ownNode, NodeDown); c.SetBrokerNode(ownNode, NoNodeFault) },
			time.Second, broker.ByAllNodes, nil},
		{"another node is down", node(otherNode, NodeDown), 3 * time.Minute, broker.ByRunningNodes, nil},
		{"another node is isolated", node(otherNode, NodeIsolated), 3 * time.Minute, broker.ByMajority, nil},
		{"the queue is deleted", func(c *Cloud) { c.DeleteQueue("compute-1") }, time.Hour, broker.Unconfirmed, broker.ErrNoQueue},
		{"the permission is missing", func(c *Cloud) { c.SetBrokerAccess(BrokerRefusing) }, time.Hour, broker.Unconfirmed, broker.ErrRefused},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSim(t, func(cfg *Config) { cfg.DeadConnectionTime = 3 * time.Minute })
			s.host("compute-1", HostChange{Power: "off"})
			c.fault(s.cloud)
			s.pass(c.after)
			if got, err := s.cloud.PurgeQueues(t.Context(), "compute-1", broker.AllQueues); got != c.want || !errors.Is(err, c.err) {
				t.Errorf("PurgeQueues = %v, %v; want %v, %v", got, err, c.want, c.err)
			}
			s.is("harm", s.breaches(), "")
		})
	}
}

func TestPurgingALiveQueueIsHarm(t *testing.T) {
	s := newSim(t, nil)
	if _, err := s.cloud.PurgeQueues(t.Context(), "compute-1", broker.AllQueues); !errors.Is(err, broker.ErrInUse) {
		t.Errorf("PurgeQueues: %v", err)
	}
	s.is("harm", s.breaches(), LiveQueuePurged)
}

func TestAHangingBrokerAnswersNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, nil)
		s.cloud.SetBrokerAccess(BrokerHanging)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.cloud.PurgeQueues(ctx, "compute-1", broker.AllQueues); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("PurgeQueues: %v; want the context's error", err)
		}
		s.is("harm", s.breaches(), "")
	})
}
