package event

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

const (
	// JournalName is the journal's file in the state_dir. A full file is renamed to rotatedName, which replaces the
	// previous one.
	JournalName = "journal.jsonl"
	rotatedName = JournalName + ".1"
	// maxJournalSize limits each of the two files, because /run is a tmpfs. It holds about ten thousand events.
	maxJournalSize = 4 << 20
)

// Journal is the file of events that `nova-evac report` reads. Only one process writes it at a time.
type Journal struct {
	// Dir is the state_dir.
	Dir  string
	size int64 // 0 means maxJournalSize
}

// storedEvent is the stored form of an event.
type storedEvent struct {
	Event
	// BMCOf takes the place of Host for BMCLogged, which may follow the end of its fencing. Release 0.9.0 skips a line
	// without a host. With one, its report would take the event for the return of a lost record.
	BMCOf string `json:"bmc_of,omitempty"`
}

// Append writes an event to the end of the journal.
func (j Journal) Append(e Event) error {
	if e.Name == GuestHung { // no report needs it, and that of 0.9.0 would take it for a fencing
		return nil
	}
	stored := storedEvent{Event: e}
	if e.Name == BMCLogged {
		stored.Host, stored.BMCOf = "", e.Host
	}
	line, err := json.Marshal(stored)
	if err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	path, size := filepath.Join(j.Dir, JournalName), j.size
	if size == 0 {
		size = maxJournalSize
	}
	if info, err := os.Lstat(path); err == nil && info.Size()+int64(len(line)) >= size {
		if err := os.Rename(path, filepath.Join(j.Dir, rotatedName)); err != nil {
			return fmt.Errorf("journal: %w", err)
		}
	}
	file, err := safefile.OpenAppend(path, 0o600)
	if err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	_, err = file.Write(append(line, '\n'))
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	return nil
}

// ReadJournal returns the events in a state_dir, oldest first, and the number of lines that could not be parsed. A
// missing journal is not an error. Given any names, it returns only the events with those.
func ReadJournal(dir string, only ...Name) (events []Event, malformed int, err error) {
	lines, err := ReadLines(dir)
	events, malformed = ParseLines(lines, only...)
	return events, malformed, err
}

// Line is an event as the journal stores it. It ends with a newline, unless it is being written or was cut off.
type Line string

// ReadLines returns the lines of the journal in a state_dir, oldest first. A missing journal is not an error.
func ReadLines(dir string) (lines []Line, err error) {
	for _, name := range []string{rotatedName, JournalName} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("journal: %w", err)
		}
		for line := range strings.Lines(string(text)) {
			lines = append(lines, Line(line))
		}
	}
	return lines, nil
}

// Parse returns the line's event, or false if it has none: a supervisor died while it wrote, or the disk was full.
func (l Line) Parse() (Event, bool) {
	var e storedEvent
	if json.Unmarshal([]byte(l), &e) != nil || e.Name == "" {
		return Event{}, false
	}
	e.Host = cmp.Or(e.Host, e.BMCOf)
	return e.Event, true
}

// ParseLines returns the events of lines, and the number of lines that have none. Given any names, it returns only the
// events with those.
func ParseLines(lines []Line, only ...Name) (events []Event, malformed int) {
	if len(only) == 0 {
		events = slices.Grow(events, len(lines))
	}
	for _, line := range lines {
		if e, ok := line.Parse(); !ok {
			malformed++
		} else if len(only) == 0 || slices.Contains(only, e.Name) {
			events = append(events, e)
		}
	}
	return events, malformed
}
