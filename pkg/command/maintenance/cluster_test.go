package maintenance

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const host, member = "compute-1", "ctl3"

// fake is a cluster with one remote node, and a hyperconverged member.
type fake struct {
	*testing.T
	cib   *store.Memory
	cloud *novasim.Cloud

	mu         sync.Mutex
	view       cluster.View
	connection cluster.Connection
	probe      cluster.ProbeResult
	older      bool // a supervisor cannot unpark
	novaHangs  bool
	writes     []string
}

// simulate runs a test on a healthy cluster, in a bubble with a fake clock.
func simulate(t *testing.T, test func(f *fake)) {
	synctest.Test(t, func(t *testing.T) {
		test(&fake{T: t, cib: &store.Memory{}, probe: cluster.Connectable,
			cloud:      novasim.New(novasim.Config{Hosts: []string{host, member}, RebuildTime: time.Minute}),
			connection: cluster.Connection{State: cluster.Connected},
			view: cluster.View{Quorum: true, Supervisors: map[string]bool{"ctl1": true},
				Nodes: map[string]cluster.Node{"ctl1": {Online: true}, member: {Online: true}, host: {Online: true, Remote: true}}}})
	})
}

func (f *fake) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// setState sets the connection's state, as Pacemaker shows it. The caller holds the mutex.
func (f *fake) setState(state cluster.ConnectionState) {
	f.connection.State = state
	f.connection.Revision++
	if state == cluster.Closed {
		f.connection.StoppedAt = time.Now()
	}
	f.view.Nodes[host] = cluster.Node{Remote: true, Online: state >= cluster.Connecting}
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

func (f *fake) Coverage(context.Context) (c cluster.Coverage, _ error) {
	f.locked(func() { c.Nodes = map[string]cluster.Cover{host: {Connection: f.connection}, member: {Member: true}} })
	return c, nil
}

func (f *fake) Probe(context.Context, string) (cluster.ProbeResult, error) { return f.probe, nil }

func (f *fake) Park(context.Context, string) error {
	f.locked(func() { f.writes, f.connection.Parked = append(f.writes, "park"), cluster.Left })
	return nil
}

// unpark is what a supervisor does for a host that is back.
func (f *fake) unpark() {
	f.locked(func() {
		f.writes, f.connection.Parked = append(f.writes, "unpark"), cluster.NotParked
		f.setState(cluster.Connected)
	})
}
