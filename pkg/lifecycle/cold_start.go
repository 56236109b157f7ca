package lifecycle

import (
	"github.com/nova-evac/nova-evac/pkg/permit"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file handles the hosts that the cluster has fenced at a cold start, and that a storm holds. They were most likely
// booting, and the storm cannot end while they are off. Each becomes a returning host that has kept all its instances:
// release.go powers it on, and no_boot.go has it fenced again if it does not come back. Only then is it evacuated.

// mayColdStart reports whether a host that the guard holds for cause is to be powered on.
func (h *State) mayColdStart(cause blocker) bool {
	untouched := h.ColdStart == 0 && h.Owner == "" && !h.Unconfirmed && h.Done+h.Failed == 0 && h.Power == record.PowerOff
	identified := h.Match.Service.Host != "" && h.DuplicateOf == ""
	return h.FencedAtColdStart && cause.Reason == record.ReasonStorm && untouched && identified &&
		h.vetoes().Allow(permit.ColdStart) && h.canKeepInstances()
}
