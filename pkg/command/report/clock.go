package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// toNovaClock converts a time from this machine's clock to Nova's.
func (f Facts) toNovaClock(t time.Time) time.Time { return t.Add(clockOffset(f.Skew)).UTC() }

// clockOffset returns how far Nova's clock is ahead. Clocks that may be within a second count as equal.
func clockOffset(s nova.Skew) time.Duration {
	if s.Min <= 0 && s.Max >= 0 || s.Min.Abs() < time.Second || s.Max.Abs() < time.Second {
		return 0
	}
	return (s.Min + s.Max) / 2
}

// fencedAt returns when the host was fenced, by Nova's clock, and the gaps that make the time inexact.
func (f Facts) fencedAt() (at time.Time, gaps []string) {
	marker, ours := record.ParseMarker(f.Service.DisabledReason)
	since, stampedHere := f.Fencing.Since, f.Fencing.By == f.Fencing.Here
	by := cmp.Or(f.Fencing.By, "an unknown machine")
	markerMatches := ours && marker.Gen == f.Fencing.Gen && marker.ID == f.Fencing.ID && f.Fencing.Gen > 0
	switch {
	case since.IsZero() && len(f.Migrations) == 0:
		return f.toNovaClock(f.Now), []string{gapEverything}
	case since.IsZero():
		first := slices.MinFunc(f.Migrations, func(a, b nova.Migration) int { return a.Created.Compare(b.Created) })
		return first.Created.Add(halfSecond), []string{fmt.Sprintf(gapFencingTime, clockTime(first.Created))}
	case markerMatches && !marker.FencedAt.IsZero() && !near(since, marker.FencedAt, marker.Uncertainty):
		// The clocks differ. The writer of the marker has measured the difference.
		return marker.FencedAt.Add((marker.Uncertainty + time.Second) / 2), nil
	case markerMatches && !marker.FencedAt.IsZero(), stampedHere:
		if stampedHere {
			since = f.toNovaClock(since)
		}
		return since.Add(halfSecond).UTC(), nil
	case !f.Fencing.Seen.IsZero() && f.Fencing.Seen.Sub(since).Abs() > maxSeenDelay:
		return f.toNovaClock(f.Fencing.Seen), []string{fmt.Sprintf(gapExactFencingTime, by)}
	case !f.Fencing.Seen.IsZero():
		return f.toNovaClock(since).Add(halfSecond), nil
	}
	return since.Add(halfSecond).UTC(), []string{fmt.Sprintf(gapClockSkew, by)}
}

// maxSeenDelay is the skew of two synchronized clocks, plus the time that a supervisor takes to see a new record.
const maxSeenDelay = 3 * time.Second

// near reports whether a timestamp of whole seconds can stand for a time between at and at+span.
func near(stamp, at time.Time, span time.Duration) bool {
	return !stamp.Add(2*time.Second).Before(at) && !stamp.After(at.Add(span+2*time.Second))
}

func clockTime(t time.Time) string { return t.UTC().Format("15:04:05Z") }
