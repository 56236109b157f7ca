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
	Removal   Removal
}

// Cause says in a word or two why an instance is in its state. Scripts may rely on the values that are declared here.
type Cause string

// The stable causes.
const (
	// CauseLeftoverGuest: a failed rebuild has left a guest, and each retry fails until an operator has removed it.
	CauseLeftoverGuest Cause = "leftover_guest"
	// CauseOverdue: its rebuild has taken too long, and may be dead.
	CauseOverdue Cause = "overdue"
	// CauseNotBegun: its request is overdue, and no destination has begun it.
	CauseNotBegun Cause = "not_begun"
)

// CauseOf returns the cause of an instance's state, or "" if the state needs no explanation.
func (l Listing) CauseOf(i Verdict) Cause {
	switch {
	case l.Leftovers[i.ID] != "":
		return CauseLeftoverGuest
	case i.Overdue && i.NotBegun:
		return CauseNotBegun
	case i.Overdue:
		return CauseOverdue
	}
	return Cause(strings.ReplaceAll(string(i.Reason), " ", "_"))
}
