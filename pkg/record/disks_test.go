package record

import (
	"strings"
	"testing"
	"time"
)

func TestAWaiverLastsForOneOutage(t *testing.T) {
	now := Stamp{At: time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)}
	given := NewlyFenced("c1", "", now).Claimed("ctl1", false, now.At).Finished(now.At).GivingUpDisks()
	edited := func(old, new string) Record {
		r, err := Parse("c1", strings.Replace(given.Encode(), old, new, 1))
		if err != nil || r.Extra != "" {
			t.Fatalf("%v, %q", err, r.Extra)
		}
		return r
	}
	poweredOn, _ := given.WithPowerSeen(PowerOn, now.At)
	running, _ := given.WithPowerSeen(ComputeRunning, now.At)
	inService := poweredOn
	inService.Failed = 1
	for name, c := range map[string]struct {
		record Record
		holds  bool
	}{
		"stored":                             {edited("", ""), true},
		"fenced again without a boot":        {poweredOn.NextGeneration("", now), true},
		"fenced again after it has run":      {running.NextGeneration("", now), false},
		"fenced again while in service":      {inService.NextGeneration("", now), false},
		"returned":                           {poweredOn.Returned("ctl1", now.At), false},
		"an older version's next generation": {edited("gen=1", "gen=2"), false},
		"an older version's correction":      {edited("id="+given.ID, "id=other"), false},
	} {
		if got := c.record.Waiver; (got == given.Waiver) != c.holds || got.Given != c.holds {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
