package history

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Intent is what the caller is about to do with an instance. It determines which Queries are needed.
type Intent int

const (
	// Ignore: nothing is done with the instance in this poll.
	Ignore Intent = iota
	// Follow: an evacuation is in progress, and may have ended without its record showing it.
	Follow
	// Submit: the instance is a candidate for an evacuation request now.
	Submit
)

// Queries lists the additional data that must be fetched about an instance before a decision.
type Queries struct {
	// Events are the evacuations whose events are needed (Snapshot.Events).
	Events []nova.Migration
	// AllRecords is true if all evacuation records of the instance are needed, regardless of host
	// (Snapshot.AllRecords).
	AllRecords bool
	// Allocations is true if the instance's allocations in placement are needed (Snapshot.Allocations).
	Allocations bool
}

// IsZero reports whether no query is needed.
func (q Queries) IsZero() bool { return len(q.Events) == 0 && !q.AllRecords && !q.Allocations }

// Queries returns the queries needed before acting on the instance with the given intent.
func (i Instance) Queries(intent Intent) Queries {
	var q Queries
	for _, e := range i.Evacuations {
		if i.needsEvents(e, intent) {
			q.Events = append(q.Events, e.Migration)
		}
	}
	// The destination may have claimed a stale record of another host, or a booting host may be about to. That claim
	// can overwrite the record of the instance's arrival, so the host's own records do not show who is affected.
	q.AllRecords = intent == Submit &&
		(inError(i.Server) && i.lacksDestination() || i.mayBeOvertaken() || i.reader.bootingHost("") != "")
	q.Allocations = intent == Follow &&
		(i.lacksDestination() && (len(q.Events) > 0 || i.reader.anyDead) || i.MayHaveDiedWithController())
	return q
}

// MayHaveDiedWithController reports whether the instance's last request is unclaimed although RabbitMQ would have
// redelivered it by now. That outcome also needs Snapshot.Allocations and ControllerFencing.Conductor.
func (i Instance) MayHaveDiedWithController() bool {
	return i.Last != nil && i.Last.unclaimed() && min(i.reader.age(*i.Last), i.reader.Gap.Age) >= redeliveryTimeout
}

// needsEvents reports whether the events of an evacuation must be fetched.
func (i Instance) needsEvents(e Evacuation, intent Intent) bool {
	completed := e.Status == nova.StatusCompleted
	switch {
	case completed && i.arrivalTimeUnknown(e):
		return true
	case e.Source != i.reader.Host:
		return false
	case i.mayHaveFailed(e):
		return true // whatever the intent: any result may make the instance the next to be submitted
	case intent != Ignore && e.Open() && i.mayHaveCollided():
		return true
	case intent == Submit:
		return completed && (i.Server.VMState == vmError || i.startedJustBeforeFencing(e))
	case intent == Follow && inError(i.Server):
		return e.Open()
	case intent == Follow:
		return completed || e.Status == nova.StatusAccepted && (i.reader.age(e) > schedulerTimeout || i.reader.diedSince(e))
	}
	return false
}

// mayHaveFailed reports whether the events of e may explain a failed rebuild of the instance. Records cross, so that
// holds for every evacuation that was requested before a record was marked as failed.
func (i Instance) mayHaveFailed(e Evacuation) bool {
	return slices.ContainsFunc(i.Evacuations, func(failed Evacuation) bool {
		return failed.Source == i.reader.Host && failed.Status == nova.StatusFailed && failed.Dest != "" &&
			(e.ID == failed.ID || !e.Created.After(failed.Updated))
	})
}

// mayHaveCollided reports whether the instance is in error after a late retry.
func (i Instance) mayHaveCollided() bool {
	return i.Server.VMState == vmError && i.Last != nil && slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return i.reader.sinceFencing(e) && i.Last.Created.Sub(e.Created) >= redeliveryTimeout
	})
}

// arrivalTimeUnknown reports whether a completed record does not show when the instance arrived on the host.
func (i Instance) arrivalTimeUnknown(e Evacuation) bool {
	return e.Dest == i.reader.Host && i.reader.fenced.CertainlyBefore(e.Updated)
}

// lacksDestination reports whether an evacuation from the host has an unclaimed record that names no destination.
// Another record may name it, because records cross.
func (i Instance) lacksDestination() bool {
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == i.reader.Host && e.unclaimed() && e.Dest == ""
	})
}
