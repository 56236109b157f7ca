package facts

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file observes the gates of fenced hosts, for the evacuations of other hosts that had chosen them as
// destinations. A gate waits until those instances have moved, so their retry must not wait for the host in turn.

// GateEvidenceMaxAge is how long the evidence about a gate is valid. ObserveGates runs every second under a claim.
const GateEvidenceMaxAge = 5 * time.Second

// ObserveGates queries the gates of the fenced hosts that are on.
func (f *Facts) ObserveGates(ctx context.Context) {
	gates := map[Fencing]time.Time{}
	for _, r := range f.CachedRecords() {
		if r.Err != nil || r.Power != record.PowerOn || !r.HoldsGate() {
			continue
		}
		asked := f.Now()
		if waits, err := f.GateWaits(ctx, r.Record); err == nil && waits {
			gates[FencingOf(r.Record)] = asked
		}
	}
	f.Probes.mu.Lock()
	defer f.Probes.mu.Unlock()
	f.Probes.gates = gates
}

// IsGateClosed reports whether the gate of r's host was just seen to hold its nova-compute.
func (m *ProbeHistory) IsGateClosed(r record.Record, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return r.Power == record.PowerOn && r.HoldsGate() && now.Sub(m.gates[FencingOf(r)]) <= GateEvidenceMaxAge
}

// IsKeptByGate reports whether a host is on, and only a supervisor will let its nova-compute start.
func (f *Facts) IsKeptByGate(r record.Stored) bool {
	return r.Err == nil && !MayStartSoon(r.Record) && f.Probes.IsGateClosed(r.Record, f.Now())
}

// GateWaits reports whether the gate of r's host holds nova-compute, and will for as long as r is unchanged. It answers
// lifecycle.QueryGate.
func (f *Facts) GateWaits(ctx context.Context, r record.Record) (bool, error) {
	gate, err := f.Cluster.Gate(ctx, r.NodeName())
	return gate.Holds() && r.HoldsGate(), err
}
