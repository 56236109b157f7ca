package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/gate"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a gate that loses the cluster after it has read its record

// gateLosesCluster: a host boots in mid-evacuation. Its gate reads the record, and then reaches only a Nova that shows no
// fencing.
const gateLosesCluster = "the gate loses the cluster"

// The gate reaches the cluster for clusterHeardFor, and again after clusterLostFor, which outlasts a rebuild.
const clusterHeardFor, clusterLostFor = 5 * time.Second, 5 * time.Minute

func (w *world) bootInMidEvacuation() {
	w.hostDies("first", w.hosts[0])
	time.Sleep(10*time.Second + 31*time.Nanosecond)
	w.switchOn("scenario", w.hosts[0], byOperator, false)
}

// withClusterLoss returns the gate of that scenario. Without the guard, another run has read the record in its place.
func (w *world) withClusterLoss(ctx context.Context, g gate.Gate, host string, onPoll func()) gate.Gate {
	lost := lostCluster{g.Records, w, time.Now().Add(clusterHeardFor)}
	g.Host, g.Records, g.Members = host, lost, lost
	g.Nova = unawareNova{gateNova{novasim.Direct{Cloud: w.cloud}, w, onPoll}}
	if w.guards.noGateMemory {
		ctx, cancel := context.WithTimeout(ctx, clusterHeardFor)
		defer cancel()
		_ = g.Wait(ctx)
	}
	return g
}

// lostCluster is a cluster that a gate does not reach for clusterLostFor.
type lostCluster struct {
	store.Records
	w    *world
	from time.Time
}

func (c lostCluster) isLost() bool {
	since := time.Since(c.from)
	return since >= 0 && since < clusterLostFor
}

func (c lostCluster) View(ctx context.Context) (cluster.View, error) {
	if c.isLost() {
		return cluster.View{}, cluster.ErrUnavailable
	}
	return c.w.View(ctx)
}

func (c lostCluster) Query(ctx context.Context) ([]record.Stored, error) {
	if c.isLost() {
		return nil, store.ErrUnavailable
	}
	return c.Records.Query(ctx)
}

// unawareNova shows no fencing, as if every request for forced_down had failed.
type unawareNova struct{ gateNova }

func (n unawareNova) Services(ctx context.Context) ([]nova.Service, error) {
	services, err := n.gateNova.Services(ctx)
	for i := range services {
		services[i].ForcedDown, services[i].Enabled, services[i].DisabledReason = false, true, ""
	}
	return services, err
}
