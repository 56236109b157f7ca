package chaos

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- who is to blame if a neighbour evacuates the same instance

func isForeign(c novasim.Cause) bool { return strings.HasPrefix(c.Request, neighbourRequestPrefix) }

// collisionCause returns the cause of harm in which a neighbour's evacuation has a part that no supervisor could have
// allowed for; empty: it has none. Of two evacuations, the one that Nova accepted last has caused the collision.
func (s *surroundings) collisionCause(h harm) cause {
	last := h.event
	if h.event.Action == "evacuate" && h.other.Action == "evacuate" && h.other.Accepted.After(h.event.Accepted) {
		last = h.other
	}
	switch {
	case h.event.Action == novasim.ComputeStart && h.start.unsupervised() && h.is(novasim.DeletedEarly, novasim.Lost):
		return "" // such a start deletes the disk, whoever evacuates the instance
	case isForeign(last):
		return otherEvacuator
	case strings.HasPrefix(last.Request, "req-user-") && h.is(novasim.SplitBrain) && s.hasCollided(h.instance, h.other, h.event):
		return otherEvacuator
	case h.is(novasim.SourceAlive) && s.ledger.request(last).isOverdue():
		return "" // such a request meets a running guest, whoever has moved it
	case !s.metNeighbour(h):
		return ""
	case s.ledger.request(last).isOverdue():
		return overdueMetEvacuator
	}
	return metEvacuator
}

// metNeighbour reports whether a supervisor's request or power-on has met a neighbour's evacuation that it could not
// see. One that Nova had listed is no excuse, unless it had already collided: the arrival of one evacuation says
// nothing about the other.
func (s *surroundings) metNeighbour(h harm) bool {
	switch {
	case s.ledger.request(h.event).blind, s.ledger.request(h.other).blind:
		return true
	case isForeign(h.event):
		return s.hasCollided(h.instance, h.event, h.other)
	case isForeign(h.other) && h.event.Action == novasim.ComputeStart &&
		h.other.Accepted.After(h.start.decided().Add(-reactionTime)):
		return true
	}
	resumed := h.event.Action == novasim.ComputeStart && h.is(novasim.SplitBrain)
	return (h.event.Action == "evacuate" || resumed) && s.hasCollided(h.instance, h.other, h.event)
}

// hasCollided reports whether an earlier evacuation has had a part in a breach in which a neighbour has had one, and ours
// has had none.
func (s *surroundings) hasCollided(instance string, earlier, ours novasim.Cause) bool {
	involves := func(b novasim.Breach, event novasim.Cause) bool {
		return slices.ContainsFunc(b.Causes, func(c novasim.Cause) bool {
			return c.Request == event.Request && c.Accepted.Equal(event.Accepted)
		})
	}
	return s.first != nil && slices.ContainsFunc(s.first.cloud.Report().Breaches, func(b novasim.Breach) bool {
		return b.Instance == instance && involves(b, earlier) && slices.ContainsFunc(b.Causes, isForeign) && !involves(b, ours)
	})
}

// noteUnnamedGuests notes harm for each instance that ends with two guests, and that status does not name. Its events
// are those of the instance's last split brain.
func (w *world) noteUnnamedGuests() {
	for _, i := range w.cloud.State().Instances {
		if len(i.GuestsOn) < 2 || i.Deleted || w.statusNames(i) || w.hasMonitors() && w.monitorsName(i.ID) {
			continue
		}
		h := harm{instance: i.ID, cause: unexplained}
		for _, b := range w.cloud.Report().Breaches {
			if b.Kind == novasim.SplitBrain && b.Instance == i.ID {
				h = w.env.diagnose(b.Kind, i.ID, "", b.Causes...)
			}
		}
		h.afterKnownLimit = exemptionOf(h) != nil && !w.hasMonitors()
		h.kind, h.what = leftTwoGuests, fmt.Sprint("it has guests on ", i.GuestsOn, ", and status does not say so")
		w.noteHarm(h)
	}
}

// statusNames reports whether the record of a host on which an instance has run gives a command for it.
func (w *world) statusNames(i novasim.InstanceState) bool {
	return slices.ContainsFunc(i.RanOn, func(host string) bool { return w.env.clusterOf(host).anyRecordContains(host, i.ID) })
}
