package record

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

var maintenanceAt = time.Date(2027, 1, 8, 13, 40, 0, 0, time.UTC)

func inMaintenanceFor(reason string) Record {
	r := NewlyFenced("compute-1.example.org", "compute-1", Stamp{At: maintenanceAt.Add(-time.Hour)})
	r = r.Claimed("ctl1", false, maintenanceAt)
	r.Maintenance = r.Maintenance.Begun(Disarmed{At: maintenanceAt.Add(time.Millisecond), Reason: reason})
	return r
}

func TestMaintenanceNoteKeepsAnyReasonAsText(t *testing.T) {
	for _, reason := range []string{"", "new board", "Lüfter: 100% / a+b", "x] [nova-evac gen=9 released=yes"} {
		r := inMaintenanceFor(reason)
		parsed, err := Parse(r.Host, r.Encode())
		if err != nil || parsed.Maintenance != r.Maintenance {
			t.Errorf("record: got %+v and %v, want %+v", parsed.Maintenance, err, r.Maintenance)
		}
		appended, _ := AppendMarker("repair", r.NovaMarker().DisabledReason())
		for _, text := range []string{r.NovaMarker().DisabledReason(), appended} {
			if marker, _ := ParseMarker(text); marker != r.NovaMarker() {
				t.Errorf("marker %q: got %+v, want %+v", text, marker, r.NovaMarker())
			}
		}
	}
}

func TestMaintenanceNoteNeverCrowdsTheMarkerOut(t *testing.T) {
	with := inMaintenanceFor(strings.Repeat("größer ", 60)).NovaMarker()
	with.Released = true
	without := with
	without.Maintenance = MaintenanceNote{}
	kept := 0
	for length := range maxReason {
		operators := strings.Repeat("x", length)
		text, fits := AppendMarker(operators, with.DisabledReason())
		_, wantFits := AppendMarker(operators, without.DisabledReason())
		got, _ := ParseMarker(text)
		if got.Maintenance.IsInForce() {
			kept++
		}
		got.Maintenance = MaintenanceNote{}
		if fits != wantFits || utf8.RuneCountInString(text) > maxReason || fits && got != without {
			t.Fatalf("after %d characters: got %q, which fits: %v, want %v", length, text, fits, wantFits)
		}
	}
	if kept < len("in maintenance by nova-evac") {
		t.Errorf("the note is kept only after reasons of fewer than %d characters", kept)
	}
}

func TestMaintenanceNotesAreOrderedWithoutClocks(t *testing.T) {
	first, second := Disarmed{At: maintenanceAt}, Disarmed{At: maintenanceAt.Add(-time.Hour)}
	begun := MaintenanceNote{}.Begun(first)
	notes := []MaintenanceNote{{}, begun, begun.Ended(), begun.Ended().Begun(second), begun.Begun(second).Ended()}
	for n := range len(notes) - 1 {
		if notes[n].Later(notes[n+1]) != notes[n+1] || notes[n+1].Later(notes[n]) != notes[n+1] {
			t.Errorf("%+v is not later than %+v", notes[n+1], notes[n])
		}
	}
	if begun.Begun(first) != begun || !begun.Ended().HasEnded(first) || begun.Ended().HasEnded(second) {
		t.Errorf("%+v does not tell its own window from another", begun)
	}
}

func TestPowerOnRequestEnds(t *testing.T) {
	asked, now := inMaintenanceFor("").Finished(maintenanceAt).AskingForPowerOn(), maintenanceAt.Add(time.Hour)
	booted, _ := asked.WithPowerSeen(PowerOn, now)
	stored, _ := Parse(asked.Host, asked.Encode())
	for name, c := range map[string]struct {
		r    Record
		want bool
	}{
		"stored":            {stored, true},
		"held by a storm":   {asked.Held(HeldByGuard, Status{}, now), true},
		"held by hold":      {asked.Held(HeldByOperator, Status{}, now), false},
		"booted":            {booted, false},
		"back after a boot": {booted.AskingForPowerOn().Returned("", now), false},
		"fenced again":      {asked.NextGeneration("", Stamp{At: now}), false},
	} {
		if got := c.r.IsPowerOnAsked(); got != c.want {
			t.Errorf("%s: asked: got %v, want %v", name, got, c.want)
		}
	}
}
