// Package queues keeps a fenced host's nova-compute from executing a request that was queued while the host was dead.
//
//	IsStale -> Run purges while nova-compute cannot run -> Progress -> PurgeStopped -> the host may start
//
// A queue is stale if it may hold a request for an instance that is elsewhere. A purge is confirmed once the nodes of
// the broker have the queue as empty. Without that, QueuedRPC infers the queue's content from the instances' actions.
//
//   - A queue is never purged on an operator's word alone for a host that is on. No other purge begins once a host's
//     release is claimed.
//   - The decision to start rests on an earlier purge, but the last one counts. Unless every node confirms that, the
//     instances' actions are checked, from the last moment at which the queue is known to have been empty.
//   - A confirmation while a node is down covers only requests that are older than history.MaxTransitTime. A client
//     that has published through that node repeats its request by then, and a node that has lost its peers has paused.
//   - A power-on waits for the confirmation, because nothing proves that a host which is off has a gate. It does not
//     release the gate, so what arrives during the boot is purged too.
package queues

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// Broker is the message broker of Nova's cells. *broker.Client implements it.
type Broker interface {
	// PurgeQueues purges the RPC queues of a host, given its name in Nova. The error is nil if that is confirmed.
	PurgeQueues(ctx context.Context, host string, scope broker.Scope) (broker.Confirmation, error)
}

// Nova is the part of the Nova API that a Purger uses. *nova.Client implements it.
type Nova interface {
	nova.ActionReader
	Skew() nova.Skew
	Services(ctx context.Context) ([]nova.Service, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	AllocationsOn(ctx context.Context, host string) ([]string, error)
	EvacuationsOf(ctx context.Context, id string) ([]nova.Migration, error)
}

// Options are the dependencies of a Purger.
type Options struct {
	Facts *facts.Facts
	Nova  Nova
	// Broker is nil unless transport_url_file is set. Run, Purge and PurgeStopped need it.
	Broker Broker
	// Handles reports whether this supervisor may act on a record's host.
	Handles func(record.Record) bool
	// TakesTurns is true if it shares the purges with the other supervisors.
	TakesTurns bool
	// Current returns a record with the latest counts of this supervisor's claim on it, if there is one.
	Current func(record.Record) record.Record
	Now     func() time.Time
	Log     *logrus.Entry
}

// Purger purges the RPC queues of fenced hosts, and remembers the results. It is safe for concurrent use.
type Purger struct {
	Options
	purges purgeHistory
}

// New returns a Purger that knows of no purge.
func New(o Options) *Purger {
	return &Purger{Options: o, purges: purgeHistory{byFencing: map[facts.Fencing]purgeState{}}}
}

// WasFoundStale reports whether this supervisor has found the queue of r's host stale since its fencing.
func (q *Purger) WasFoundStale(r record.Record) bool { return q.purges.of(r).host != "" }

// WasPurged reports whether the broker's running nodes have confirmed one of its purges of that queue.
func (q *Purger) WasPurged(r record.Record) bool { return !q.purges.of(r).emptyUpTo.IsZero() }
