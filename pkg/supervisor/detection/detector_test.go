package detection

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const readTime, tick = 100 * time.Millisecond, 100 * time.Millisecond

// world has hosts that all behave alike, their BMCs and the cluster.
type world struct {
	mu    sync.Mutex
	nodes []instancemonitor.Node
	// hostErr is the answer of a host: nil, ErrSilent, or any other error of a monitor that does not run.
	hostErr               error
	connection            Connection
	runsElsewhere         bool
	readErr               error
	hasNotSaidOn          bool
	power                 cluster.PowerStatus
	hasCrashed            bool
	bmcTime               time.Duration
	open, attempts, reads int
	queries, mostQueries  int
	failed                []string
}

// startWorld returns when the Detector is connected to the hosts, which are on and in order.
func startWorld(t *testing.T, hosts int) *world {
	w := &world{connection: Connection{HasQuorum: true, IsMonitored: true, SparesSilent: true},
		power: cluster.ReportedOn, bmcTime: time.Second}
	for n := range hosts {
		w.nodes = append(w.nodes, instancemonitor.Node{Name: fmt.Sprint("compute-", n+1), Host: fmt.Sprint("host-", n+1)})
	}
	logger, _ := test.NewNullLogger()
	d := New(Options{
		Controller: "ctl1", Connect: w.connect, Cluster: w, Log: logrus.NewEntry(logger),
		Nodes:     func() []instancemonitor.Node { return get(w, func() []instancemonitor.Node { return w.nodes }) },
		HasSaidOn: func(string) bool { return get(w, func() bool { return !w.hasNotSaidOn }) },
	})
	var running sync.WaitGroup
	running.Go(func() { d.Run(t.Context()) })
	t.Cleanup(running.Wait)
	time.Sleep(time.Minute + time.Millisecond)
	return w
}

func get[T any](w *world, value func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return value()
}

func (w *world) set(change func(*world)) { get(w, func() any { change(w); return nil }) }

func (w *world) connect(context.Context, instancemonitor.Node) (instancemonitor.Keepalive, error) {
	return w, get(w, func() error { w.attempts++; return w.hostErr })
}

func (w *world) Wait(ctx context.Context) error {
	w.set(func(w *world) { w.open++ })
	defer w.set(func(w *world) { w.open-- })
	for loop.Sleep(ctx, tick) {
		switch err := get(w, func() error { return w.hostErr }); {
		case errors.Is(err, instancemonitor.ErrSilent):
			return instancemonitor.ErrFellSilent
		case err != nil:
			return nil
		}
	}
	return nil
}

func (w *world) Connections(context.Context, string) (map[string]Connection, error) {
	time.Sleep(readTime)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reads++
	connections := map[string]Connection{}
	for _, node := range w.nodes {
		if !w.runsElsewhere {
			connections[node.Name] = w.connection
		}
	}
	return connections, w.readErr
}

func (w *world) Power(ctx context.Context, _ string) cluster.PowerStatus {
	w.set(func(w *world) { w.queries++; w.mostQueries = max(w.mostQueries, w.queries) })
	defer w.set(func(w *world) { w.queries-- })
	if !loop.Sleep(ctx, get(w, func() time.Duration { return w.bmcTime })) {
		return cluster.PowerSilent
	}
	return get(w, func() cluster.PowerStatus { return w.power })
}

func (w *world) HasCrashed(context.Context, string) bool {
	return get(w, func() bool { return w.hasCrashed })
}

func (w *world) FailConnection(_ context.Context, node, controller string) error {
	w.set(func(w *world) { w.failed = append(w.failed, node+" on "+controller) })
	return nil
}

func losePower(w *world) { w.hostErr, w.power = instancemonitor.ErrSilent, cluster.ReportedOff }

func TestWhenPacemakerIsToldThatAHostIsDead(t *testing.T) {
	// Each case changes a power cut: at once, or while the BMC is asked.
	for name, c := range map[string]struct {
		at, meanwhile func(*world)
		isTold        bool
	}{
		"a power cut":    {isTold: true},
		"a logged crash": {at: func(w *world) { w.power, w.hasCrashed = cluster.ReportedOn, true }, isTold: true},
		"it is disabled": {at: func(w *world) { w.connection.Vetoes = permit.Disabled }, isTold: true},

		"it has power":                  {at: func(w *world) { w.power = cluster.ReportedOn }},
		"its BMC is silent":             {at: func(w *world) { w.power, w.hasCrashed = cluster.PowerSilent, true }},
		"its BMC is slow":               {at: func(w *world) { w.bmcTime = inquiryTime }},
		"its BMC has never said on":     {at: func(w *world) { w.hasNotSaidOn = true }},
		"its monitor has stopped first": {at: func(w *world) { w.hostErr = instancemonitor.ErrRefused }},
		"another controller has it":     {at: func(w *world) { w.runsElsewhere = true }},
		"the cluster cannot be read":    {at: func(w *world) { w.readErr = errors.New("no CIB") }},
		"no quorum":                     {at: func(w *world) { w.connection.HasQuorum = false }},
		"it is not monitored":           {at: func(w *world) { w.connection.IsMonitored = false }},
		"sparing is off":                {at: func(w *world) { w.connection.SparesSilent = false }},
		"it shuts down":                 {at: func(w *world) { w.connection.IsLeaving = true }},
		"it is disarmed":                {at: func(w *world) { w.connection.Vetoes = permit.Disarmed }},
		"maintenance mode begins":       {meanwhile: func(w *world) { w.connection.Vetoes = permit.ClusterMaintenance }},
		"Pacemaker notices by itself":   {meanwhile: func(w *world) { w.runsElsewhere = true }},
		"it answers again": {
			at: func(w *world) { w.bmcTime = 2 * reconnectInterval }, meanwhile: func(w *world) { w.hostErr = nil },
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := startWorld(t, 1)
			for _, change := range []func(*world){losePower, c.at} {
				if change != nil {
					w.set(change)
				}
			}
			time.Sleep(tick + 2*readTime)
			if c.meanwhile != nil {
				w.set(c.meanwhile)
			}
			time.Sleep(time.Hour)
			var want []string
			if c.isTold {
				want = []string{"compute-1 on ctl1"}
			}
			if got := get(w, func() []string { return w.failed }); !slices.Equal(got, want) {
				t.Errorf("%s: failed connections: got %v, want %v", name, got, want)
			}
		})
	}
}

func TestASwitchsFailureCostsFewQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWorld(t, 100)
		w.set(func(w *world) { w.hostErr = instancemonitor.ErrSilent })
		time.Sleep(time.Hour)
		w.set(func(w *world) {
			if w.mostQueries != maxQueries || w.reads != 1 || w.failed != nil {
				t.Errorf("got %d queries at once, %d reads and the failures %v, want %d, one and none",
					w.mostQueries, w.reads, w.failed, maxQueries)
			}
		})
	})
}

func TestConnectionsFollowTheHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWorld(t, 2)
		only := func(node instancemonitor.Node) func(*world) {
			return func(w *world) { w.nodes = []instancemonitor.Node{node} }
		}
		for _, step := range []struct {
			name           string
			change         func(*world)
			open, attempts int
		}{
			{"an idle minute", func(*world) {}, 2, 0},
			{"a host is removed, and Nova is away", only(instancemonitor.Node{Name: "compute-1"}), 1, 0},
			{"a new address", only(instancemonitor.Node{Name: "compute-1", Connection: "192.0.2.9:3121"}), 1, 1},
			{"the monitor stops", func(w *world) { w.hostErr = instancemonitor.ErrRefused }, 0, 6},
			{"it starts", func(w *world) { w.hostErr = nil }, 1, 1},
			{"a silence", func(w *world) { w.hostErr = instancemonitor.ErrSilent }, 0, 59},
		} {
			w.set(func(w *world) { w.attempts = 0; step.change(w) })
			time.Sleep(time.Minute)
			w.set(func(w *world) {
				if w.open != step.open || w.attempts != step.attempts {
					t.Errorf("%s: got %d connections after %d attempts, want %d after %d", step.name, w.open, w.attempts,
						step.open, step.attempts)
				}
			})
		}
	})
}
