package supervisor

import (
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
)

// This file decides ownership: whether a supervisor may claim a record, and whether its claim is still valid.

// claimant is a supervisor as one who may claim records.
type claimant struct {
	// name is Options.Owner, and shellGone is Options.ShellGone.
	name      string
	shellGone func() bool
}

// ownership classifies a record on which this supervisor has no claim. Two concurrent owners would request the same
// evacuations twice. So an owner counts as dead only if it was an earlier process on this node, or if the cluster is
// certain of its death.
func (c claimant) ownership(r record.Record, view cluster.View) lifecycle.Ownership {
	o := c.ownerOf(r, view)
	if r.OnHold() && r.Unfinished() {
		if o.State == lifecycle.Claimable && r.Owner != "" {
			o.State = lifecycle.Orphaned
			return o
		}
		return lifecycle.Ownership{State: lifecycle.OnHold}
	}
	return o
}

func (c claimant) ownerOf(r record.Record, view cluster.View) lifecycle.Ownership {
	node, shell := record.OwnerNode(r.Owner)
	here, _ := record.OwnerNode(c.name)
	switch {
	case r.Owner == "":
		return lifecycle.Ownership{State: lifecycle.Claimable, Why: "no controller is evacuating it"}
	case r.Owner == c.name:
		return lifecycle.Ownership{State: lifecycle.Claimable, Unconfirmed: true,
			Why: "the supervisor on this controller was restarted"}
	case shell && node == here && c.shellGone != nil && c.shellGone():
		return lifecycle.Ownership{State: lifecycle.Claimable, Unconfirmed: true,
			Why: "the nova-evac command on this controller has ended"}
	}
	owner := view.Owner(r.Owner)
	if owner.Gone() {
		return lifecycle.Ownership{State: lifecycle.Claimable, Unconfirmed: true, Owner: owner, Why: owner.Explain(r.Owner)}
	}
	return lifecycle.Ownership{Owner: owner}
}

// claimSnapshot is the state of one of this supervisor's claims that is needed to compare it with the stored record.
type claimSnapshot struct {
	owner   string
	claimed record.NovaMarker // of the record that was claimed
	// deleting, releasing and despiteHold are copies of the claim's fields.
	deleting, releasing, despiteHold bool
}

// compare checks the claim against the stored record. lost is true if the store has lost a write, so that the record
// must be restored. ended is why the claim is no longer valid, or nil if it is.
func (m claimSnapshot) compare(r record.Stored, found bool) (lost bool, ended error) {
	switch now := r.NovaMarker(); {
	case !found:
		return !m.deleting, nil
	case r.Err != nil: // an operator has edited it; our next write fails and reports that
		return false, nil
	case m.claimed.LaterThan(now):
		return true, nil
	case supersedes(now, m.claimed) && r.Owner == m.owner:
		return false, errRefenced
	case supersedes(now, m.claimed):
		return false, errLost
	case r.Owner == "" && r.Unfinished() && !m.releasing: // nobody else takes our name off the record
		return true, nil
	case r.Owner != m.owner:
		return false, errLost
	case r.OnHold() && r.Claim != m.claimed.Claim: // restoring the claim would undo the hold
		return false, errLost
	case r.OnHold() && !m.despiteHold:
		return false, errHeld
	}
	return r.Claim != m.claimed.Claim, nil // the store may have rolled back to an earlier claim of ours
}

// generation selects which generations of a record the holder of a claim may change.
type generation bool

const (
	// sameGeneration allows only the generation that was claimed.
	sameGeneration generation = false
	// anyGeneration also allows a later one.
	anyGeneration generation = true
)

// mayWrite reports whether the holder of the claim may still change the record. The owner's name is not enough: a store
// that has rolled back may hold the claim of a crashed supervisor on this controller. Releasing that claim would
// declare its requests answered.
func (m claimSnapshot) mayWrite(r record.Stored, found bool, which generation) bool {
	if !found || r.Err != nil || r.Owner != m.owner || r.Claim != m.claimed.Claim {
		return false
	}
	return which == anyGeneration || !supersedes(r.NovaMarker(), m.claimed)
}

// supersedes reports whether marker belongs to a later fencing than claimed, or to another record of the host.
func supersedes(marker, claimed record.NovaMarker) bool {
	return marker.LaterThan(claimed) || marker.OtherRecord(claimed)
}
