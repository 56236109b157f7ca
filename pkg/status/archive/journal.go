package archive

import (
	"encoding/json"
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
	read := func(dir string) (events []event.Event, failure error) {
		if failure = safefile.CheckOwned(dir); failure != nil {
			return nil, failure
		}
		events, n, failure := event.ReadJournal(dir)
		malformed += n
		return events, failure
	}
	live, liveErr := read(stateDir)
	saved, savedErr := read(string(d))
	if len(live) > 0 {
		saved = slices.DeleteFunc(saved, func(e event.Event) bool { return !e.Time.Before(live[0].Time) })
	}
	if len(saved) > 0 {
		live = slices.Concat(saved, live)
	}
	return live, malformed, errors.Join(liveErr, savedErr)
}

// SaveJournal replaces the copy of the journal by the end of events.
func (d Dir) SaveJournal(events []event.Event) error {
	var lines []string
	size := 0
	for _, e := range slices.Backward(events) {
		line, err := json.Marshal(e)
		if err != nil {
			return err
		}
		size += len(line) + 1
		if size > maxJournalSize || events[len(events)-1].Time.Sub(e.Time) > maxJournalAge {
			break
		}
		lines = append(lines, string(line)+"\n")
	}
	slices.Reverse(lines)
	return d.replace(strings.Join(lines, ""), event.JournalName)
}
