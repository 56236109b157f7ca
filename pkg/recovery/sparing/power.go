package sparing

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// MaxAnswerAge is how long after its arrival an answer of the power devices may justify a cut. Within that time, the
	// next query of a usual device has ended.
	MaxAnswerAge = queryInterval + cluster.UsualDeviceTime
	// slowAnswer is the time that only a device with a raised timeout is given.
	slowAnswer = cluster.UsualDeviceTime + time.Second
	// confirmTime is how long after a first slow answer the next query has shown whether the devices are always slow.
	confirmTime = queryInterval + slowAnswer/2
	// maxExtension is the part of Overrun by which a wait may be extended.
	maxExtension = Overrun / 2
)

// ShowsAbsence reports whether power devices were away during a query that took a time, given that another one took
// usual. An agent may retry until a BMC is back, and that answer alone looks like one of a slow BMC.
func ShowsAbsence(took, usual time.Duration) bool { return took > slowAnswer && took > 2*usual }

// PowerWatch follows the answers of a host's power devices during one fencing. It also has the end of the wait, which
// depends on them.
type PowerWatch struct {
	timeout  time.Duration
	deadline time.Time
	// awaitsReturn is true if the host was spared for devices that have not answered since.
	awaitsReturn bool

	answers          int
	last             cluster.PowerStatus
	lastAt           time.Time
	fastest, slowest time.Duration
	wasSilent        bool
}

// NewPowerWatch returns the watch of a fencing that began at a time. earlier is Facts.Earlier.
func NewPowerWatch(began time.Time, timeout time.Duration, earlier Verdict) PowerWatch {
	awaitsReturn := earlier.Outcome == SparedNoDevice && earlier.Power == cluster.PowerSilent
	return PowerWatch{timeout: timeout, deadline: began.Add(timeout), awaitsReturn: awaitsReturn}
}

// Observe takes the result of a query, and the times at which it was asked and answered.
func (w *PowerWatch) Observe(power cluster.PowerStatus, asked, answered time.Time) {
	took := answered.Sub(asked)
	if w.answers == 0 {
		w.fastest = took
	}
	w.answers++
	w.last, w.lastAt = power, answered
	w.fastest, w.slowest = min(w.fastest, took), max(w.slowest, took)
	if power == cluster.PowerSilent || ShowsAbsence(w.slowest, w.fastest) {
		w.wasSilent = true
	}
	if w.awaitsReturn {
		w.awaitsReturn = false
		w.restartWait(answered)
	}
}

// restartWait gives the host a whole wait after its devices' return: in this fencing if that has the time, or else in the
// next one.
func (w *PowerWatch) restartWait(returned time.Time) {
	end := returned.Add(w.timeout)
	if end.Sub(w.deadline) > maxExtension {
		w.wasSilent = true
		return
	}
	w.deadline = end
}

// Describe sets TimedOut, and the fields of e about the power, as they are at a time.
func (w PowerWatch) Describe(e *Evidence, now time.Time) {
	e.TimedOut = !now.Before(w.deadline)
	if w.answers == 0 {
		return
	}
	e.Power, e.PowerAsked, e.PowerWasSilent, e.PowerAge = w.last, true, w.wasSilent, now.Sub(w.lastAt)
	e.PowerUnconfirmed = w.answers == 1 && w.slowest > slowAnswer && e.PowerAge < confirmTime
}

// askPower returns cluster.PowerSilent only if no controller reaches a node's power devices within limit. This one retries
// for cluster.UsualDeviceTime, because a BMC may be busy. The others are asked once it has had no answer for queryInterval.
func askPower(ctx context.Context, c Cluster, node string, limit time.Duration) cluster.PowerStatus {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	retrying, stopRetrying := context.WithTimeout(ctx, cluster.UsualDeviceTime)
	defer stopRetrying()
	results := make(chan cluster.PowerStatus, 2)
	go func() {
		status := c.Power(ctx, node)
		for status == cluster.PowerSilent && loop.Sleep(retrying, queryInterval) {
			status = c.Power(ctx, node)
		}
		results <- status
	}()
	go func() {
		status := cluster.PowerSilent
		if loop.Sleep(ctx, queryInterval) {
			status = c.PowerElsewhere(ctx, node)
		}
		results <- status
	}()
	if first := <-results; first != cluster.PowerSilent {
		return first
	}
	return <-results
}
