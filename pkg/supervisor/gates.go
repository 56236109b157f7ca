package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file observes the gates of fenced hosts, for the evacuations of other hosts that had chosen them as
// destinations. A gate waits until those instances have moved, so their retry must not wait for the host in turn.

// gateEvidence is what a supervisor knows about the gate of a fenced host.
type gateEvidence int

const (
	// noGateSeen: the host's nova-compute may be running.
	noGateSeen gateEvidence = iota
	// gateClosed: the gate holds nova-compute now. It may open without a check of the host's queue, because the gate or
	// a supervisor is of an older version.
	gateClosed
	// gateKept: the gate holds, and opens only on a supervisor's release.
	gateKept
)

// seenGate is the evidence about a gate, and when it was obtained.
type seenGate struct {
	evidence gateEvidence
	at       time.Time
}

// gateEvidenceMaxAge is how long the evidence about a gate is valid. watchDestinations renews it every second.
const gateEvidenceMaxAge = 5 * time.Second

// observeGates queries the gates of the fenced hosts that are on.
func (s *Supervisor) observeGates(ctx context.Context) {
	gates := map[fencing]seenGate{}
	for _, r := range s.cache.all() {
		if r.Err != nil || r.Power != record.PowerOn || !r.HoldsGate() {
			continue
		}
		seen := seenGate{gateClosed, s.Now()}
		gate, err := s.Cluster.Gate(ctx, r.NodeName())
		if err != nil || !gateKeeps(r.Record, gate) {
			continue
		}
		if gate == cluster.GateHolds {
			seen.evidence = gateKept
		}
		gates[fencingOf(r.Record)] = seen
	}
	// Only another host's evacuation uses the evidence, so a single record does not cost the query of the versions.
	if len(gates) > 0 && (len(s.cache.all()) < 2 || !s.versionsAgree(ctx)) {
		for f, seen := range gates {
			gates[f] = seenGate{gateClosed, seen.at}
		}
	}
	s.probes.mu.Lock()
	defer s.probes.mu.Unlock()
	s.probes.gates = gates
}

// gateOf returns the evidence about the gate of r's host.
func (m *probeHistory) gateOf(r record.Record, now time.Time) gateEvidence {
	m.mu.Lock()
	defer m.mu.Unlock()
	seen := m.gates[fencingOf(r)]
	if r.Power != record.PowerOn || !r.HoldsGate() || now.Sub(seen.at) > gateEvidenceMaxAge {
		return noGateSeen
	}
	return seen.evidence
}

// isKeptByGate reports whether a host is on, and only a supervisor will let its nova-compute start.
func (s *Supervisor) isKeptByGate(r cib.Stored) bool {
	return r.Err == nil && !mayStartSoon(r.Record) && s.probes.gateOf(r.Record, s.Now()) == gateKept
}
