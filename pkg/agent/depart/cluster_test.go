package depart

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

const host = "compute-1"

// fake is a cluster with one remote node.
type fake struct {
	*testing.T
	mu         sync.Mutex
	view       cluster.View
	connection cluster.Connection
	older      bool // a supervisor cannot unpark
	writes     []string
}

// simulate runs a test on a healthy cluster, in a bubble with a fake clock.
func simulate(t *testing.T, test func(f *fake)) {
	synctest.Test(t, func(t *testing.T) {
		test(&fake{T: t, connection: cluster.Connection{State: cluster.Connected},
			view: cluster.View{Quorum: true, Nodes: map[string]cluster.Node{host: {Online: true, Remote: true}}}})
	})
}

func (f *fake) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// expectWrites fails unless exactly these writes happen in the given time, or have happened since the last call.
func (f *fake) expectWrites(within time.Duration, want ...string) {
	f.Helper()
	time.Sleep(within)
	f.locked(func() {
		if !slices.Equal(f.writes, want) {
			f.Errorf("writes: %q, want %q", f.writes, want)
		}
		f.writes = nil
	})
}

func (f *fake) View(context.Context) (view cluster.View, _ error) {
	f.locked(func() { view = f.view; view.Nodes = maps.Clone(view.Nodes) })
	return view, nil
}

func (f *fake) CanUnpark(context.Context, cluster.View) (able bool, _ error) {
	f.locked(func() { able = !f.older })
	return able, nil
}
