package evacuate_test

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// shortZone is an Outlook in which the instance's own zone lacks room for all.
type shortZone struct{ fits }

func (shortZone) HasRoom(_, _ []string) bool { return false }

func TestBestHostLeavesTheZoneOnlyToMakeRoom(t *testing.T) {
	all := []string{"it", "another"}
	plain, harmed := evacuate.Mover{Unplaced: all}, evacuate.Mover{Unplaced: all, MayBeHarmed: true}
	tried := evacuate.Mover{Unplaced: all, HasTriedOtherZone: true}
	probed := fits{"own": {Free: 9}, "other": {Free: 5, Probed: 5}}
	fuller, emptier := fits{"own": {Free: 9}, "other": {Free: 5}}, fits{"own": {Free: 5}, "other": {Free: 9}}
	for name, c := range map[string]struct {
		mover   evacuate.Mover
		outlook evacuate.Outlook
		want    string
	}{
		"the zone has room":            {plain, emptier, "own"},
		"it lacks room":                {plain, shortZone{fuller}, "other"},
		"the other would refuse":       {plain, shortZone{fits{"other": {Refused: true}}}, "own"},
		"it has tried":                 {tried, shortZone{emptier}, "own"},
		"harm, and room":               {harmed, emptier, "own"},
		"harm that the scheduler does": {harmed, shortZone{emptier}, "other"},
		"harm that it does not":        {harmed, shortZone{fuller}, "own"},
		"probes may come back":         {harmed, shortZone{probed}, "other"},
		"no forecast":                  {plain, nil, "other"},
		"no forecast, and harm":        {harmed, nil, "own"},
		"no forecast, and no rival":    {evacuate.Mover{Unplaced: all[:1]}, nil, "own"},
	} {
		candidates := []evacuate.Candidate{{Host: "own"}, {Host: "other", IsInOtherZone: true}}
		if got := evacuate.BestHost(c.mover, candidates, c.outlook); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
