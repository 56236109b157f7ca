package supervisor

import (
	"cmp"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// This file decides whether the troubles of an evacuation get record.Patience. The caller holds the claim's mutex.

// statusOf returns the status for an evacuation's progress.
func (e *evacuator) statusOf(p evacuate.Progress) record.Status {
	now := e.s.Now()
	source := e.power.source(e.record.Record, e.canProbe())
	gateDue := source == evacuate.SourceOn && !e.power.neverOff && e.s.gates.Has(e.record.NodeName())
	// An error of Nova's replaces the engine's other messages, so it must not delay the page for either of these.
	dangerous := source.On() && !gateDue
	failedForLong := !p.AlertAt.IsZero() && !now.Before(p.AlertAt)
	// An outage that has preceded the host's failure has had its time, or a part of it.
	novaFailedAt := e.s.findings.Account().NovaFailedAt
	outageLasts := !novaFailedAt.IsZero() && now.Sub(novaFailedAt) >= record.Patience
	if dangerous || failedForLong || outageLasts {
		return record.Join(p.Messages...)
	}
	messages := slices.Clone(p.Messages)
	// The gate may have reported since the engine's poll.
	at := slices.IndexFunc(messages, func(m record.Message) bool { return m.Reason == record.ReasonHostPoweredOn })
	if at >= 0 && p.Source == evacuate.SourceOn && (gateDue || source == evacuate.SourceGated) {
		messages[at] = messages[at].TransientAs(gateHasNotReported(e.record.Host))
	}
	return record.JoinAfter(cmp.Or(e.status, e.record.Status), now, messages...)
}

func gateHasNotReported(host string) string {
	return host + " is on again, and its gate has yet to report that it holds nova-compute back."
}
