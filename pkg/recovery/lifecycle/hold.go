package lifecycle

import (
	"cmp"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file decides on the hosts that are held.

// planHeld returns the next step for a host that the guard holds.
func (h *State) planHeld() Step {
	if !h.mayColdStart() {
		return h.holdOrRelease(record.HeldByGuard,
			cmp.Or(WhyPostponed(h.Disarmed, h.Record, h.Match.Service.Host), h.Guard))
	}
	next := h.ColdStarted(h.keptCount(), record.Join(record.FencedAtColdStart(h.NodeName())), h.Now)
	return Step{Next: next, Warn: true,
		Log: "the cluster has fenced the host at its own start: it keeps its instances, and is powered on"}
}

// planPowerHold only keeps the status of a held host true. A boot may have replaced it.
func (h *State) planPowerHold() Step {
	if h.Status.Reason == record.ReasonOperatorHold || h.showsPurgeRequest() {
		return Step{}
	}
	cause := record.PowerHoldMessage(h.Record, "")
	return Step{Next: Held(h.WithOwner("", h.Now), record.HeldByOperator, cause, h.Now), Turn: cause}
}

// holdOrRelease holds the evacuation for cause, or releases the hold if cause is zero.
func (h *State) holdOrRelease(by record.Hold, cause blocker) Step {
	if !cause.IsZero() {
		return Step{Next: Held(h.Record, by, cause, h.Now), Turn: cause}
	}
	s := Step{Turn: by, Log: "the evacuation is no longer held"}
	if by == record.HeldByName {
		s.Log = "the host's name is resolved: the evacuation is no longer held"
	}
	by = ""
	if h.Power != record.PowerOff { // its instances may run there
		by = record.HeldBySource
	}
	s.Next = h.Held(by, record.AwaitingOwner, h.Now)
	if h.Request == record.RequestForget { // the next owner carries it out
		s.Next.Request = h.Request
	}
	return s
}

// Held returns r with the given hold, and with cause as its status.
func Held(r record.Record, by record.Hold, cause record.Message, now time.Time) record.Record {
	if by == record.HeldByGuard {
		cause = Resumable(cause, r.Host)
	}
	return r.Held(by, record.Join(cause), now)
}

// WhyDisarmed returns a blocker if a window of disarm or maintenance covers r's host. host is the name in Nova,
// or "" if unknown.
func WhyDisarmed(disarmed []record.Disarmed, r record.Record, host string) record.Message {
	if d, covered := hostname.Disarmed(disarmed, r, host); covered {
		return diedDisarmed(d)
	}
	return blocker{}
}
