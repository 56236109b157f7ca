package archive

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	watchName = "watched.json"
	// maxPeriods limits the file of a supervisor that keeps restarting. The time of a dropped period counts as missed.
	maxPeriods = 1000
)

// Span is the time from From until To.
type Span struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Watch says of which times a history knows. Its times are by the controller's clock.
type Watch struct {
	Controller string `json:"controller"`
	// Kept is the time of which the history has each outage that the journal or Nova has shown. It is zero before the
	// supervisor has first looked for them.
	Kept Span `json:"kept,omitzero"`
	// Periods are those in which the supervisor ran and saw the records, oldest first.
	Periods []Span `json:"periods"`
}

// Watch reads what the history knows of. It returns the zero Watch if that is missing, and with an error.
func (d Dir) Watch() (w Watch, err error) {
	text, err := os.ReadFile(d.path(watchName))
	if errors.Is(err, fs.ErrNotExist) {
		return Watch{}, nil
	}
	if err != nil {
		return Watch{}, err
	}
	if err := json.Unmarshal(text, &w); err != nil {
		return Watch{}, fmt.Errorf("%s is damaged: %w", d.path(watchName), err)
	}
	return w, nil
}

// SaveWatch stores what the history knows of.
func (d Dir) SaveWatch(w Watch) error {
	w.Periods = w.Periods[max(len(w.Periods)-maxPeriods, 0):]
	text, err := json.Marshal(w)
	if err != nil {
		return err
	}
	return d.replace(string(text)+"\n", watchName)
}

// Missed returns the parts of a span that none of the periods covers, oldest first.
func Missed(of Span, periods []Span) (missed []Span) {
	byStart := func(a, b Span) int { return a.From.Compare(b.From) }
	next := of.From
	for _, p := range slices.SortedFunc(slices.Values(periods), byStart) {
		if end := timing.Earlier(p.From, of.To); end.After(next) {
			missed = append(missed, Span{next, end})
		}
		next = timing.Later(next, p.To)
	}
	if of.To.After(next) {
		missed = append(missed, Span{next, of.To})
	}
	return missed
}
