package chaos

import (
	"strings"
	"testing"
	"time"
)

// checkNoBootIsMissed requires a record of each boot after a crash that a gate has reported, also for an empty host.
func (s *site) checkNoBootIsMissed() {
	s.locked(func() {
		for _, h := range s.computes {
			isReported := s.gated && !s.noBootWait && h.computeStarted && !h.bootIsUnrecorded
			if h.mustWarn() && h.ending == crashEnding && isReported && s.lastCrashAt.Before(h.endedAt) {
				s.violateLocked(brokenRule, "%s has failed, and its boot has no record", h.name)
			}
		}
	})
}

// reset has a host crash, and be back before the fence agent's wait has ended.
func (s *site) reset(h *siteHost) {
	s.crash("reset", h)
	s.locked(func() { s.setPower(h, true, 20*time.Second) })
}

func TestSiteFindsAWrongWarningOfABootWhenAGuardIsOff(t *testing.T) {
	const pause = 2 * settlingTime
	reboot := func(s *site) { time.Sleep(pause); s.rebootOnce("story", s.computes[0]); time.Sleep(pause) }
	for name, c := range map[string]struct {
		story, weaken func(*site)
		want          string
	}{
		"the note of departures": {reboot, func(s *site) { s.noDepartures = true }, "the clean reboot of compute-1 warns"},
		"the end of a departure": {
			func(s *site) { reboot(s); s.reset(s.computes[0]); time.Sleep(pause) },
			func(s *site) { s.noDepartureEnd = true }, "its boot does not warn"},
		"the cluster's age": {
			func(s *site) { time.Sleep(pause); s.blackout("story", nil); time.Sleep(pause) },
			func(s *site) { s.noClusterAge = true }, "a warning of its own for a cold start"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			equip := func(s *site) { s.gated, s.packaged = true, true }
			if got := runDay(t, c.story, equip); got != "" {
				t.Errorf("with the guard: %s", got)
			}
			if got := runDay(t, c.story, func(s *site) { equip(s); c.weaken(s) }); !strings.Contains(got, c.want) {
				t.Errorf("without the guard: got %q, want %q", got, c.want)
			}
		})
	}
}
