package archive

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/status/event"
)

func eventsOn(days ...int) (events []event.Event) {
	for _, n := range days {
		events = append(events, event.Event{Time: day(n), Name: event.Fenced})
	}
	return events
}

// journalWith returns a state_dir whose journal has the events.
func journalWith(t *testing.T, events ...event.Event) (stateDir string) {
	stateDir = t.TempDir()
	for _, e := range events {
		must(t, event.Journal{Dir: stateDir}.Append(e))
	}
	return stateDir
}

func copyJournal(t *testing.T, d Dir, stateDir string) {
	t.Helper()
	must(t, errors.Join(d.CopyJournal(stateDir)))
}

func TestJournalContinuesItsCopy(t *testing.T) {
	on := eventsOn
	for _, c := range []struct {
		name               string
		copied, live, want []event.Event
	}{
		{"in the same boot", on(1, 2), on(1, 2, 3), on(1, 2, 3)},
		{"just after a reboot", on(1, 2), nil, on(1, 2)},
		{"later", on(1, 2, 3), on(3, 4), on(1, 2, 3, 4)},
		{"without its old events", on(1, 2, 32), nil, on(2, 32)},
		{"after the clock was set back", on(3, 1), on(3, 1, 2), on(3, 1, 2)},
		{"after a reboot with an earlier time", on(2, 3), on(1), on(2, 3, 1)},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, stateDir := newDir(t), journalWith(t, c.live...)
			copyJournal(t, d, journalWith(t, c.copied...))
			for range 2 {
				if got, _, err := d.Journal(stateDir); !slices.Equal(got, c.want) || err != nil {
					t.Errorf("got %d events, %v; want %d", len(got), err, len(c.want))
				}
				copyJournal(t, d, stateDir)
			}
		})
	}
}

func TestALineThatIsBeingWrittenIsNotCopied(t *testing.T) {
	d, stateDir := newDir(t), journalWith(t, eventsOn(1, 2)...)
	path := filepath.Join(stateDir, event.JournalName)
	text, err := os.ReadFile(path)
	must(t, errors.Join(err, os.WriteFile(path, text[:len(text)-5], 0o600)))
	copyJournal(t, d, stateDir)
	must(t, os.WriteFile(path, text, 0o600))
	if got, malformed, err := d.Journal(stateDir); !slices.Equal(got, eventsOn(1, 2)) || malformed > 0 || err != nil {
		t.Errorf("got %d events and %d malformed lines, %v", len(got), malformed, err)
	}
}

func TestTheCopyOfAFullJournalHasItsEndAndTakesLittleWork(t *testing.T) {
	const perBoot = 1000
	d, all := newDir(t), []event.Event{}
	var stateDir string
	for boot := range 3 {
		for n := range perBoot {
			all = append(all, event.Event{Time: day(boot), Name: event.Fenced, Gen: n, Why: strings.Repeat("x", 3000)})
		}
		stateDir = journalWith(t, all[boot*perBoot:]...)
		copyJournal(t, d, stateDir)
	}
	info, err := os.Stat(d.path(event.JournalName))
	must(t, err)
	if size := info.Size(); size > maxJournalSize || size < maxJournalSize-4000 {
		t.Errorf("the copy has %d bytes, want just below %d", size, maxJournalSize)
	}
	if got, _, err := d.Journal(t.TempDir()); !slices.Equal(got, all[len(all)-len(got):]) || err != nil {
		t.Errorf("the copy's %d events are not the last ones: %v", len(got), err)
	}
	if allocations := testing.AllocsPerRun(1, func() { copyJournal(t, d, stateDir) }); allocations > perBoot {
		t.Errorf("a copy takes %.0f allocations: it parses the events", allocations)
	}
}
