package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/e2e/plane"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

const (
	// unaidedLimit is how long a day may last before it is over or asks for an operator, and aidedLimit how long in all.
	unaidedLimit, aidedLimit = 8 * time.Minute, 20 * time.Minute
	// recoverySlack is how long after Nova's recovery all instances have to run.
	recoverySlack = 3 * time.Minute
	// gapEnd is when RabbitMQ has dropped the last connection of the dead controller, and all grace periods are over.
	gapEnd = 5 * time.Minute
)

// TestControlPlaneFails has a controller take its part of Nova, Galera and RabbitMQ with it. Each service picks its node
// of RabbitMQ at random, so the course of a day varies.
func TestControlPlaneFails(t *testing.T) {
	lab.RequireRoot(t)
	for _, day := range []plane.Day{plane.Hyperconverged, plane.Together, plane.Owner, plane.EarlyBystander,
		plane.LateBystander, plane.Controller} {
		t.Run(day.Name, func(t *testing.T) {
			d := startLabWith(t, day.Options()).beginDay(day)
			s := d.await(unaidedLimit, func(s plane.State) bool {
				if day.Source == "" {
					return s.IsOver() && d.run.Elapsed() > gapEnd
				}
				return s.IsOver() || s.NeedsOperator() && d.run.Elapsed() > gapEnd+time.Minute
			})
			if day.Name == plane.Hyperconverged.Name && s.AllRan > 0 {
				promise.Hyperconverged.Measured(t, s.AllRan)
			}
			switch {
			case !s.IsOver() && day.After == 0:
				t.Fatalf("no request was under way when the controller failed, and the day needs an operator: %+v", s)
			case !s.IsOver():
				d.expectNoneInDeadConductor(s.Down)
				d.followAdvice()
			case s.AllRan > s.NovaWorked+recoverySlack:
				t.Errorf("all instances ran more than %v after Nova's recovery", recoverySlack)
			}
		})
	}
}

// With oslo.messaging 14.0.0, a service may retry its dead node of RabbitMQ until that returns. On a hyperconverged
// machine it would return only after the evacuation.
func TestControlPlaneWithOldMessaging(t *testing.T) {
	options := plane.Hyperconverged.Options()
	options.OldMessaging = true
	d := startLabWith(t, options).beginDay(plane.Hyperconverged)
	s := d.await(unaidedLimit, func(s plane.State) bool { return s.AllRan > 0 || s.NeedsOperator() })
	if s.AllRan == 0 {
		d.restartNova()
		d.followAdvice()
	}
}

type controlPlaneDay struct {
	*cluster
	day plane.Day
	run *plane.Run
}

// aidedLimit is how long the day may last in all. A wide wave takes minutes to build up, and loads the lab's CPUs.
func (d controlPlaneDay) aidedLimit() time.Duration {
	if d.day.Wave > 0 {
		return aidedLimit + 5*time.Minute
	}
	return aidedLimit
}

func (c *cluster) beginDay(day plane.Day) controlPlaneDay {
	run, err := day.Begin(c.Context(), c.Lab, c.Logf)
	c.must(err)
	c.Cleanup(run.End)
	return controlPlaneDay{c, day, run}
}

func (d controlPlaneDay) await(limit time.Duration, wanted func(plane.State) bool) plane.State {
	d.Helper()
	s, err := d.run.Await(d.Context(), limit, wanted)
	if err != nil || s.AllRan > 0 {
		_, _ = d.run.Events(d.Context()) // for the log
	}
	d.must(err)
	d.Logf("Nova worked after %.0f s, all instances ran after %.0f s, and the first alert came after %.0f s (0: not yet); "+
		"%d are down", s.NovaWorked.Seconds(), s.AllRan.Seconds(), s.FirstAlert.Seconds(), len(s.Down))
	return s
}

// expectNoneInDeadConductor fails if the last request for an instance died with the controller, and was not retried.
func (d controlPlaneDay) expectNoneInDeadConductor(down []string) {
	events, err := d.run.Events(d.Context())
	d.must(err)
	last := map[string]plane.Event{}
	for _, e := range events {
		last[e.Instance] = e
	}
	for _, id := range down {
		if e := last[id]; strings.HasPrefix(e.Host, d.day.Failed()+".") && e.Result == "" {
			d.Errorf("a dead request was not retried: %+v", e)
		}
	}
}

// restartNova is the runbook's way to make sure that no service holds a request, or waits for the dead controller.
func (d controlPlaneDay) restartNova() {
	d.Logf("%4.0f s  an operator restarts Nova's services", d.run.Elapsed().Seconds())
	for _, node := range lab.Controllers {
		if node != d.day.Failed() {
			d.must(d.RestartNova(d.Context(), node))
		}
	}
}

var guestToRemove = regexp.MustCompile(`[Oo]n (\S+), remove the .*?virsh destroy ([0-9a-f-]{36})`)

// followAdvice does what status asks for, until all instances run.
func (d controlPlaneDay) followAdvice() {
	var followedAt time.Time
	for {
		s := d.await(d.aidedLimit(), func(s plane.State) bool {
			return s.AllRan > 0 || s.NeedsOperator() && time.Since(followedAt) > 30*time.Second
		})
		if s.AllRan > 0 {
			return
		}
		d.retryIfAsked(s)
		if strings.Contains(s.Source.WaitingFor, "'Leftover guests'") {
			d.removeLeftoverGuests(d.day.Source)
		} else {
			d.removeGuests()
		}
		followedAt = time.Now()
	}
}

func (d controlPlaneDay) retryIfAsked(s plane.State) {
	if strings.Contains(s.Source.WaitingFor, "may still arrive") {
		d.restartNova()
	}
	if strings.Contains(s.Source.WaitingFor, "nova-evac retry") {
		out, err := d.Exec(d.Context(), d.day.Witness(), "nova-evac", "retry", "--yes", d.day.Source)
		d.Logf("an operator retries: %s%v", out, err)
	}
}

func (d controlPlaneDay) removeGuests() {
	out, err := d.Exec(d.Context(), d.day.Witness(),
		"nova-evac", "status", "--instances", "--output", "json", d.day.Source)
	d.must(err)
	guests := map[string][]string{}
	for _, step := range guestToRemove.FindAllStringSubmatch(out, -1) {
		if host, id := step[1], step[2]; !slices.Contains(guests[host], id) {
			guests[host] = append(guests[host], id)
		}
	}
	for host, ids := range guests {
		d.Logf("an operator removes %v from %s", ids, host)
		d.must(d.SetKnob(host, "undefine", strings.Join(ids, " ")))
	}
}
