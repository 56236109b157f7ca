package chaos

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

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
