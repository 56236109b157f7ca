package lifecycle

// This file keeps the old disks of evacuated instances until their new guests are proven to run on them. A nova-compute
// that starts deletes the files of the instances that have left it.

// awaitProofs blocks while an instance may run on a blank disk. No request overrules that: admit first lists the
// instances, and waives their proofs. So one that is still lacking was not listed, and the request ends.
// q is QueryUnprovenDisks, or QueryLapsedProofs as the last condition of a start.
func (h *State) awaitProofs(q Query) (wait Step, blocked bool) {
	proofs := h.resultOf(q)
	switch {
	case len(proofs.Unproven) > 0:
		return withoutRequest(h.wait(disksUnproven(h.Record, proofs.Unproven))), true
	case proofs.OK && h.Match.Service.Partial: // Nova lists no evacuation then
		return h.wait(cellDown(h.Match.Service.Host).Transient()), true
	}
	return Step{}, false
}
