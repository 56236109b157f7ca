package status

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Concern is the most urgent thing that `nova-evac status` says about a host, for the channels that have room for
// only one. Reason and Text are empty if there is nothing to say.
type Concern struct {
	Reason  record.Reason
	Urgency record.Urgency
	// Text is split into lines by record.Lines.
	Text string
	// OfArrivals is true if the concern is that of the evacuated instances, and not of the host itself.
	OfArrivals bool
}

// ConcernAt returns the host's concern at a moment. Its urgency is that of UrgencyAt.
func (h Host) ConcernAt(now time.Time) Concern {
	own, a := h, h.Arrivals
	own.Arrivals = Arrivals{}
	c := Concern{Reason: own.withDefaultStatus().Reason, Urgency: own.UrgencyAt(now), Text: own.textAt(now)}
	switch {
	case h.pagesOnlyForArrivals(now), a.IsOpen() && c.Text == "":
		return Concern{Reason: a.Reason(), Urgency: h.UrgencyAt(now), Text: a.summary(h.Host), OfArrivals: true}
	case c.Reason != "", c.Text == "":
	case h.inProgress(): // it is overdue, and has no status
		c.Reason = record.ReasonInProgress
	default:
		c.Reason = record.ReasonInstancesDown
	}
	return c
}

// summary describes the instances that were evacuated from a host. It names only one whose old disk has to be saved.
func (a Arrivals) summary(host string) string {
	lines := []string{a.String()}
	if a.UnprovenDisks() > 0 {
		lines = append(lines, a.ReplacedDisks[0].checkLine(), a.ReplacedDisks[0].Advice)
	}
	if a.NoneHasWritten {
		lines = append(lines, noneHasWritten)
	}
	if a.NeedsLook > 0 {
		lines = append(lines, "To see the findings: nova-evac status "+host+" --instances")
	}
	return record.Steps(lines...)
}

// InstancesDown returns how many of the host's instances are down, or may be, as the headline counts them. counted is
// false if that is not known yet.
func (h Host) InstancesDown() (n int, counted bool) { return h.down() }

// HasRecord reports whether the entry stands for a record.
func (h Host) HasRecord() bool {
	return !slices.Contains([]record.Phase{Unfenced, Unprotected, Asked, Disarmed, Draining, Verifying, Guests}, h.Phase)
}
