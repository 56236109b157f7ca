package archive

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

const (
	// maxJournalSize limits the copy of the journal to what the state_dir may have.
	maxJournalSize = 8 << 20
	// maxJournalAge is how long before the newest event the copy begins at most.
	maxJournalAge = 30 * 24 * time.Hour
)

// Journal returns the events of a state_dir, preceded by the earlier ones of which the history has a copy. malformed
// counts the lines that could not be parsed. If one of the two cannot be read, the other is returned with the error.
func (d Dir) Journal(stateDir string) (events []event.Event, malformed int, err error) {
	lines, err := d.journalLines(stateDir)
	events, malformed = event.ParseLines(lines)
	return events, malformed, err
}

// CopyJournal replaces the copy of the journal by the end of what Journal reads, even if that fails in part. It parses
// only the lines at both ends: a mass failure fills the journal, and has it copied every few seconds.
func (d Dir) CopyJournal(stateDir string) (saveErr, readErr error) {
	lines, readErr := d.journalLines(stateDir)
	lines = slices.DeleteFunc(lines, func(l event.Line) bool { return !strings.HasSuffix(string(l), "\n") })
	lines = recent(lines)
	if len(lines) == 0 {
		return nil, readErr
	}
	size := 0
	for _, line := range lines {
		size += len(line)
	}
	for ; size > maxJournalSize; lines = lines[1:] {
		size -= len(lines[0])
	}
	var text strings.Builder
	text.Grow(size)
	for _, line := range lines {
		text.WriteString(string(line))
	}
	return d.replace(text.String(), event.JournalName), readErr
}

// journalLines returns the lines of a state_dir's journal, preceded by those that only the copy has. Their times do not
// tell which those are, because the clock may have been set back.
func (d Dir) journalLines(stateDir string) ([]event.Line, error) {
	read := func(dir string) ([]event.Line, error) {
		if err := safefile.CheckOwned(dir); err != nil {
			return nil, err
		}
		return event.ReadLines(dir)
	}
	live, liveErr := read(stateDir)
	saved, savedErr := read(string(d))
	isLive := make(map[event.Line]bool, len(live))
	for _, line := range live {
		isLive[line] = true
	}
	saved = slices.DeleteFunc(saved, func(l event.Line) bool { return isLive[l] })
	return append(saved, live...), errors.Join(liveErr, savedErr)
}

// recent returns the lines from the first event on that is at most maxJournalAge older than the last one.
func recent(lines []event.Line) []event.Line {
	for _, line := range slices.Backward(lines) {
		if last, ok := line.Parse(); ok {
			return lines[slices.IndexFunc(lines, func(l event.Line) bool {
				e, ok := l.Parse()
				return ok && last.Time.Sub(e.Time) <= maxJournalAge
			}):]
		}
	}
	return nil
}
