package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- which boots without a fencing count as failures: see site.go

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
	next.wasWorkedOn = h.link != connected && h.armedAt.After(h.connectedAt) // it has been away since a window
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
