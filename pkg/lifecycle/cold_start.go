package lifecycle

import (
	"github.com/nova-evac/nova-evac/pkg/permit"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file handles the hosts that the cluster has fenced at a cold start. They were most likely booting. The hook
// holds each, and it then becomes a returning host that has kept all its instances: release.go powers it on. If
// it does not come back, it may be in a long fsck, so no_boot.go has it fenced again only under absence_timeout.

// mayColdStart reports whether a host that the guard holds is to be powered on.
func (h *State) mayColdStart() bool {
	untouched := h.ColdStart == 0 && h.Owner == "" && !h.Unconfirmed && h.Done+h.Failed == 0 && h.Power == record.PowerOff
	identified := h.Match.Service.Host != "" && h.DuplicateOf == ""
	return h.Late && untouched && identified && h.vetoes().Allow(permit.ColdStart) && h.canKeepInstances()
}

// mayBeFencedAgain reports whether the cluster may still cut the power of a late host. No supervisor ran yet to ban its
// connection, so Pacemaker tries it from another controller, and fences the host again when that fails (seen on 3.0.0,
// 22 seconds after the first fencing).
func (h *State) mayBeFencedAgain() bool {
	return h.IsColdStart() && h.Now.Sub(h.Since).Abs() < record.RepeatedFencingWindow
}
