package supervisor

import (
	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file decides who works on a host: whether a supervisor may claim its record, and whether a claim still counts.

// ownership says whether a supervisor may claim a record on which it has no claim.
type ownership struct {
	state claimState
	// unconfirmed is true if the previous owner may have sent instances of which Nova shows nothing yet.
	unconfirmed bool
	// owner is what the cluster says of the record's owner.
	owner cluster.OwnerState
	// why says for the log why the previous owner is gone.
	why string
}

type claimState int

const (
	busy      claimState = iota // the record's owner works on the host, or may
	onHold                      // nobody works on the host, because its evacuation is held
	orphaned                    // its evacuation is held, and the record still names an owner that is dead
	claimable                   // nobody works on the host
)

// ownership judges a record on which this supervisor has no claim. Two owners at once do harm: instances would be sent
// twice. So an owner counts as dead only if it was an earlier process on this node, or if the cluster is sure of its
// death.
func (s *Supervisor) ownership(r record.Record, view cluster.View) ownership {
	o := s.ownerOf(r, view)
	if r.OnHold() && r.Unfinished() {
		if o.state == claimable && r.Owner != "" {
			o.state = orphaned
			return o
		}
		return ownership{state: onHold}
	}
	return o
}

func (s *Supervisor) ownerOf(r record.Record, view cluster.View) ownership {
	node, shell := record.OwnerNode(r.Owner)
	here, _ := record.OwnerNode(s.Owner)
	switch {
	case r.Owner == "":
		return ownership{state: claimable, why: "no controller evacuates it"}
	case r.Owner == s.Owner:
		return ownership{state: claimable, unconfirmed: true, why: "the supervisor on this controller was started again"}
	case shell && node == here && s.ShellGone != nil && s.ShellGone():
		return ownership{state: claimable, unconfirmed: true, why: "the nova-evac command on this controller has ended"}
	}
	owner := view.Owner(r.Owner)
	if owner.Gone() {
		return ownership{state: claimable, unconfirmed: true, owner: owner, why: owner.Explain(r.Owner)}
	}
	return ownership{owner: owner}
}

// claimSnapshot is what has to be known of a claim of this supervisor to compare it with the record in the store.
type claimSnapshot struct {
	owner   string
	claimed record.NovaMarker // of the record that was claimed
	// deleting and releasing are the claim's fields of these names.
	deleting, releasing bool
}

// compare compares a claim with the record as it stands in the store. lost is true if the store has lost the claim: the
// record has to be written again. ended says why the claim does not count any more; nil: it does.
func (m claimSnapshot) compare(r cib.Stored, found bool) (lost bool, ended error) {
	switch now := r.NovaMarker(); {
	case !found:
		return !m.deleting, nil
	case r.Err != nil: // an operator has edited it; our next write fails, and says so
		return false, nil
	case m.claimed.LaterThan(now):
		return true, nil
	case another(now, m.claimed) && r.Owner == m.owner:
		return false, errRefenced
	case another(now, m.claimed):
		return false, errLost
	case r.Owner == "" && r.Unfinished() && !m.releasing: // nobody else takes our name off the record
		return true, nil
	case r.Owner != m.owner:
		return false, errLost
	case r.OnHold():
		return false, errHeld
	}
	return r.Claim != m.claimed.Claim, nil // the store may have gone back to an earlier claim of ours
}

// generation says which generation of a record the holder of a claim may still change.
type generation bool

const (
	// sameGeneration allows only the generation that was claimed.
	sameGeneration generation = false
	// anyGeneration also allows a later one.
	anyGeneration generation = true
)

// mayWrite returns whether the holder of a claim may still change the record.
func (m claimSnapshot) mayWrite(r cib.Stored, found bool, which generation) bool {
	if !found || r.Err != nil || r.Owner != m.owner {
		return false
	}
	return which == anyGeneration || !another(r.NovaMarker(), m.claimed)
}

// another returns whether a witness is of a later fencing than the claimed one, or of another record of the host.
func another(w, claimed record.NovaMarker) bool {
	return w.LaterThan(claimed) || w.OtherRecord(claimed)
}
