package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// nova turns a time of this machine's clock into one of Nova's. If the clocks may agree, they count as equal.
func (f Facts) nova(t time.Time) time.Time { return t.Add(ahead(f.Skew)).UTC() }

func ahead(s nova.Skew) time.Duration {
	if s.Min <= 0 && s.Max >= 0 || s.Min.Abs() < time.Second || s.Max.Abs() < time.Second {
		return 0
	}
	return (s.Min + s.Max) / 2
}

// moment is when the host was fenced, by Nova's clock.
func (f Facts) moment() (at time.Time, lacks []string) {
	told, ours := record.ParseMarker(f.Service.DisabledReason)
	since, here := f.Fencing.Since, f.Fencing.By == f.Fencing.Here
	by := cmp.Or(f.Fencing.By, "whoever recorded it")
	same := ours && told.Gen == f.Fencing.Gen && told.ID == f.Fencing.ID && f.Fencing.Gen > 0
	switch {
	case since.IsZero() && len(f.Migrations) == 0:
		return f.nova(f.Now), []string{lacksAll}
	case since.IsZero():
		first := slices.MinFunc(f.Migrations, func(a, b nova.Migration) int { return a.Created.Compare(b.Created) })
		return first.Created.Add(half), []string{fmt.Sprintf(lacksFencing, clockTime(first.Created))}
	case same && !told.FencedAt.IsZero() && !near(since, told.FencedAt, told.Uncertainty):
		// The clocks are apart. The hook or supervisor that told Nova has compared them.
		return told.FencedAt.Add((told.Uncertainty + time.Second) / 2), nil
	case same && !told.FencedAt.IsZero(), here:
		if here {
			since = f.nova(since)
		}
		return since.Add(half).UTC(), nil
	case !f.Fencing.Seen.IsZero() && f.Fencing.Seen.Sub(since).Abs() > clocksAgree:
		return f.nova(f.Fencing.Seen), []string{fmt.Sprintf(lacksMoment, by)}
	case !f.Fencing.Seen.IsZero():
		return f.nova(since).Add(half), nil
	}
	return since.Add(half).UTC(), []string{fmt.Sprintf(lacksClock, by)}
}

// clocksAgree is how far apart two correct clocks may be, and the time that a supervisor takes to see a record.
const clocksAgree = 3 * time.Second

// near is true if a stamp of whole seconds can be of a moment between at and at+span.
func near(stamp, at time.Time, span time.Duration) bool {
	return !stamp.Add(2*time.Second).Before(at) && !stamp.After(at.Add(span+2*time.Second))
}

func clockTime(t time.Time) string { return t.UTC().Format("15:04:05Z") }
