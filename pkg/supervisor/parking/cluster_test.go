package parking

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
)

const host, member = "compute-1", "ctl3"

// fake is a cluster with one remote node, and a hyperconverged member. Tests change it through set.
type fake struct {
	*testing.T
	cib    *store.Memory
	keeper *Keeper

	mu         sync.Mutex
	view       cluster.View
	connection cluster.Connection
	fencingOff bool
	fencings   []cluster.Fencing
	away       []string
	probe      cluster.ProbeResult
	older      bool // a supervisor cannot unpark
	packaged   bool // the host has the compute package
	lists      map[cluster.NodeList][]string
	writes     []string
	reads      int
	probes     int
}

// simulate runs a test on a healthy cluster, in a bubble with a fake clock.
func simulate(t *testing.T, test func(f *fake)) {
	synctest.Test(t, func(t *testing.T) {
		test(&fake{T: t, cib: &store.Memory{}, probe: cluster.Connectable, lists: map[cluster.NodeList][]string{},
			connection: cluster.Connection{State: cluster.Connected},
			view: cluster.View{Quorum: true, Supervisors: map[string]bool{"ctl1": true},
				Nodes: map[string]cluster.Node{"ctl1": {Online: true}, member: {Online: true}, host: {Online: true, Remote: true}}}})
	})
}

// keep starts a Keeper, and lets it come to rest.
func (f *fake) keep() {
	logger := logrus.New()
	logger.SetOutput(io.Discard)
	f.keeper = NewKeeper(Options{State: keeperState{f}, Cluster: f, Disarmings: f.cib, Notes: f.cib, Coverage: f.Coverage,
		Fencings: f.Fencings, AnnouncesDepartures: func(string) bool { return f.packaged }, Lists: f,
		Now: time.Now, Log: logrus.NewEntry(logger)})
	go f.keeper.Run(f.Context())
	time.Sleep(time.Minute)
}

func (f *fake) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// set changes the cluster, and sends an alert.
func (f *fake) set(change func()) {
	f.locked(change)
	if f.keeper != nil {
		f.keeper.OnChange()
	}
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

func (f *fake) Coverage(ctx context.Context) (c cluster.Coverage, _ error) {
	departures, _ := f.cib.Note(ctx, cluster.DeparturesNote)
	f.locked(func() {
		f.reads++
		c = cluster.Coverage{FencingOff: f.fencingOff, Away: slices.Clone(f.away), Departures: cluster.Departures(departures),
			Nodes: map[string]cluster.Cover{host: {Connection: f.connection}, member: {Member: true}}}
	})
	return c, nil
}

func (f *fake) Fencings(context.Context) (all []cluster.Fencing, _ error) {
	f.locked(func() { all = f.fencings })
	return all, nil
}

func (f *fake) Probe(context.Context, string) (result cluster.ProbeResult, _ error) {
	f.locked(func() { result = f.probe; f.probes++ })
	return result, nil
}

func (f *fake) Publish(_ context.Context, list cluster.NodeList, nodes []string) error {
	f.locked(func() { f.lists[list] = nodes })
	return nil
}

func (f *fake) Published(_ context.Context, list cluster.NodeList) (all map[string][]string, _ error) {
	f.locked(func() { all = map[string][]string{"ctl1": f.lists[list], "ctl2": {"compute-9"}} })
	return all, nil
}

func (f *fake) CanUnpark(context.Context, cluster.View) (able bool, _ error) {
	f.locked(func() { able = !f.older })
	return able, nil
}

func (f *fake) Park(context.Context, string) error {
	f.set(func() {
		f.writes, f.connection.Parked, f.connection.Shielded = append(f.writes, "park"), cluster.Left, true
	})
	return nil
}

func (f *fake) Unpark(context.Context, string, cluster.Connection) error {
	f.set(func() {
		f.writes, f.connection.Parked, f.connection.Shielded = append(f.writes, "unpark"), cluster.NotParked, false
		f.setState(cluster.Connected)
	})
	return nil
}

func (f *fake) SetAway(_ context.Context, node string, away bool) error {
	f.set(func() {
		f.away = slices.DeleteFunc(f.away, func(other string) bool { return other == node })
		if f.writes = append(f.writes, map[bool]string{true: "away ", false: "back "}[away]+node); away {
			f.away = append(f.away, node)
		}
	})
	return nil
}

type keeperState struct{ f *fake }

func (s keeperState) ReceivesAlerts() bool               { return true }
func (s keeperState) EnsureQuorum(context.Context) error { return nil }

func (s keeperState) View(ctx context.Context, _ time.Duration) (cluster.View, error) {
	return s.f.View(ctx)
}

func (s keeperState) Probe(ctx context.Context, nodes map[string]string) (map[string]cluster.ProbeResult, error) {
	results := map[string]cluster.ProbeResult{}
	for node := range nodes {
		results[node], _ = s.f.Probe(ctx, node)
	}
	return results, nil
}
