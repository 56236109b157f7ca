package history

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Intent is what is about to be done with an instance. It decides
// what has to be asked about the instance's evacuations.
type Intent int

const (
	// Ignore: nothing is to be done with it at this look.
	Ignore Intent = iota
	// Follow: an evacuation of it is under way, and it may have ended without a word.
	Follow
	// Submit: it is among those that may be sent now.
	Submit
)

// Queries are what has to be asked about an instance before anything is decided.
type Queries struct {
	// Events are the evacuations whose events have to be asked for (Look.Events).
	Events []nova.Migration
	// AllRecords is true if all evacuation records of the instance have to be asked for,
	// whatever their hosts (Look.AllRecords).
	AllRecords bool
	// Allocations is true if placement has to be asked where it has set room aside for the instance (Look.Allocations).
	Allocations bool
}

// IsZero reports whether nothing more has to be asked.
func (q Queries) IsZero() bool { return len(q.Events) == 0 && !q.AllRecords && !q.Allocations }

// Queries returns what has to be asked about the instance.
func (i Instance) Queries(turn Intent) Queries {
	var q Queries
	for _, e := range i.Evacuations {
		if i.needsEvents(e, turn) {
			q.Events = append(q.Events, e.Migration)
		}
	}
	// The destination may have claimed a record that was left over on another host.
	q.AllRecords = turn == Submit && (inError(i.Server) && i.lacksDestination() || i.mayBeOvertaken())
	q.Allocations = turn == Follow && i.lacksDestination() && (len(q.Events) > 0 || i.reader.anyDead)
	return q
}

// needsEvents reports whether the events of an evacuation have to be asked for.
func (i Instance) needsEvents(e Evacuation, turn Intent) bool {
	completed := e.Status == nova.StatusCompleted
	switch {
	case completed && i.arrivalTimeUnknown(e):
		return true
	case e.Source != i.reader.Host:
		return false
	case i.mayHaveFailed(e):
		return true // whatever the turn: any answer may make the instance the next one to be sent
	case turn == Submit:
		return completed && (i.Server.VMState == vmError || i.startedJustBeforeFencing(e))
	case turn == Follow && inError(i.Server):
		return e.Open()
	case turn == Follow:
		return completed || e.Status == nova.StatusAccepted && i.reader.age(e) > schedulerTimeout
	}
	return false
}

// mayHaveFailed reports whether the events of an evacuation may tell why a rebuild of the instance has failed.
// Records cross, so that is true of each evacuation that was requested before a record was marked as failed.
func (i Instance) mayHaveFailed(e Evacuation) bool {
	return slices.ContainsFunc(i.Evacuations, func(failed Evacuation) bool {
		return failed.Source == i.reader.Host && failed.Status == nova.StatusFailed && failed.Dest != "" &&
			(e.ID == failed.ID || !e.Created.After(failed.Updated))
	})
}

// arrivalTimeUnknown reports whether a completed record does not tell when the evacuation brought the instance to the host.
func (i Instance) arrivalTimeUnknown(e Evacuation) bool {
	return e.Dest == i.reader.Host && i.reader.fenced.CertainlyBefore(e.Updated)
}

// lacksDestination reports whether an evacuation from the host has a record that names no destination,
// and that none has taken. Another record may name the destination, because records cross.
func (i Instance) lacksDestination() bool {
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == i.reader.Host && e.unclaimed() && e.Dest == ""
	})
}
