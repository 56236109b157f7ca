package event

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

const (
	// JournalName is the journal's file in the state_dir. A full file is renamed to rotatedName, which replaces the
	// previous one.
	JournalName = "journal.jsonl"
	rotatedName = JournalName + ".1"
	// maxJournalSize limits each of the two files, because /run is a tmpfs. It holds about ten thousand events.
	maxJournalSize = 4 << 20
	// maxLineSize exceeds any file, even one that a power cut has filled with zeros.
	maxLineSize = 2 * maxJournalSize
)

// Journal is the file of events that `nova-evac report` reads. Only one process writes it at a time.
type Journal struct {
	// Dir is the state_dir.
	Dir  string
	size int64 // 0 means maxJournalSize
}

// journalLine is the stored form of an event.
type journalLine struct {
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
	stored := journalLine{Event: e}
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
	for _, name := range []string{rotatedName, JournalName} {
		file, err := os.Open(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, 0, fmt.Errorf("journal: %w", err)
		}
		defer file.Close()
		lines := bufio.NewScanner(file)
		lines.Buffer(nil, maxLineSize)
		for lines.Scan() {
			var e journalLine
			if json.Unmarshal(lines.Bytes(), &e) != nil || e.Name == "" {
				malformed++ // a supervisor died while it wrote, or the disk was full
				continue
			}
			e.Host = cmp.Or(e.Host, e.BMCOf)
			if len(only) == 0 || slices.Contains(only, e.Name) {
				events = append(events, e.Event)
			}
		}
		if err := lines.Err(); err != nil {
			return nil, 0, fmt.Errorf("journal: %s: %w", file.Name(), err)
		}
	}
	return events, malformed, nil
}
