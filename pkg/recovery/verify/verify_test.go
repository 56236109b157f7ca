package verify

import (
	"slices"
	"testing"
)

func TestNoneHasWritten(t *testing.T) {
	silent := Result{State: NeedsLook, Cause: NoWrites}
	for name, c := range map[string]struct {
		silent int
		others []Result
		want   bool
	}{
		"four guests":             {4, nil, false},
		"five guests":             {5, nil, true},
		"the fifth is booting":    {4, []Result{{State: Starting}}, false},
		"the fifth is stopped":    {4, []Result{{State: Exempt, Cause: Inactive}}, false},
		"the fifth has crashed":   {4, []Result{{State: NeedsLook, Cause: NotRunning}}, true},
		"more are booting":        {5, []Result{{State: Starting}}, true},
		"another one is stopped":  {5, []Result{{State: Exempt, Cause: Inactive}}, true},
		"another one works":       {5, []Result{{State: Working}}, false},
		"another one has written": {5, []Result{{State: Unverified, Cause: NoNeutron, AliveAt: t0}}, false},
	} {
		v := Verification{Source: "old", Since: t0, Results: append(slices.Repeat([]Result{silent}, c.silent), c.others...)}
		for n := range v.Results {
			v.Results[n].Evacuation = n + 1
		}
		stored, err := Parse("c1", v.Encode())
		if err != nil || v.NoneHasWritten() != c.want || stored.NoneHasWritten() != c.want {
			t.Errorf("%s: %v, and %v as stored (%v)", name, v.NoneHasWritten(), stored.NoneHasWritten(), err)
		}
		if v.Dismiss().NoneHasWritten() {
			t.Errorf("%s: it outlasts the dismissal of the findings", name)
		}
	}
}
