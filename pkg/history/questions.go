package history

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Turn is what is about to be done with an instance. It decides
// what has to be asked about the instance's evacuations.
type Turn int

const (
	// NotNow: nothing is to be done with it at this look.
	NotNow Turn = iota
	// UnderWay: an evacuation of it is under way, and it may have ended without a word.
	UnderWay
	// ToSend: it is among those that may be sent now.
	ToSend
)

// Questions are what has to be asked about an instance before anything is decided.
type Questions struct {
	// Trace are the evacuations whose events have to be asked for (Look.Courses).
	Trace []nova.Migration
	// Everywhere is true if all evacuation records of the instance have to be asked for,
	// whatever their hosts (Look.Everywhere).
	Everywhere bool
	// Headed is true if placement has to be asked where it has set room aside for the instance (Look.Headed).
	Headed bool
}

// None reports whether nothing more has to be asked.
func (q Questions) None() bool { return len(q.Trace) == 0 && !q.Everywhere && !q.Headed }

// Questions returns what has to be asked about the instance.
func (i Instance) Questions(turn Turn) Questions {
	var q Questions
	for _, e := range i.Evacuations {
		if i.toTrace(e, turn) {
			q.Trace = append(q.Trace, e.Migration)
		}
	}
	// The destination may have claimed a record that was left over on another host.
	q.Everywhere = turn == ToSend && (inError(i.Server) && i.undecided() || i.mayBeOvertaken())
	q.Headed = turn == UnderWay && i.undecided() && (len(q.Trace) > 0 || i.look.anyDead)
	return q
}

// toTrace reports whether the events of an evacuation have to be asked for.
func (i Instance) toTrace(e Evacuation, turn Turn) bool {
	completed := e.Status == nova.StatusCompleted
	switch {
	case completed && i.undated(e):
		return true
	case e.Source != i.look.Host:
		return false
	case i.mayHaveFailed(e):
		return true // whatever the turn: any answer may make the instance the next one to be sent
	case turn == ToSend:
		return completed && (i.Server.VMState == vmError || i.lately(e))
	case turn == UnderWay && inError(i.Server):
		return e.Open()
	case turn == UnderWay:
		return completed || e.Status == nova.StatusAccepted && i.look.age(e) > answerTime
	}
	return false
}

// mayHaveFailed reports whether the events of an evacuation may tell why a rebuild of the instance has failed.
// Records cross, so that is true of each evacuation that was requested before a record was marked as failed.
func (i Instance) mayHaveFailed(e Evacuation) bool {
	return slices.ContainsFunc(i.Evacuations, func(failed Evacuation) bool {
		return failed.Source == i.look.Host && failed.Status == nova.StatusFailed && failed.Dest != "" &&
			(e.ID == failed.ID || !e.Created.After(failed.Updated))
	})
}

// undated reports whether a completed record does not tell when the evacuation brought the instance to the host.
func (i Instance) undated(e Evacuation) bool {
	return e.Dest == i.look.Host && i.look.fenced.Over(e.Updated)
}

// undecided reports whether an evacuation from the host has a record that names no destination,
// and that none has taken. Another record may name the destination, because records cross.
func (i Instance) undecided() bool {
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == i.look.Host && e.untaken() && e.Dest == ""
	})
}
