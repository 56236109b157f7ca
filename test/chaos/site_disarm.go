package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// ---- disarmed hosts that fall silent: see site_network.go

func (s *site) windows() []record.Disarmed {
	windows, _ := s.records.Disarmed(context.Background()) // the store is in memory
	return windows
}

// checkCutWhileDisarmed judges an agent's decision to cut a host's power. The caller has locked the site.
func (s *site) checkCutWhileDisarmed(h *siteHost, records []record.Stored) {
	isDisarmed := s.has(disarming, h.name) && time.Since(s.vetoes[vetoOf(disarming, h.name)]) > powerOnRace
	mayBeCut := h.member || mustStayOff(h, records) || s.powerOf(h) == cluster.ReportedOff
	if isDisarmed && !mayBeCut {
		s.violateLocked(lostPower, "the cluster powers %s off, which is disarmed", h.name)
	}
}

// hasJustBeenArmed reports whether a host that was spared as disarmed has not had its wait since.
func (h *siteHost) hasJustBeenArmed() bool {
	return h.verdict.Outcome == sparing.SparedDisarmed && time.Since(h.armedAt) < sparing.DefaultTimeout-fenceRace
}
