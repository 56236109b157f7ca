package chaos

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// ---- disarmed hosts that fall silent: see site_network_test.go

func (s *site) windows() []record.Disarmed {
	windows, _ := s.records.Disarmed(context.Background()) // the store is in memory
	return windows
}

// mayDisarm has some hosts disarmed as they fall silent, for up to a time. Most of mayObject's windows begin too late.
func (s *site) mayDisarm(about string, h *siteHost, longest time.Duration) {
	window, isPossible := vetoOf(disarming, h.name), false
	s.locked(func() { isPossible = !s.clusterDown && !s.has(disarming, h.name) && !h.hasOperator })
	if s.chance("disarmed "+about) >= 0.25 || !isPossible || s.setVeto(window, true) != nil {
		return
	}
	s.locked(func() { s.faults["a host falls silent while it is disarmed"]++ })
	s.pause("disarmed "+about, time.Minute, time.Minute+longest)
	_ = s.setVeto(window, false)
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

// cutOffWhileDisarmed has a host lose its network for all of a window, and for a time after it.
func cutOffWhileDisarmed(window, after time.Duration) func(*site) {
	return func(s *site) {
		h := s.computes[0]
		_ = s.setVeto(vetoOf(disarming, h.name), true)
		s.cutOff(h, lines{cluster: true, heartbeats: true})
		time.Sleep(window)
		_ = s.setVeto(vetoOf(disarming, h.name), false)
		time.Sleep(after)
		s.reconnect(h)
	}
}

func TestADisarmedHostLosesItsPowerIfTheAgentDoesNotKnow(t *testing.T) {
	ignoresWindows := misled(func(e *sparing.Evidence) { e.Disarmed = false })
	expectGuardMatters(t, cutOffWhileDisarmed(3*time.Minute, 0), ignoresWindows, "which is disarmed")
}

// Devices that cannot report the power are not asked twice, which delays the fencing of other hosts.
func TestAHostGetsItsWaitAfterAWindowThatOutlastsTheLongWait(t *testing.T) {
	day := cutOffWhileDisarmed(timing.GoneTime+2*time.Minute, 40*time.Second)
	if got := runDay(t, day, func(s *site) { s.devicesCannotReport = true }); got != "" {
		t.Error(got)
	}
}
