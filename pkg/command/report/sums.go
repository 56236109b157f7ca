package report

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file sums the downtimes of a period. An instance whose new host has failed too is in two outages that overlap,
// and an outage may cross the end of a month. So each instance gets the part of its downtime that counts.

// Sum is a downtime in whole seconds. Max is nil if there is no upper limit.
type Sum struct {
	Min float64  `json:"min_seconds"`
	Max *float64 `json:"max_seconds"`
}

func sumOf(b bounds) Sum {
	if b.isOpen() {
		return Sum{Min: b.low}
	}
	return Sum{b.low, new(b.high)}
}

func (s Sum) bounds() bounds {
	if s.Max == nil {
		return bounds{s.Min, math.Inf(1)}
	}
	return bounds{s.Min, *s.Max}
}

// counted returns the part of an instance's downtime that a sum counts. Outside a Period, that is all of it.
func (i Instance) counted() bounds {
	if i.Counted == nil {
		return i.downtime()
	}
	return i.Counted.bounds()
}

// Totals are the sums of a period.
type Totals struct {
	// Outages counts those in which an instance was down. Instances counts each such instance once, and Stopped the
	// others that were on a failed host.
	Outages   int `json:"outages"`
	Instances int `json:"instances"`
	Stopped   int `json:"stopped_instances"`
	Downtime  Sum `json:"downtime"`

	// longest is the longest whole downtime.
	longest bounds
}

// Project has the sums of one project. ID is empty for the instances whose project is unknown.
type Project struct {
	ID   string `json:"project_id"`
	Name string `json:"project_name,omitempty"`
	Totals
}

// row is an instance in one of a period's outages.
type row struct {
	*Instance
	outage *Report
}

// known returns the time in which the instance is known to have been affected.
func (r row) known() (from, to time.Time) {
	o := r.Interruption
	from, to = cmp.Or(o.Began, o.DownFrom, r.outage.Fenced), cmp.Or(o.Ended, timing.Later(o.DownUntil, r.outage.Fenced))
	if o.NeverWorked {
		to = r.outage.Generated
	}
	return from, to
}

// sum sets Projects, Total, and each instance's Counted.
func (p *Period) sum() {
	var rows []row
	for n := range p.Outages {
		r := &p.Outages[n]
		for k := range r.Instances {
			if i := &r.Instances[k]; !i.Continued {
				rows = append(rows, row{i, r})
			}
		}
	}
	slices.SortFunc(rows, func(a, b row) int {
		if a.ID != b.ID {
			return cmp.Compare(a.ID, b.ID)
		}
		fromA, _ := a.known()
		fromB, _ := b.known()
		return fromA.Compare(fromB)
	})
	within := span{p.Since, p.Until}
	// These are until when the instance's earlier rows have counted for the lower and the upper limit.
	var lowUntil, highUntil time.Time
	byProject := map[string][]row{}
	var all []row
	for n, r := range rows {
		if n > 0 && rows[n-1].ID != r.ID {
			lowUntil, highUntil = time.Time{}, time.Time{}
		}
		if !within.overlaps(r.known()) {
			r.Counted = new(sumOf(bounds{}))
			continue
		}
		b, o := r.downtime(), r.Interruption
		b.low = max(b.low-math.Ceil(within.after(lowUntil).outside(o.DownFrom, o.DownUntil).Seconds()), 0)
		b.high = max(b.high-math.Floor(within.after(highUntil).outside(o.Began, o.Ended).Seconds()), b.low)
		r.Counted = new(sumOf(b))
		if b.low > 0 {
			lowUntil = timing.Later(lowUntil, o.DownUntil)
		}
		if o.Complete {
			highUntil = timing.Later(highUntil, o.Ended)
		}
		byProject[r.Project], all = append(byProject[r.Project], r), append(all, r)
	}
	p.Projects, p.Total = []Project{}, totalsOf(all)
	for id, rows := range byProject {
		one := Project{ID: id, Totals: totalsOf(rows)}
		for _, r := range rows {
			one.Name = cmp.Or(r.ProjectName, one.Name)
		}
		p.Projects = append(p.Projects, one)
	}
	slices.SortFunc(p.Projects, func(a, b Project) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
}

// totalsOf sums rows that are ordered by their instances.
func totalsOf(rows []row) (t Totals) {
	outages := map[*Report]bool{}
	var sum bounds
	var all int
	var last, lastDown string
	for _, r := range rows {
		if r.ID != last {
			all, last = all+1, r.ID
		}
		if !r.wasDown() {
			continue
		}
		if r.ID != lastDown {
			t.Instances, lastDown = t.Instances+1, r.ID
		}
		outages[r.outage] = true
		whole, counted := r.downtime(), r.counted()
		sum = bounds{sum.low + counted.low, sum.high + counted.high}
		t.longest = bounds{max(t.longest.low, whole.low), max(t.longest.high, whole.high)}
	}
	t.Outages, t.Stopped, t.Downtime = len(outages), all-t.Instances, sumOf(sum)
	return t
}

// span is the time from from until to, by Nova's clock. It has no end if to is zero.
type span struct{ from, to time.Time }

// overlaps reports whether a part of the time from began to ended is within the span. A zero ended is no end.
func (s span) overlaps(began, ended time.Time) bool {
	hasEndedBefore := !ended.IsZero() && ended.Before(s.from)
	return !hasEndedBefore && (s.to.IsZero() || began.Before(s.to))
}

// after returns the part of the span that follows a time.
func (s span) after(t time.Time) span { return span{timing.Later(s.from, t), s.to} }

// outside returns how much of the time from began to ended is not within the span. That is 0 if either is unknown.
func (s span) outside(began, ended time.Time) time.Duration {
	if began.IsZero() || !ended.After(began) {
		return 0
	}
	inside := timing.Earlier(ended, cmp.Or(s.to, ended)).Sub(timing.Later(began, s.from))
	return ended.Sub(began) - max(inside, 0)
}
