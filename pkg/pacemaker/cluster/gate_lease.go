package cluster

import (
	"context"
	"fmt"
	"time"
)

// This file has the lease by which a gate attests that it holds nova-compute.

// GateState is the state of a node's gate, the resource that keeps nova-compute from starting on a fenced host.
type GateState int

const (
	// NoGate: the node has no gate lease, or its lease has expired.
	NoGate GateState = iota
	// GateHeard: a lease exists but has not been seen to change. It may belong to a gate that no longer runs.
	GateHeard
	// GateHolds: a gate is running and renewing its lease.
	GateHolds
)

// Holds reports whether a gate is blocking nova-compute.
func (g GateState) Holds() bool { return g == GateHolds }

const (
	// leasePollInterval is how long one query of the gates' leases is cached for all callers.
	leasePollInterval = time.Second
	// leaseTTL is how long a gate's lease is valid after a renewal. The gate's agent renews it at each monitor,
	// every ten seconds.
	leaseTTL = 30 * time.Second
)

// leaseAttribute is the node attribute by which a gate attests that it is blocking nova-compute. Its value keeps
// changing while the gate runs. It is private, so the changes start no transition.
const leaseAttribute Attribute = "nova-evac-gate-holds"

// lease is the last observed value of a gate's leaseAttribute, and when it was first seen. renewed is true if it
// replaced a different value, which proves that the gate is running.
type lease struct {
	value   string
	since   time.Time
	renewed bool
}

// Gate returns the state of a node's gate. It is GateHolds once the lease has been seen to change, until leaseTTL
// after the last change.
func (p *Power) Gate(ctx context.Context, node string) (GateState, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	if now.Sub(p.leasesAt) >= leasePollInterval {
		values, err := leaseAttribute.Values(ctx)
		if err != nil {
			return NoGate, err
		}
		p.leasesAt = now
		p.updateLeases(values, now)
	}
	l, known := p.leases[node]
	switch {
	case !known || now.Sub(l.since) >= leaseTTL:
		return NoGate, nil
	case !l.renewed:
		return GateHeard, nil
	}
	return GateHolds, nil
}

// updateLeases replaces the known leases with the current attribute values, by node.
func (p *Power) updateLeases(values map[string]string, now time.Time) {
	leases := map[string]lease{}
	for node, value := range values {
		l, known := p.leases[node]
		if !known || l.value != value {
			l = lease{value, now, known}
		}
		leases[node] = l
	}
	p.leases = leases
}

// AttestGate renews the lease of the gate on this node. If holds is false, it deletes the lease.
func AttestGate(ctx context.Context, holds bool, now time.Time) error {
	if !holds {
		return leaseAttribute.setHere(ctx, "")
	}
	return leaseAttribute.setHere(ctx, fmt.Sprint(now.UnixMilli()))
}
