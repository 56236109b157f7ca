package supervisor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/loop"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file deletes the RPC queues of fenced hosts, for an evacuation (see evacuate.Queues) and before a host is
// released. It never does so for a host whose nova-compute may be running. Nova's later messages to a deleted queue
// vanish, until nova-compute starts and declares it again.

// Broker is the message broker of Nova's cells. Package broker implements it.
type Broker interface {
	// DeleteQueues deletes the RPC queues of a host, given its name in Nova, and returns the ID of their broker. A nil
	// error confirms that they are gone from the broker that the host uses. known is the ID from an earlier call, or "";
	// without it, a queue that does not exist confirms nothing.
	DeleteQueues(ctx context.Context, host, known string) (broker string, err error)
}

// deletionTimeout limits a deletion. With the age of the probe that found the host off, it is less than timing.MinBoot.
const deletionTimeout = 10 * time.Second

var errComputeMayRun = errors.New("its nova-compute may be running")

// callBroker deletes the queues of r's host, whose name in Nova is host. The caller has checked that its nova-compute
// does not run.
func (s *Supervisor) callBroker(ctx context.Context, r record.Record, host string) (broker string, err error) {
	if err := s.CheckQuorum(); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, deletionTimeout)
	defer cancel()
	if broker, err = s.Broker.DeleteQueues(ctx, host, r.Broker); err == nil {
		s.Log.WithField("host", r.Host).Info("its RPC queues are deleted")
	}
	return broker, err
}

// isComputeStopped reports whether a fenced host has been off since its fencing, or its gate holds nova-compute.
func (s *Supervisor) isComputeStopped(ctx context.Context, r record.Record) bool {
	node := r.NodeName()
	if !s.isSwitchable(node) || r.Power == record.ComputeRunning {
		return false
	}
	if r.Power == record.PowerOn {
		gate, err := s.Power.Gate(ctx, node)
		return err == nil && gateKeeps(r, gate)
	}
	if !s.probes.isOff(node, s.Now()) {
		if round, err := s.sendProbes(ctx, r, cluster.MinProbes); err != nil || round.result.On() {
			return false
		}
	}
	return !s.memberOnline(ctx, node)
}

// gateKeeps reports whether a gate in the given state will keep holding nova-compute for as long as r is unchanged.
func gateKeeps(r record.Record, gate cluster.GateState) bool {
	return gate == cluster.GateHolds && r.HoldsGate() || gate == cluster.OlderGateHolds && r.Unfinished()
}

// evacuationQueues implements evacuate.Queues for one evacuation.
type evacuationQueues struct {
	e *evacuator
	// host is the evacuated host's name in Nova.
	host string

	mu       sync.Mutex
	failures map[string]*loop.FailureLog // by host
	broker   string                      // on which the host's own queue was deleted
}

// Delete implements evacuate.Queues.
func (q *evacuationQueues) Delete(ctx context.Context, host string) error {
	var err error
	if host == q.host {
		err = q.deleteOwn(ctx)
	} else {
		err = q.e.s.deleteQueuesOf(ctx, host)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.failures[host] == nil {
		q.failures[host] = new(loop.FailureLog)
	}
	if ctx.Err() == nil {
		q.failures[host].Observe(err, q.e.log, "delete the RPC queues of "+host)
	}
	return err
}

func (q *evacuationQueues) deleteOwn(ctx context.Context) error {
	e, r := q.e, q.e.stored().Record
	if !e.isComputeStopped() {
		return errComputeMayRun
	}
	broker, err := e.s.callBroker(ctx, r, q.host)
	if err != nil {
		return err
	}
	q.mu.Lock()
	q.broker = broker
	q.mu.Unlock()
	if broker != r.Broker {
		// The first request does not wait for the CIB. If this write fails, the one that ends the evacuation repeats it.
		e.s.queries.Go(func() { _ = e.update(anyGeneration, func(r *record.Record) { r.Broker = broker }) })
	}
	return nil
}

// ownBroker returns the broker on which the host's own queue was deleted, or "". q may be nil.
func (q *evacuationQueues) ownBroker() string {
	if q == nil {
		return ""
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.broker
}

// deleteQueuesOf deletes the queues of a fenced host on which this supervisor may have no claim. It returns nil only if
// the host's nova-compute was stopped both before and afterwards, and so has taken no message.
func (s *Supervisor) deleteQueuesOf(ctx context.Context, host string) error {
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	records := s.cloud(services).ByHost(s.cache.all())[host]
	mayRun := func(r cib.Stored) bool { return r.Err != nil || !s.isComputeStopped(ctx, r.Record) }
	if len(records) == 0 || slices.ContainsFunc(records, mayRun) {
		return errComputeMayRun
	}
	before := records[0]
	broker, err := s.callBroker(ctx, before.Record, host)
	if err != nil {
		return err
	}
	after, _, err := cib.Modify(ctx, s.Records, before.Host, func(r cib.Stored, found bool) (record.Record, bool) {
		changed := found && r.Err == nil && r.Broker != broker
		r.Broker = broker
		return r.Record, changed
	})
	if err == nil && (after.Host == "" || mayRun(after)) {
		return errComputeMayRun
	}
	return err
}

// deleteOwnQueues deletes the queues of a claimed host that is evacuated. It returns the change that notes this in the
// record, which does nothing if the deletion is not confirmed.
func (c *claim) deleteOwnQueues(host string) (note func(*record.Record)) {
	r, broker, err := c.stored().Record, "", errComputeMayRun
	if c.s.isComputeStopped(c.ctx, r) {
		broker, err = c.s.callBroker(c.ctx, r, host)
	}
	if err != nil {
		c.log.Warnf("delete the RPC queues of %s: %v", host, err)
		return func(*record.Record) {}
	}
	return func(r *record.Record) { r.Broker, r.PurgedUnder = broker, r.Claim }
}

// deleteBlockingQueues deletes the queues of a claimed host that waits for that, and releases the claim.
func (c *claim) deleteBlockingQueues(host string) { c.release(sameGeneration, c.deleteOwnQueues(host)) }

// deleteStaleQueues is deleteOwnQueues for a host that is about to be released. The queues are kept if they hold nothing
// stale: their messages are then requests that users still wait for.
func (c *claim) deleteStaleQueues(host string) (note func(*record.Record)) {
	r := c.stored().Record
	if c.s.Broker == nil || !c.s.isSwitchable(r.NodeName()) {
		return func(*record.Record) {}
	}
	if r.Broker == "" && r.Done == 0 {
		if stale, err := c.s.hasLostInstances(c.ctx, host); err == nil && !stale {
			return func(*record.Record) {}
		}
	}
	return c.deleteOwnQueues(host)
}

// hasLostInstances reports whether an instance has gone elsewhere that was on a host, or on its way there. Either keeps
// its allocation on the host. A rebuild that is queued for the host, and was not retried, does not count.
func (s *Supervisor) hasLostInstances(ctx context.Context, host string) (bool, error) {
	ids, err := s.Nova.AllocationsOn(ctx, host)
	if errors.Is(err, nova.ErrRefused) || errors.Is(err, nova.ErrNotFound) { // there is no other way to find out
		return false, nil
	}
	if err != nil {
		return false, err
	}
	for _, id := range ids {
		i, err := s.Nova.Server(ctx, id)
		switch {
		case errors.Is(err, nova.ErrNotFound): // the id is a migration's
		case err != nil:
			return false, err
		case i.Host == host, i.Host == "":
		case !i.Rebuilding():
			return true, nil
		default:
			evacuations, err := s.Nova.EvacuationsOf(ctx, id)
			if err != nil || len(slices.DeleteFunc(evacuations, func(m nova.Migration) bool { return !m.Open() })) > 1 {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// deletableQueues returns the value of history.Snapshot.QueueDeletable. It rests on recent probes; deleteQueuesOf checks
// again.
func (s *Supervisor) deletableQueues(cloud hostname.Directory) map[string]bool {
	if s.Broker == nil {
		return nil
	}
	return cloud.HostsWhereAll(s.cache.all(), func(r cib.Stored) bool {
		off := r.Power == record.PowerOff && s.probes.isOff(r.NodeName(), s.Now())
		return r.Err == nil && (off || s.probes.gateOf(r.Record, s.Now()) != noGateSeen)
	})
}
