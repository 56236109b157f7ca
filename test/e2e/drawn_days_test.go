package e2e

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/e2e/plane"
)

var daysSeed = flag.Uint64("days-seed", 1, "the seed of TestDrawnDays")

const (
	drawnDays = 10
	// operatorsDelay is how long nothing has to change before an operator answers an alert. It outlasts a removal.
	operatorsDelay = 75 * time.Second
)

// TestDrawnDays has a controller take its part of Nova, Galera and RabbitMQ with it while rebuilds run. Leftover guests
// and instances that arrive in error have to heal without an alert. Only a stuck rebuild may need an operator.
//
// Each day has a lab of its own, which comes up sooner than a controller boots. -run selects days, as in
// TestDrawnDays/day-0[1-5].
func TestDrawnDays(t *testing.T) {
	lab.RequireRoot(t)
	for n := 1; n <= drawnDays; n++ {
		day := plane.Draw(*daysSeed, n)
		t.Run(day.Name, func(t *testing.T) {
			t.Logf("seed %d: %d instances, and %s fails %v after the first request",
				*daysSeed, day.Instances(), day.Failed(), day.After)
			d := &drawnDay{controlPlaneDay: startLabWith(t, day.Options()).beginDay(day),
				had: map[string]plane.End{}, alerts: map[string]bool{}, needed: map[plane.End]int{}}
			defer d.logSummary()
			d.play()
		})
	}
}

// drawnDay judges a day by its polls.
type drawnDay struct {
	controlPlaneDay
	last plane.State
	// changed is when an instance's state has last changed, or the operator has acted.
	changed time.Time
	// had has the last state of each instance that was to heal by itself.
	had map[string]plane.End
	// alerts has the host and the reason of each critical alert.
	alerts map[string]bool
	// needed counts the instances that were down when the operator first came.
	needed map[plane.End]int
}

func (d *drawnDay) play() {
	for {
		s := d.await(d.aidedLimit(), func(s plane.State) bool {
			d.observe(s)
			return s.AllRan > 0 || s.NeedsOperator() && time.Since(d.changed) > operatorsDelay
		})
		if s.AllRan > 0 {
			return
		}
		d.logInstances()
		if len(d.needed) == 0 {
			d.needed = countEnds(s.Ends)
		}
		if slices.ContainsFunc(s.Down, func(id string) bool { return d.had[id] != "" }) {
			d.Errorf("an operator is needed for %v; want none of those that were to heal: %v", s.Ends, d.had)
			d.followAdvice()
			continue
		}
		d.retryIfAsked(s)
		d.changed = time.Now()
	}
}

func (d *drawnDay) observe(s plane.State) {
	for id, end := range s.Ends {
		if end.HasToHeal() {
			d.had[id] = end
		}
		if end == plane.Unexpected && d.last.Ends[id] != end {
			d.Errorf("instance %s is on a healthy host, and lacks its guest or has a task", id)
		}
	}
	if !maps.Equal(s.Ends, d.last.Ends) {
		d.changed = time.Now()
		d.Logf("%4.0f s  states: %v", d.run.Elapsed().Seconds(), countEnds(s.Ends))
	}
	for _, h := range s.Alerts {
		d.judgeAlert(h, s)
	}
	d.last = s
}

func (d *drawnDay) judgeAlert(h status.Host, s plane.State) {
	alert := fmt.Sprintf("%s of %s", h.Reason, h.Host)
	if d.alerts[alert] {
		return
	}
	d.alerts[alert] = true
	d.logInstances()
	isForStuckRebuild := h.Reason == record.ReasonRebuildOverdue || h.Reason == record.ReasonUnconfirmed
	if !isForStuckRebuild {
		d.Errorf("%4.0f s  a critical alert, with the states %v: %+v", d.run.Elapsed().Seconds(), countEnds(s.Ends), h)
	}
}

func (d *drawnDay) logInstances() {
	out, err := d.Exec(d.Context(), d.day.Witness(), "nova-evac", "status", "--instances", d.day.Source)
	d.Logf("%4.0f s  status says (%v):\n%s", d.run.Elapsed().Seconds(), err, out)
}

func (d *drawnDay) logSummary() {
	removed := 0
	for _, host := range d.day.Healthy() {
		ids, err := d.RemovedGuests(host)
		if err != nil {
			d.Error(err)
		}
		removed += len(ids)
	}
	had := countEnds(d.had)
	d.Logf("summary of %s: %d instances; %s failed after %.1f s; all active after %.0f s (0: unknown); "+
		"%d in D, %d in E; %d guests removed; needed an operator: %v; critical alerts: %v",
		d.day.Name, d.day.Instances(), d.day.Failed(), d.day.After.Seconds(), d.last.AllRan.Seconds(),
		had[plane.Leftover], had[plane.ArrivedInError], removed, d.needed, slices.Sorted(maps.Keys(d.alerts)))
}

func countEnds(ends map[string]plane.End) map[plane.End]int {
	counts := map[plane.End]int{}
	for _, end := range ends {
		counts[end]++
	}
	return counts
}
