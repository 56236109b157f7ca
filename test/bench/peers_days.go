package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// day is what goes wrong.
type day string

const (
	powerDay day = "power cut"
	// On panicDay and hangDay the host is silent, and has power. Only on panicDay does its BMC log a fatal entry.
	panicDay day = "logged panic"
	hangDay  day = "hang"
	// failingDay and killingDay begin with a power cut.
	failingDay day = "two failures"
	killingDay day = "killed"
)

var (
	usualDays  = []day{powerDay, panicDay, hangDay}
	faultyDays = []day{failingDay, killingDay}
)

const (
	// failingRebuilds is how many rebuilds fail on failingDay.
	failingRebuilds = 2
	// requestsBeforeKill is how many requests Nova has accepted, at least, when the process is killed on killingDay.
	requestsBeforeKill = 3
	// provisional is how long the instances have to stay ACTIVE on failingDay. Masakari moves one that is in error,
	// and then stops it.
	provisional = 15 * time.Second
	// lookInterval is the precision of the times.
	lookInterval = 200 * time.Millisecond
)

// recovery is how a match has ended. Its times count from the fault.
type recovery struct {
	firstRequest, lastRequest time.Duration
	// took is the time until the last instance was ACTIVE elsewhere, or until the contender did its last step.
	took time.Duration
	// down is how many instances the contender has given up.
	down int
	// killedAfter is how many instances had been requested when the process was dead.
	killedAfter int
}

func (r recovery) String() string {
	if r.down > 0 {
		return fmt.Sprintf("%d stay down", r.down)
	}
	return fmt.Sprintf("%.0f s", r.took.Seconds())
}

// details tells where the time has gone.
func (r recovery) details() string {
	text := fmt.Sprintf("%s; requests from %.1f to %.1f s, over after %.1f s", r, r.firstRequest.Seconds(),
		r.lastRequest.Seconds(), r.took.Seconds())
	if r.killedAfter > 0 {
		text += fmt.Sprintf("; killed after %d requests", r.killedAfter)
	}
	return text
}

// note updates the recovery with two successive tallies, of which the second is from a time after the fault.
func (r *recovery) note(before, now tally, at time.Duration) {
	r.down = peerInstances - now.back
	if now != before {
		r.took = at
	}
	if now.requested > before.requested {
		r.firstRequest, r.lastRequest = cmp.Or(r.firstRequest, at), at
	}
}

// tally counts the instances by how far they are.
type tally struct{ requested, busy, failed, back int }

func tallyOf(instances []lab.Instance) (t tally) {
	for _, i := range instances {
		if i.WasRequested {
			t.requested++
		}
		if i.HasFailed {
			t.failed++
		}
		if i.HasTask {
			t.busy++
		} else if i.VMState == "active" && i.Host != novaHost {
			t.back++
		}
	}
	return t
}

// play has novaHost fail, and follows the contender's recovery. It fails if the day was not what it should be.
func (a arena) play(ctx context.Context, m match) (r recovery, err error) {
	if err := a.prepare(ctx, m.contender); err != nil {
		return r, err
	}
	failures := 0
	if m.day == failingDay {
		failures = failingRebuilds
	}
	if err := a.lab.SetKnob(a.destinations[0], "spawn_fail", fmt.Sprint("count=", failures)); err != nil {
		return r, err
	}
	// Without this pause, each fault would come just after a poll.
	time.Sleep(time.Duration(m.phase * float64(m.contender.poll)))
	cut := time.Now()
	if err := a.harm(ctx, m.day); err != nil {
		return r, err
	}
	r, end, err := a.follow(ctx, m, cut)
	if err == nil && end.failed != failures {
		err = fmt.Errorf("%d instances have had a fault, and not %d", end.failed, failures)
	}
	return r, err
}

// harm has novaHost fail. It sends nothing as it dies, and its heartbeats end at once.
func (a arena) harm(ctx context.Context, d day) error {
	mode := cmp.Or(map[day]string{panicDay: "panic", hangDay: "hang"}[d], "power")
	if mode == "power" {
		return a.lab.Kill(ctx, novaHost, mode)
	}
	// nova-compute runs outside the node.
	return together(func() error { return a.lab.Kill(ctx, novaHost, mode) },
		func() error { return a.lab.ComputeKill(novaHost) })
}

// follow polls Nova's database until all instances are back, or the contender has given up. On killingDay it kills.
func (a arena) follow(ctx context.Context, m match, cut time.Time) (r recovery, last tally, err error) {
	patience, mayGiveUp := m.contender.patience[m.day]
	err = await(lookInterval, func() (bool, error) {
		instances, err := a.lab.Instances(ctx)
		if err != nil {
			return false, err
		}
		now := tallyOf(instances)
		r.note(last, now, time.Since(cut))
		last = now
		if m.day == killingDay && r.killedAfter == 0 && now.requested >= requestsBeforeKill {
			r.killedAfter, err = a.kill(ctx, m.contender)
			return false, err
		}
		unchanged := time.Since(cut) - r.took
		if r.down == 0 {
			return m.day != failingDay || unchanged > provisional, nil
		}
		isIdle := now.requested > 0 && now.busy == 0
		return mayGiveUp && isIdle && unchanged > patience, nil
	})
	return r, last, err
}

// kill kills the contender's evacuating process, and returns how many instances it has requested.
func (a arena) kill(ctx context.Context, c *contender) (requested int, err error) {
	if err := c.kill(ctx, a.lab); err != nil {
		return 0, err
	}
	instances, err := a.lab.Instances(ctx)
	return tallyOf(instances).requested, err
}
