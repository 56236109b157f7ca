package record

import (
	"testing"
	"time"
)

func TestTheCauseOfTheNextFencing(t *testing.T) {
	now := Stamp{At: t0.Add(time.Hour)}
	first := func(cause Cause) Record { return NewlyFenced("h", "", Stamp{At: t0}).WithCause(cause) }
	back := func(r Record) Record { r, _ = r.Finished(t0).WithPowerSeen(PowerOn, t0); return r }
	noBoot := back(first(HasFailed))
	noBoot.NoBoot = noBoot.Gen
	for name, c := range map[string]struct {
		before         Record
		now            Cause
		shutDown, late bool
	}{
		"a host that has stayed off has still failed": {first(HasFailed).Finished(t0), HadLeft, false, false},
		"or has still left":                           {first(HadLeft).Finished(t0), HasFailed, true, false},
		"a late host stays held":                      {first(WasLate), HasFailed, false, true},
		"a host that has been back may leave":         {back(first(HasFailed)), HadLeft, true, false},
		"or fail":                                     {back(first(HadLeft)), HasFailed, false, false},
		"or be late":                                  {back(first(HasFailed)), WasLate, false, true},
		"one that does not boot has failed":           {noBoot, HadLeft, false, false},
	} {
		r, err := Parse("h", c.before.NextGeneration("", now).WithCause(c.now).Encode())
		if err != nil || !r.HasCause() || r.ShutDown != c.shutDown || r.Late != c.late || r.OnHold() != c.late {
			t.Errorf("%s: %s: %v", name, r.Encode(), err)
		}
	}
}

func TestWhichRecordsHaveACause(t *testing.T) {
	for value, want := range map[string]bool{
		"phase=fenced gen=1":                    false,
		"phase=fenced gen=1 judged=1":           true,
		"phase=fenced gen=2 judged=1":           false, // an older hook has kept the key
		"phase=fenced gen=1 shutdown=yes":       true,
		"phase=fenced gen=2 served=yes":         false,
		"phase=evacuating gen=1 total=3 done=0": true,
	} {
		if r, err := Parse("h", value+" since=2026-03-01T03:00:00Z"); err != nil || r.HasCause() != want || r.Extra != "" {
			t.Errorf("%s: %+v: %v", value, r, err)
		}
	}
}
