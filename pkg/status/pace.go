package status

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Pace measures evacuation rates over successive polls. The zero Pace has no samples.
type Pace struct{ seen map[fencing][]sample }

type fencing struct {
	host string
	gen  int
}

// sample is the number of a host's instances that had moved at a point in time.
type sample struct {
	at   time.Time
	done int
	// wasHeld is true if the evacuation was seen to be held, then or earlier.
	wasHeld bool
}

const (
	// paceWindow is the period over which the rate is measured: long enough for several rebuilds to finish.
	paceWindow = 2 * time.Minute
	// minPaceSpan is the minimum time that a host's samples must span before they are used.
	minPaceSpan = 20 * time.Second
)

// Saw returns the pace with a new sample of each host. It does not modify p.
func (p Pace) Saw(hosts []Host, now time.Time) Pace {
	next := Pace{map[fencing][]sample{}}
	for _, h := range hosts {
		key := fencing{h.Host, h.Gen}
		seen := p.seen[key]
		wasHeld := h.Phase == Held || len(seen) > 0 && seen[0].wasHeld
		if n := len(seen); n > 0 && h.Done < seen[n-1].done {
			seen = nil // the samples include instances that are no longer counted
		}
		if h.Phase == Held { // that time is no work
			seen = nil
		}
		for len(seen) > 1 && now.Sub(seen[1].at) >= paceWindow {
			seen = seen[1:]
		}
		next.seen[key] = append(seen[:len(seen):len(seen)], sample{now, h.Done, wasHeld})
	}
	return next
}

// perMinute returns how many of a host's instances move per minute, or 0 if unknown. They arrive in batches, so the
// average since the fencing is used until the samples span minPaceSpan, unless a hold is part of that time.
func (p Pace) perMinute(h Host, now time.Time) float64 {
	moved, took := h.Done, now.Sub(h.Since)
	if seen := p.seen[fencing{h.Host, h.Gen}]; len(seen) > 0 {
		first, last := seen[0], seen[len(seen)-1]
		if watched := last.at.Sub(first.at); watched >= minPaceSpan {
			moved, took = last.done-first.done, watched
		} else if first.wasHeld {
			return 0
		}
	}
	if moved <= 0 || took <= 0 || h.Since.IsZero() {
		return 0
	}
	return float64(moved) / took.Minutes()
}

// remaining estimates the remaining time of a host's evacuation. It returns false if there is no estimate.
func (p Pace) remaining(h Host, now time.Time) (time.Duration, bool) {
	instances, perMinute := h.Total-h.Done-h.Skipped, p.perMinute(h, now)
	if h.Phase != record.Evacuating || instances <= 0 || perMinute <= 0 {
		return 0, false
	}
	if h.Failed > 0 { // the rate of those that have moved says nothing about one that fails
		return 0, false
	}
	// Instances that were submitted together arrive together. After the first of twenty, the estimate for the others
	// was 44 minutes, and they needed two.
	if h.Done < min(instances, settings.DefaultPolicy.MaxInFlight) {
		return 0, false
	}
	isStalled := h.Reason == record.ReasonControllerLost || h.Reason == record.ReasonNovaUnavailable
	if isStalled || hasMissedEstimate(h, instances, now) {
		return 0, false
	}
	return time.Duration(float64(instances) / perMinute * float64(time.Minute)), true
}

// hasMissedEstimate reports whether the remaining instances should have moved by now, at the rate up to the last change
// of the host's record. A record is written only every few seconds.
func hasMissedEstimate(h Host, instances int, now time.Time) bool {
	estimate := h.Updated.Sub(h.Since) * time.Duration(instances) / time.Duration(h.Done)
	return h.Updated.After(h.Since) && now.Sub(h.Updated) > max(estimate, minPaceSpan)
}
