package hostmonitor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// This file asks the power devices of the hosts that are gone. A device may be given minutes, and no poll waits that long.

// powerQuery is one query of a host's power devices. The other fields are valid once done is closed.
type powerQuery struct {
	done            chan struct{}
	status          cluster.PowerStatus
	err             error
	asked, answered time.Time
}

func (q *powerQuery) took() time.Duration { return q.answered.Sub(q.asked) }

// isRunning is false for nil.
func (q *powerQuery) isRunning() bool {
	if q == nil {
		return false
	}
	select {
	case <-q.done:
		return false
	default:
		return true
	}
}

// isStale reports whether the answer is too old to justify a cut.
func (q *powerQuery) isStale(now time.Time) bool { return now.Sub(q.answered) > sparing.MaxAnswerAge }

// dependsOnDevices reports whether the host, if it is gone, is fenced only after an answer of its power devices.
func (h host) dependsOnDevices() bool { return h.needsPowerOff() || h.mayBeCutOff() }

// askPowerDevices removes the fencings from due that depend on the power devices, and that their answers do not allow
// yet. It returns the answers that allow one, by node. Each supervisor asks from its own controller, so one that reaches
// the devices suffices.
func (m *Monitor) askPowerDevices(ctx context.Context, due map[string]action) (map[string]*powerQuery, error) {
	hosts := slices.DeleteFunc(m.facts.hosts(), func(h host) bool { return due[h.name] != fence || !h.dependsOnDevices() })
	for _, h := range hosts {
		if h.attempt.query == nil || h.attempt.query.isStale(m.Now()) {
			h.attempt.query = m.startPowerQuery(ctx, h.name)
		}
	}
	waiting, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	allowing := map[string]*powerQuery{}
	var errs []error
	for _, h := range hosts {
		q := h.attempt.query
		select {
		case <-q.done:
		case <-waiting.Done():
		}
		if q.isRunning() { // the first poll after its end continues
			due[h.name], h.attempt.next = nothing, m.Now()
			continue
		}
		h.attempt.query = nil
		errs = append(errs, q.err)
		if q.err == nil && h.noteAnswer(q, m.Now()) {
			allowing[h.name] = q
		} else {
			due[h.name] = nothing
		}
	}
	return allowing, errors.Join(errs...)
}

func (m *Monitor) startPowerQuery(ctx context.Context, node string) *powerQuery {
	q := &powerQuery{done: make(chan struct{})}
	m.background.Go(func() {
		defer close(q.done)
		m.powerQueries <- struct{}{}
		defer func() { <-m.powerQueries }()
		q.asked = m.Now()
		q.status, q.err = m.Recovery.PowerStatus(ctx, node)
		q.answered = m.Now()
	})
	return q
}

// noteAnswer reports whether an answer allows the host's fencing. Otherwise it schedules the next attempt.
func (h host) noteAnswer(q *powerQuery, now time.Time) (allows bool) {
	if sparing.ShowsAbsence(q.took(), h.attempt.answerTook) {
		h.attempt.devicesAnswered = false
	}
	v, retry := h.powerVeto(q.status)
	h.attempt.answerTook = q.took()
	h.attempt.devicesAnswered = v == vetoNewDevice || v == vetoPowerOn || v == vetoJustArmed
	if v == noVeto {
		return true
	}
	h.attempt.veto, h.attempt.next = v, now.Add(retry)
	if h.needsPowerOff() && h.absenceTimeout > 0 && h.absenceDeadline().Before(h.attempt.next) {
		h.attempt.next = h.absenceDeadline()
	}
	return false
}
