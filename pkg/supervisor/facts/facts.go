// Package facts holds what one controller knows about the cluster, the records, Nova's services and the machines, and
// whether it may act. All loops of a supervisor share one Facts, and none of them can reach another through it.
//
//	cluster  -> Views, Controllers, the quorum lease
//	store    -> Cache
//	Nova     -> Services, Controllers
//	machines -> Probes, Sightings
//
// A view is the state of the cluster's nodes at one query. The lease is the permission to change anything, and lasts
// for seconds after the cluster has confirmed its quorum. A probe checks whether a machine is powered on.
package facts

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// The intervals of the loops that renew most facts.
const (
	// ClaimTick is the interval at which the main loop reads the records while the supervisor has claims.
	ClaimTick = time.Second
	// WatchInterval is the interval at which the watch polls the hosts that are not being evacuated.
	WatchInterval = 5 * time.Second
)

// Membership reports which nodes of the cluster are alive. cluster.Pacemaker and cluster.Local implement it.
type Membership interface {
	// View returns which nodes are members, and which were fenced. With thousands of resources it takes seconds.
	View(ctx context.Context) (cluster.View, error)
	// Quorum reports whether this node's partition has quorum. A supervisor with a claim calls it every second.
	Quorum(ctx context.Context) (bool, error)
}

// Machines observes the compute hosts. *cluster.Power implements it.
type Machines interface {
	// Probe checks whether a node's machine is powered on.
	Probe(ctx context.Context, node string) (cluster.ProbeResult, error)
	// Gate returns the state of the gate that holds back nova-compute on a node, as far as the cluster knows it.
	Gate(ctx context.Context, node string) (cluster.GateState, error)
}

// Nova is the part of the Nova API from which the facts come. *nova.Client implements it.
type Nova interface {
	Services(ctx context.Context) ([]nova.Service, error)
	Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error)
	Skew() nova.Skew
}

// Options are the sources of the facts.
type Options struct {
	// Owner is the name under which the supervisor claims records.
	Owner string
	// Machine is the name of this machine, whose clock Now reads.
	Machine string
	// Domain is the parameter domain.
	Domain string
	// Records is the store. New replaces it by one that writes only with the lease, which all loops have to use.
	Records store.Store
	Members Membership
	Nova    Nova
	// Cluster is nil if the records are in a file.
	Cluster Machines
	// ProbeAddress probes a machine of which the cluster has no address, if ProbesAddresses is true.
	ProbeAddress    func(ctx context.Context, address string) cluster.ProbeResult
	ProbesAddresses bool
	// Claims returns the number of the supervisor's claims.
	Claims func() int
	// OnServices receives the result of each request that Services makes. It must not block.
	OnServices func([]nova.Service, error)
	// Wakeup is signalled when the records have to be read again.
	Wakeup loop.Wakeup
	Now    func() time.Time
	Log    *logrus.Entry
}

// Facts is what one controller knows. It is safe for concurrent use. Create one with New, and end it with Close.
type Facts struct {
	Options

	Cache       *RecordCache
	Views       ViewCache
	Probes      ProbeHistory
	Sightings   Sightings
	Controllers ControllerLosses

	lease    quorumLease
	quorum   *SharedQuery[bool]
	views    *SharedQuery[cluster.View]
	services *SharedQuery[[]nova.Service]
	// listingSince is when the list of services began that is awaited, or nil.
	listingSince atomic.Pointer[time.Time]
	// queryCtx is the context of the shared queries, and cancelQueries cancels it. queries tracks the shared queries
	// and the first probes that are in flight.
	queryCtx      context.Context
	cancelQueries context.CancelFunc
	queries       sync.WaitGroup
}

// New returns facts that know nothing yet, and have no lease. It sends no query.
func New(o Options) *Facts {
	f := &Facts{
		Options: o, Cache: newRecordCache(), Probes: newProbeHistory(), lease: quorumLease{refusal: errNotSeenYet},
	}
	f.queryCtx, f.cancelQueries = context.WithCancel(context.Background())
	f.quorum, f.views, f.services = Share(f, f.queryQuorum), Share(f, f.queryView), Share(f, f.queryServices)
	f.Records = quorateRecords{o.Records, f, Share(f, o.Records.Query)}
	return f
}

// Close cancels the shared queries, and waits until they and the first probes have ended.
func (f *Facts) Close() {
	f.cancelQueries()
	f.queries.Wait()
}
