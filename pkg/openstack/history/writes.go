package history

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// WriteStallTimeout is how long polls must show no write before the database counts as stalled. The longest heartbeat
// interval in the field is a minute.
const WriteStallTimeout = 2 * time.Minute

// WriteTracker detects whether Nova's database accepts writes. While a backup locks the database or its disk is full,
// Nova still serves lists. Requests that write hang in the API and take effect later, even if the client is gone. Every
// nova-compute and conductor writes its heartbeat to the database (nova/servicegroup/drivers/db.py), so successive
// service lists reveal writes. The zero value is ready to use.
type WriteTracker struct {
	// Since is a time after which a write is known to have reached the database, or zero if none has been seen.
	Since time.Time
	// NoneSince is a time after which no write has been seen.
	NoneSince time.Time

	polled               bool
	began                time.Time      // when the last poll began
	services, conductors []nova.Service // as that poll listed them
}

// StalledFor returns how long the polls have shown no write.
func (w *WriteTracker) StalledFor() time.Duration { return w.began.Sub(w.NoneSince) }

// NeedsConductors reports whether a poll must also list the conductors: no nova-compute is up, so none may ever write.
// Otherwise they are the worse evidence, because a conductor may write to another database than the computes' cell.
func NeedsConductors(services []nova.Service) bool {
	return !slices.ContainsFunc(services, func(s nova.Service) bool { return s.Up })
}

// Observe records the nova-computes and any conductors listed by a poll that started at began. It keeps the lists,
// which must not change.
func (w *WriteTracker) Observe(services, conductors []nova.Service, began time.Time) {
	if !w.polled {
		w.NoneSince = began
	}
	previous := IndexServices(w.services)
	written := func(s nova.Service) bool {
		before, known := previous.Find(s.Host)
		// Nova has no details for a cell whose database is unavailable.
		return known && !before.Partial && !s.Partial && !before.Updated.Equal(s.Updated)
	}
	beat := func(s nova.Service) bool { // a controller may run the conductors of several cells
		at := slices.IndexFunc(w.conductors, func(before nova.Service) bool { return before.ID == s.ID })
		return at >= 0 && !w.conductors[at].Updated.Equal(s.Updated)
	}
	if slices.ContainsFunc(services, written) || slices.ContainsFunc(conductors, beat) {
		w.Since, w.NoneSince = w.began, began
	}
	w.polled, w.began, w.services, w.conductors = true, began, services, conductors
}

// InFlightWindow is the period in which unconfirmed requests may still take effect: one whose response was lost, or any
// that a dead owner submitted. The zero value is a closed window.
//
// A request lives in the API for a limited time. But a database that hangs or is locked by a backup delays requests and
// responses alike, and lets a request proceed minutes later. So the time counts from the next write that reaches the
// database, and the window closes only after a further write.
type InFlightWindow struct {
	// Since is the time after which none of the requests was submitted.
	Since time.Time
	// Until is when the window closes, provided that a write follows. It is zero until a write has reached the database
	// after Since.
	Until time.Time
}

// Open reports whether a request may still take effect.
func (w InFlightWindow) Open() bool { return w != InFlightWindow{} }

// Advance returns the window updated after a poll. apiTimeout is how long a request can live in the API.
func (w InFlightWindow) Advance(writes WriteTracker, now time.Time, apiTimeout time.Duration) InFlightWindow {
	switch {
	case !w.Open():
	case w.Until.IsZero() && !writes.Since.Before(w.Since):
		w.Until = now.Add(apiTimeout)
	case !w.Until.IsZero() && !now.Before(w.Until) && !writes.Since.Before(w.Until):
		return InFlightWindow{}
	}
	return w
}
