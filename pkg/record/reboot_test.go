package record

import (
	"testing"
	"time"
)

func TestRecordOfALaterBoot(t *testing.T) {
	first := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	later := Stamp{At: first.Add(time.Hour)}
	fenced := NewlyFenced("compute-1", "node-1", Stamp{At: first}).NextGeneration("node-1", later)
	rebooted := NewlyRebooted("compute-1", "node-1", Outage{first, first.Add(time.Minute)}, 3, later)
	for name, r := range map[string]Record{"fenced twice": fenced, "rebooted": rebooted} {
		if r.FollowsEarlierOutage() {
			t.Errorf("%s: it has replaced no record", name)
		}
		for day := range 2 {
			now := first.AddDate(0, 0, day+1)
			outage := Outage{now.Add(-time.Minute), now}
			next, err := Parse("compute-1", r.RebootedAgain(outage, 2, Stamp{At: now}).Encode())
			covers := next.FollowsEarlierOutage() && first.Sub(next.FirstFenced()).Abs() < time.Second
			if err != nil || !covers || next.ID == r.ID || next.Node != "node-1" {
				t.Errorf("%s: %s is followed by %s, %v", name, r.Encode(), next.Encode(), err)
			}
			r = next
		}
	}
}

func TestKeysOfHostsThatDidNotFail(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	stamp := Stamp{At: now}
	shutDown := NewlyFenced("compute-1", "", stamp)
	shutDown.ShutDown = true
	poweredOn, _ := shutDown.Finished(now).WithPowerSeen(PowerOn, now)
	poweredOnEarly, _ := shutDown.WithPowerSeen(PowerOn, now)
	late := NewlyFenced("compute-1", "", stamp)
	late.Late = true
	back, _ := late.ColdStarted(3, Status{}, now).WithPowerSeen(ComputeRunning, now)
	type next struct{ shutDown, late, reboot, coldStart bool }
	for name, c := range map[string]struct {
		record Record
		want   next // in the next generation
	}{
		"shut down":                      {shutDown, next{shutDown: true}},
		"shut down, and on too early":    {poweredOnEarly, next{shutDown: true}},
		"shut down, and on its way back": {poweredOn, next{}},
		"rebooted":                       {NewlyRebooted("compute-1", "", Outage{now.Add(-time.Minute), now}, 3, stamp), next{}},
		"late at a cold start":           {late, next{late: true}},
		"not back from a cold start":     {late.ColdStarted(3, Status{}, now), next{shutDown: true, late: true}},
		"back from a cold start":         {back, next{}},
	} {
		if parsed, err := Parse("compute-1", c.record.Encode()); err != nil || parsed != c.record {
			t.Errorf("%s: %+v is read as %+v, %v", name, c.record, parsed, err)
		}
		r := c.record.NextGeneration("", stamp).Returned("", now)
		if got := (next{r.ShutDown, r.Late, r.IsReboot(), r.IsColdStart()}); got != c.want || r.ColdStart != c.record.ColdStart {
			t.Errorf("%s: after another fencing: %s", name, r.Encode())
		}
	}
}

func TestAnotherBootKeepsTheKeysOfANewerVersion(t *testing.T) {
	first := NewlyRebooted("compute-1", "", Outage{t0, t0.Add(time.Minute)}, 2, Stamp{At: t0.Add(2 * time.Minute)})
	first.Extra = "lanes=2"
	later := t0.Add(time.Hour)
	if second := first.RebootedAgain(Outage{later, later}, 1, Stamp{At: later}); second.Extra != first.Extra {
		t.Errorf("got %s", second.Encode())
	}
}

func TestLateHostThatIsFencedAgain(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	off := NewlyFenced("compute-1", "", Stamp{At: now, By: "ctl1"}).ColdStarted(3, Status{}, now)
	on, _ := off.WithPowerSeen(PowerOn, now)
	for name, c := range map[string]struct {
		record  Record
		after   time.Duration
		wantGen int
	}{
		"before its power-on": {off, 30 * time.Second, 1},
		"after it":            {on, 30 * time.Second, 2},
		"much later":          {off, 10 * time.Minute, 2},
	} {
		r, changed := c.record.FencedAgain("", Stamp{At: now.Add(c.after), By: "ctl2"})
		if r.Gen != c.wantGen || changed != (r != c.record) {
			t.Errorf("%s: %s, changed: %t", name, r.Encode(), changed)
		}
	}
}

func TestBootCauseCountsOnlyInTheRecordThatItWasWrittenFor(t *testing.T) {
	const boot = "phase=returning gen=1 since=2026-03-01T03:02:00Z rebooted=2026-03-01T03:00:00Z/2026-03-01T03:02:00Z "
	for name, c := range map[string]struct {
		value     string
		want      BootCause
		isFailure bool
	}{
		"a failure":                    {boot + "boot=failure/2026-03-01T03:02:00Z", HostFailed, true},
		"a cold start":                 {boot + "boot=cold_start/2026-03-01T03:02:00Z", ClusterFailed, false},
		"a clean reboot, or of 0.9.0":  {boot, NoFailure, false},
		"0.9.0 has copied the key":     {boot + "boot=failure/2026-03-01T02:00:00Z", NoFailure, false},
		"the cause of a later release": {boot + "boot=other/2026-03-01T03:02:00Z", "other", false},
	} {
		r, err := Parse("compute-1", c.value)
		again, _ := Parse("compute-1", r.Encode())
		if err != nil || r.BootCause != c.want || again.BootCause != c.want || r.IsFailure() != c.isFailure {
			t.Errorf("%s: got %q, then %q, a failure: %t (%v)", name, r.BootCause, again.BootCause, r.IsFailure(), err)
		}
	}
}
