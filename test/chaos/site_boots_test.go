package chaos

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- which boots without a fencing count as failures: see site_test.go

// settlingTime is how long after any trouble the supervisors have accounted for a host's boots.
const settlingTime = 4 * time.Minute

// ending is how a host has lost its power.
type ending int

const (
	// eitherEnding: the host was fenced, its boot is judged already, or it has failed again before that.
	eitherEnding ending = iota
	cleanEnding
	crashEnding
	blackoutEnding
)

// siteBoot is the truth about a host's next boot. The site's mutex guards it.
type siteBoot struct {
	ending  ending
	endedAt time.Time
	// wasParked and wasWorkedOn tell whether that has held at any time since.
	wasParked, wasWorkedOn bool
	// hasLeftNoticed is true if a supervisor has been told of its clean departure.
	hasLeftNoticed bool
}

// noteEnd notes that a host is about to lose its power. The caller has locked the site.
func (s *site) noteEnd(h *siteHost) {
	troubles := []time.Time{h.computeAt, h.connectedAt, s.lastFaultAt, s.novaDownUntil, s.brokerDownUntil}
	isSettled := h.computeStarted && time.Since(slices.MaxFunc(troubles, time.Time.Compare)) > settlingTime
	isSettled = isSettled && s.recordOfHost(h.name).Gen == 0
	isParked, hasJustLeft := h.parked != cluster.NotParked, h.leftAt.Equal(time.Now())
	next := siteBoot{endedAt: time.Now(), wasParked: isParked, hasLeftNoticed: hasJustLeft && h.noticed}
	switch {
	case (isParked || hasJustLeft) && (isSettled || h.ending == cleanEnding):
		next.ending = cleanEnding
	case isSettled && h.leftAt.IsZero():
		next.ending = crashEnding
	}
	h.siteBoot = next
	s.followBoot(h, record.Record{})
}

// noteBlackout tells a host that has gone down with the cluster from one that had crashed before.
func (h *siteHost) noteBlackout() {
	switch {
	case h.ending == crashEnding && h.endedAt.Equal(time.Now()):
		h.ending = blackoutEnding
	case h.ending == crashEnding:
		h.ending = eitherEnding
	}
}

// followBoot notes what excuses a host's next boot. r is its record, or zero. The caller has locked the site.
func (s *site) followBoot(h *siteHost, r record.Record) {
	h.wasParked = h.wasParked || h.parked != cluster.NotParked
	isVetoed := s.has(disarming, h.name) || s.has(maintenanceMode, h.name) || s.has(stoppedConnection, h.name)
	h.wasWorkedOn = h.wasWorkedOn || h.hasOperator || isVetoed
	if r.Gen > 0 && !r.IsReboot() {
		h.ending = eitherEnding
	}
}

// mustWarn reports whether nothing excuses the host's boot.
func (h *siteHost) mustWarn() bool {
	return (h.ending == crashEnding || h.ending == blackoutEnding) && !h.wasParked && !h.wasWorkedOn
}

// checkBootCause compares a new record with the truth. Only a departure that no supervisor can notice may count as a
// failure, as in checkFencingByCluster.
func (s *site) checkBootCause(r record.Record) {
	if !r.IsReboot() {
		return
	}
	s.locked(func() {
		h := s.compute(r.Host)
		isNoticed := h.wasParked || h.hasLeftNoticed && s.lastCrashAt.Before(h.endedAt.Add(-time.Minute))
		switch {
		case h.ending == cleanEnding && isNoticed && r.BootCause != record.NoFailure:
			s.violateLocked(brokenRule, "the clean reboot of %s warns", h.name)
		case h.ending == cleanEnding && isNoticed:
			s.faults["a clean reboot is recorded"]++
		case !h.mustWarn():
		case r.BootCause == record.NoFailure:
			s.violateLocked(brokenRule, "%s has failed, and its boot does not warn", h.name)
		case h.ending == blackoutEnding && r.BootCause != record.ClusterFailed:
			s.violateLocked(brokenRule, "%s has a warning of its own for a cold start", h.name)
		default:
			s.faults["a boot is recorded as a "+string(r.BootCause)]++
		}
		if h.ending != cleanEnding {
			h.ending = eitherEnding
		}
	})
}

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

func (s *site) departures() cluster.Departures {
	value, _ := s.records.Note(context.Background(), cluster.DeparturesNote)
	return cluster.Departures(value)
}

func (r siteRecords) ReplaceNote(ctx context.Context, name, old, value string) error {
	if s := r.p.s; s.noDepartures || s.noDepartureEnd && len(value) < len(old) {
		return nil
	}
	if err := r.p.inCluster("note "+name, (*site).transition); err != nil {
		return err
	}
	return r.Store.ReplaceNote(ctx, name, old, value)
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
