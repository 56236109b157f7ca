package evacuate

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// awaitingTurn returns the instances whose leftover guests only wait for their turn to be removed. Their retries could
// only fail, and would load Nova while the user of a removed guest waits for it.
func awaitingTurn(plan Plan, s Situation) (ids []string) {
	for _, l := range leftoversOf(&plan, s) {
		isChosen := slices.Contains(plan.Hasten, l.ID) ||
			slices.ContainsFunc(plan.Remove, func(r Removal) bool { return r.ID == l.ID })
		isFound := l.State == record.InstanceFailed && l.inst.Guest.Exists && !l.IsInterrupted
		if isFound && l.isCandidate(plan, s) && !isChosen && !l.BlocksLaterTiers {
			ids = append(ids, l.ID)
		}
	}
	return ids
}
