package status

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

var now = time.Date(2026, 3, 1, 3, 2, 24, 0, time.UTC)

// hosts are of every kind, with texts from outside that are wide, long or hostile.
func hosts() []Host {
	since := func(s int) time.Time { return now.Add(-time.Duration(s) * time.Second) }
	return []Host{
		{Host: "compute-1", Phase: "evacuating", Gen: 1, Owner: "ctl2", Power: "off", Urgency: record.NoAction,
			Total: 60, Done: 22, Failed: 1,
			Since: since(133), Updated: since(3),
			WaitingFor: "db-4 could not be started on compute-3 (No valid host was found). nova-evac tries again by " +
				"itself. Instances: 14 starting on other hosts (7 on compute-2, 7 on compute-3), 22 queued (16 at a " +
				"time). Nothing to do.",
			Instances: []Instance{
				{ID: "8d7e1a9e-6f0c-4c5b-9a50-3a2f7e0d1c11", Name: "db-4", State: "failed",
					Why: "db-4 could not be started on compute-3 (No valid host was found). nova-evac tries again " +
						"by itself. Nothing to do."},
				{ID: "8d7e1a9e-6f0c-4c5b-9a50-3a2f7e0d1c12", Name: "データベース-7\x1b[2J", State: "rebuilding",
					Dest: "compute-2", Began: "2026-03-01T03:02:01Z"},
				{ID: "8d7e1a9e-6f0c-4c5b-9a50-3a2f7e0d1c13", State: "waiting"},
			}},
		{Host: "compute-2.a-rather-long-domain.example.org", Phase: "held", Gen: 12, Power: "on",
			Total: 123456, Done: 100000, Skipped: 3456,
			Since: since(7384), Updated: since(60),
			WaitingFor: "DANGER: compute-2 is on again, and 20000 of its instances may run there. nova-evac moves " +
				"none of them, so that none runs twice. To keep them there: nova-evac admit compute-2 | To power it " +
				"off and move them, if its power device works: nova-evac host --fence compute-2 | 7 instances have arrived; Nova " +
				"is still writing that down."},
		{Host: "計算機-三", Phase: "evacuated", Gen: 2, Power: "off", Total: 3, Done: 2, Skipped: 1,
			Urgency: record.NoAction, Since: since(900), Updated: since(800), WaitingFor: "音声認識サーバー本番環境二号機 stays on 計算機-三: Nova does not " +
				"evacuate an instance that is suspended. Its user can start it there when the host is back. Nothing " +
				"to do."},
		{Host: "compute-4", Phase: "fenced", Gen: 1, Power: "off", Since: since(1), Updated: since(1)},
		{Host: "compute-5", Phase: "malformed", WaitingFor: "malformed record of host compute-5: " +
			"no\nphase\x1b]0;title\a\u202e"},
	}
}

// live is the live view of hosts, the first of which had fewer instances back half a minute before.
func live(hosts []Host, view Viewer) string {
	before := slices.Clone(hosts)
	before[0].Done = min(before[0].Done, 10)
	var l Live
	l.Saw(before, now.Add(-30*time.Second))
	l.Saw(hosts, now)
	return l.Picture(view)
}

func pictures(width int, colour bool) string {
	view := Viewer{Width: width, Colour: colour, Now: now}
	all := view
	all.Instances = true
	few := hosts()
	for n := range few {
		few[n].Instances = nil
	}
	lost := []Host{{
		Host: "compute-1", Phase: Unfenced, Total: 12,
		Since: now.Add(-3 * time.Minute), Updated: now.Add(-20 * time.Second),
		WaitingFor: "The cluster could not cut its power. Cut its power yourself. " +
			"Then run: stonith_admin --confirm=compute-1",
	}}
	return "-- status --\n" + Table(few, view) +
		"-- status --instances --\n" + Table(hosts()[:1], all) +
		"-- status, a host --\n" + Table(few[3:4], view) +
		"-- status of a host that could not be fenced --\n" + Table(lost, view) + "-- live --\n" + live(lost, view) +
		"-- live --\n" + live(few, view) +
		"-- live, with instances --\n" + live(hosts()[:1], all)
}

func TestTheScreenIsReadable(t *testing.T) {
	for _, c := range []struct {
		name   string
		width  int
		colour bool
	}{
		{"40", 40, false}, {"80", 80, false}, {"120", 120, false}, {"200", 200, false},
		{"80-colour", 80, true}, {"no-terminal", 0, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			golden.Compare(t, filepath.Join("testdata", c.name+".golden"), pictures(c.width, c.colour))
		})
	}
}

func TestNoLineIsWiderThanTheTerminal(t *testing.T) {
	for width := 24; width <= 220; width++ {
		for line := range strings.Lines(pictures(width, false)) {
			line = strings.TrimRight(line, "\n")
			spans := screen.Spans(strings.TrimSpace(line))
			isCommand := len(spans) == 1 && spans[0].Command // the terminal folds it
			if !strings.HasPrefix(line, "-- ") && !isCommand && screen.Width(line) > width {
				t.Fatalf("%d columns in %d: %q", screen.Width(line), width, line)
			}
		}
	}
}

func TestNothingFromOutsideSteersTheTerminal(t *testing.T) {
	for _, width := range []int{0, 40, 200} {
		text := pictures(width, false)
		if strings.ContainsAny(text, "\x1b\a\t\r") || strings.ContainsRune(text, '\u202e') {
			t.Errorf("at %d columns: %q", width, text)
		}
	}
	if lines := strings.Split(strings.TrimSpace(Table(hosts()[4:], Viewer{Now: now})), "\n"); len(lines) != 4 {
		t.Errorf("a reason has forged a line: %q", lines)
	}
}

func TestColourIsForThoseWhoWantIt(t *testing.T) {
	if !strings.Contains(pictures(80, true), "\x1b[") {
		t.Error("there is none")
	}
	plainText := strings.NewReplacer("\x1b[0m", "", "\x1b[1m", "", "\x1b[31m", "", "\x1b[32m", "", "\x1b[33m", "",
		"\x1b[36m", "").Replace(pictures(80, true))
	if plainText != pictures(80, false) {
		t.Error("it changes more than colours")
	}
}

func TestAnEstimateThatHasPassedIsNotRepeated(t *testing.T) {
	h := Host{Phase: record.Evacuating, Done: 12, Total: 16, Since: now.Add(-3 * time.Minute), Updated: now}
	for after, want := range map[time.Duration]bool{0: true, time.Minute: true, 61 * time.Second: false} {
		if estimate, known := (Pace{}).remaining(h, now.Add(after)); known != want {
			t.Errorf("after %v: %v, %v", after, estimate, known)
		}
	}
}

func TestThePaceIsThatOfTheLastMinutes(t *testing.T) {
	for _, c := range []struct {
		name  string
		steps [][2]int // seconds since the fencing, done
		want  float64
	}{
		{"nothing has left", [][2]int{{60, 0}}, 0},
		{"one look shows the average", [][2]int{{60, 5}}, 5},
		{"so do some of a few seconds", [][2]int{{60, 5}, {61, 11}, {66, 11}}, 10},
		{"nothing has left since", [][2]int{{60, 5}, {120, 5}}, 0},
		{"ten in half a minute", [][2]int{{60, 5}, {90, 15}}, 20},
		{"what was long ago does not count", [][2]int{{1, 0}, {10, 100}, {300, 100}, {360, 110}, {420, 120}}, 10},
		{"a new owner counts anew", [][2]int{{60, 50}, {120, 10}, {180, 20}}, 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := Host{Host: "compute-1", Gen: 1, Since: now}
			var p Pace
			var at time.Time
			for _, s := range c.steps {
				at, h.Done = now.Add(time.Duration(s[0])*time.Second), s[1]
				p = p.Saw([]Host{h}, at)
			}
			if got := p.perMinute(h, at); got != c.want {
				t.Errorf("%v a minute, expected %v", got, c.want)
			}
		})
	}
}

func TestTheFirstInstancesOfAGroupDoNotTellHowLongTheRestTakes(t *testing.T) {
	for _, c := range []struct {
		done, total int
		known       bool
	}{
		{1, 20, false}, {9, 20, false}, {10, 20, true}, {99, 200, false}, {100, 200, true}, {127, 400, false}, {128, 400, true}, {1, 2, true},
	} {
		h := Host{Host: "compute-1", Phase: record.Evacuating, Gen: 1, Since: now.Add(-2 * time.Minute),
			Total: c.total, Done: c.done}
		if _, known := (Pace{}).remaining(h, now); known != c.known {
			t.Errorf("%d of %d are back: known is %v, expected %v", c.done, c.total, known, c.known)
		}
	}
}

func TestALongNameTakesNoRoomFromTheOtherHosts(t *testing.T) {
	long := strings.Repeat("計n", 127) + "x" // a cluster's node may have 255 characters
	hosts := append(hosts()[3:4], Host{Host: long, Phase: record.Fenced, Gen: 1, Power: "off", Since: now,
		Updated: now})
	for _, width := range []int{0, 80, 120} {
		_, table, _ := strings.Cut(Table(hosts, Viewer{Width: width, Now: now}), "\n\n")
		lines := strings.Split(table, "\n")
		if at := strings.Index(lines[0], "PHASE"); at < 0 || at > 60 || at != strings.Index(lines[1], "fenced") {
			t.Errorf("%d columns: the second row is not in its columns:\n%s", width, table)
		}
		if width == 0 && !strings.Contains(lines[2], long) {
			t.Errorf("off a terminal, the name is not in one piece:\n%s", table)
		}
	}
}

func TestARecordCountsWhileItsHostIsEvacuated(t *testing.T) {
	lost := []Host{{Host: "compute-1", Phase: Unfenced}}
	for phase, want := range map[record.Phase]record.Phase{
		record.Evacuating: record.Evacuating, Held: Held, record.Returning: Unfenced,
	} {
		if got := WithUnfenced([]Host{{Host: "compute-1", Phase: phase}}, lost); len(got) != 1 || got[0].Phase != want {
			t.Errorf("%s: %+v", phase, got)
		}
	}
	if got := WithUnfenced(nil, lost); len(got) != 1 || got[0].Phase != Unfenced {
		t.Errorf("no record: %+v", got)
	}
}
