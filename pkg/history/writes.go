package history

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// WriteStallTimeout is how long the looks have to show no write until the database counts
// as taking none. The longest interval of heartbeats in the field is a minute.
const WriteStallTimeout = 2 * time.Minute

// WriteTracker tells whether Nova's database takes writes. While a backup locks the database, or its
// disk is full, Nova still answers lists. Requests that write hang in the API, and take effect
// afterwards, even if nobody waits for them any more. Every nova-compute writes its heartbeat
// to the database (nova/servicegroup/drivers/db.py), so the lists of nova-computes tell.
type WriteTracker struct {
	// Since is a moment after which a write has reached the database; zero: none was seen yet.
	Since time.Time
	// NoneSince is a moment after which no write was seen.
	NoneSince time.Time

	began time.Time            // when the last look began
	beats map[string]time.Time // updated_at of the nova-computes at that look, by host
}

// StalledFor returns how long the looks have shown no write.
func (w *WriteTracker) StalledFor() time.Duration { return w.began.Sub(w.NoneSince) }

// Observe takes in the nova-computes that a look has listed. began is when the look began.
func (w *WriteTracker) Observe(services []nova.Service, began time.Time) {
	if w.beats == nil {
		w.NoneSince = began
	}
	beats := map[string]time.Time{}
	for _, s := range services {
		if s.Partial {
			continue // Nova tells nothing of a cell whose database is away
		}
		beats[s.Host] = s.Updated
		if before, known := w.beats[s.Host]; known && !before.Equal(s.Updated) {
			w.Since, w.NoneSince = w.began, began
		}
	}
	w.began, w.beats = began, beats
}

// InFlightWindow stands for requests that may still take effect although nobody hears of it: one
// whose answer was lost, or all that a dead owner has sent. The zero Late stands for none.
//
// A request lives in the API for a limited time. But a database that hangs or is locked by a
// backup keeps back answers and requests alike, and lets a request go on minutes later. So the
// time counts from the next write that reaches the database, and another write has to follow it.
type InFlightWindow struct {
	// Since is the moment after which no more of the requests are sent.
	Since time.Time
	// Until is when the requests are over, if a write follows; zero: no write has reached the database since Since.
	Until time.Time
}

// Open reports whether a request may still take effect.
func (l InFlightWindow) Open() bool { return l != InFlightWindow{} }

// Advance returns what may still take effect after a look at Nova. lives is how long a request lives in the API.
func (l InFlightWindow) Advance(w WriteTracker, now time.Time, lives time.Duration) InFlightWindow {
	switch {
	case !l.Open():
	case l.Until.IsZero() && !w.Since.Before(l.Since):
		l.Until = now.Add(lives)
	case !l.Until.IsZero() && !now.Before(l.Until) && !w.Since.Before(l.Until):
		return InFlightWindow{}
	}
	return l
}
