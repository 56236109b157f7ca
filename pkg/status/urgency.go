package status

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// silenceTimeout is how long a host under evacuation may have no status before it needs an operator.
const silenceTimeout = 2 * time.Minute

// noAnswerYet stands in for the status of a host whose owner has not counted its instances.
var noAnswerYet = record.Join(record.NoActionNeeded(record.ReasonNovaUnavailable,
	"Nova has not answered yet.", "nova-evac keeps retrying.").
	Unless(silenceTimeout, "check nova-api and its database."))

// withDefaultStatus fills in the status of a host under evacuation whose record has none.
func (h Host) withDefaultStatus() Host {
	switch {
	case h.WaitingFor != "":
		return h
	case h.Phase == record.Fenced && h.Owner == "":
		return h.WithStatus(record.AwaitingOwner)
	case h.Phase == record.Evacuating && h.Total == 0:
		return h.WithStatus(noAnswerYet)
	}
	return h.WithStatus(record.Status{})
}

func (h Host) timeout() time.Duration { return time.Duration(h.TimeoutSeconds) * time.Second }

// overdue returns the time limit that the host has exceeded since its last change, or zero. While instances are down
// there is always a limit: "nothing to do" claims that they are being recovered, whatever a status has promised.
func (h Host) overdue(now time.Time) time.Duration {
	h = h.withDefaultStatus()
	limit := h.timeout()
	switch down, counted := h.down(); {
	case limit > 0, h.Urgency != record.NoAction:
	case h.WaitingFor == "" && h.inProgress():
		limit = silenceTimeout
	case down > 0, !counted, h.GuestsRunning > 0:
		limit = history.MaxOverdue
	}
	if now.Sub(h.Updated) <= limit {
		return 0
	}
	return limit
}

// UrgencyAt returns the host's urgency at a moment. A host that is overdue requires action, and so does one whose
// evacuated instances need an operator.
func (h Host) UrgencyAt(now time.Time) record.Urgency {
	if h.overdue(now) > 0 || h.Arrivals.NeedsOperator() {
		return record.ActionRequired
	}
	return h.withDefaultStatus().Urgency
}

// NeedsOperator reports whether an operator has to act for the host.
func (h Host) NeedsOperator(now time.Time) bool { return h.UrgencyAt(now) == record.ActionRequired }

// isKeptOff reports whether the host stays off until an operator powers it on, and no instance needs that.
func (h Host) isKeptOff(now time.Time) bool {
	down, _ := h.down()
	return h.Reason == record.ReasonPowerOn && h.UrgencyAt(now) == record.Deferred && down == 0
}

// pagesOnlyForArrivals reports whether evacuated instances need an operator, and the host itself does not.
func (h Host) pagesOnlyForArrivals(now time.Time) bool {
	own := h
	own.Arrivals = Arrivals{}
	return h.Arrivals.NeedsOperator() && !own.NeedsOperator(now)
}

// urgentFirst returns the hosts that need an operator, and then the others.
func urgentFirst(hosts []Host, now time.Time) []Host {
	var urgent, others []Host
	for _, h := range hosts {
		if h.NeedsOperator(now) {
			urgent = append(urgent, h)
		} else {
			others = append(others, h)
		}
	}
	return append(urgent, others...)
}

// textAt returns the text of the host's status as it holds at a moment.
func (h Host) textAt(now time.Time) string {
	limit := h.overdue(now)
	h = h.withDefaultStatus()
	if limit == 0 {
		return h.WaitingFor
	}
	text := record.OverdueText(h.WaitingFor, h.timeout(), limit)
	if h.timeout() > 0 { // the text says what to do
		return text
	}
	return record.Steps(text, "Check the host's console and its instances: nova-evac status "+h.Host+" --instances")
}
