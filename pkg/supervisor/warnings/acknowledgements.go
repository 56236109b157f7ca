package warnings

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
)

// noteMaxAge matters only if the notification of a change was lost.
const noteMaxAge = 5 * time.Minute

// Notes is the store as a Watcher reads it. store.Store implements it, and has the contracts.
type Notes interface {
	Note(ctx context.Context, name string) (string, error)
	Subscribe(ctx context.Context, notify func(changed bool))
}

// acknowledgements is the last value of status.AcknowledgedNote.
type acknowledgements struct {
	notes      Notes
	now        func() time.Time
	hasChanged atomic.Bool

	value  status.Acknowledged
	readAt time.Time
	err    error
}

func (a *acknowledgements) onNotification(changed bool) {
	if changed {
		a.hasChanged.Store(true)
	}
}

// renew reads the note if it may have changed. After an error the last value stays.
func (a *acknowledgements) renew(ctx context.Context) {
	isCurrent := a.err == nil && !a.hasChanged.Load() && a.now().Sub(a.readAt) < noteMaxAge
	if isCurrent || a.now().Sub(a.readAt) < queryInterval {
		return
	}
	a.hasChanged.Store(false)
	value, err := a.notes.Note(ctx, status.AcknowledgedNote)
	a.readAt, a.err = a.now(), err
	if err == nil {
		a.value = status.ParseAcknowledged(value)
	}
}
