package evacuate

import (
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Listing describes the instances that are still on a dead host.
type Listing struct {
	// Instances has a verdict on each. Why has, by id, a message for those that are not in progress.
	Instances []Verdict
	Why       map[string]record.Message
	// Leftovers has, by id, the host of each leftover guest. Removal says whether an operator may remove them now.
	Leftovers map[string]string
	Removal   record.Removal
}

// CauseOf returns the cause of an instance's state, or "" if the state needs no explanation.
func (l Listing) CauseOf(i Verdict) record.InstanceCause {
	switch {
	case i.HealsOn != "":
		return record.CauseHealing
	case l.Leftovers[i.ID] != "":
		return record.CauseLeftoverGuest
	case i.Overdue && i.NotBegun:
		return record.CauseNotBegun
	case i.Overdue:
		return record.CauseOverdue
	}
	return record.InstanceCause(strings.ReplaceAll(string(i.Reason), " ", "_"))
}
