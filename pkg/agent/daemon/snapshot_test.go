package daemon

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// fakeCluster is a supervisor and its cluster.
type fakeCluster struct {
	supervisorState
	mu       sync.Mutex
	known    []status.Host
	pending  []string
	asked    []status.Host
	disarmed []record.Disarmed
	noQuorum bool
	err      error
	queries  int
}

func (c *fakeCluster) do(change func()) { c.mu.Lock(); defer c.mu.Unlock(); change() }

func (c *fakeCluster) Status() (known []status.Host) { c.do(func() { known = c.known }); return known }

func (c *fakeCluster) Unread() status.Unread { return nil }

func (c *fakeCluster) Warnings() status.Warnings { return status.Warnings{} }

func (c *fakeCluster) Census() (census *status.Census) {
	c.do(func() { census = &status.Census{Pending: c.pending} })
	return census
}

func TestSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{known: []status.Host{{Host: "c1", Phase: status.Unprotected}}}
		s := &snapshots{
			supervisorState: c, census: c.Census,
			disarmed: func(context.Context) (all []record.Disarmed, err error) {
				c.do(func() { all, err, c.queries = c.disarmed, c.err, c.queries+1 })
				return all, err
			},
			quorum: func(context.Context) (quorum bool, err error) {
				c.do(func() { quorum, err = !c.noQuorum, c.err })
				return quorum, err
			},
			asked: func(context.Context) (all []status.Host) { c.do(func() { all = c.asked }); return all },

			members: stoppedMembers{query: func(context.Context) ([]string, bool) { return nil, true }},
		}
		if got := s.Snapshot().Unread; !got.Has(status.SourceRecords) || !got.Has(status.SourceCluster) {
			t.Errorf("before the first query: got %q, want the records and the cluster to be unread", got)
		}
		go s.run(t.Context())
		synctest.Wait()
		for _, step := range []struct {
			name    string
			change  func()
			noticed bool
			want    string
			queries int // within a minute
		}{
			{"idle", func() {}, false, "c1 unprotected", 0},
			{"disarmed", func() { c.disarmed = []record.Disarmed{{Host: "c1"}} }, true, "c1 disarmed", 1},
			{"failing queries end nothing", func() { c.disarmed, c.noQuorum, c.err = nil, true, errors.New("down") },
				true, "c1 disarmed, unread: [records cluster]", 12},
			{"no quorum", func() { c.known, c.err = nil, nil }, false, "no quorum", 12},
			{"quorum returns unnoticed", func() { c.noQuorum = false }, false, "", 1},
			{"a grace period begins unnoticed", func() {
				c.pending, c.asked = []string{"c2"}, []status.Host{{Host: "c2", Phase: status.Asked}}
			}, false, "c2 asked", 12},
			{"and ends", func() { c.pending, c.asked = nil, nil }, false, "", 1},
		} {
			c.do(func() { step.change(); c.queries = 0 })
			if step.noticed {
				s.stale.Store(true)
			}
			synctest.Sleep(time.Minute)
			got, now := "", s.Snapshot()
			for _, h := range now.Hosts {
				got += fmt.Sprint(h.Host, " ", h.Phase)
			}
			if now.NoQuorum {
				got += "no quorum"
			}
			if len(now.Unread) > 0 {
				got += fmt.Sprint(", unread: ", []status.Source(now.Unread))
			}
			c.do(func() {
				if got != step.want || c.queries != step.queries {
					t.Errorf("%s: %q after %d queries", step.name, got, c.queries)
				}
			})
		}
	})
}
