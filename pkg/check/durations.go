package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// EvacuationHistory lists past evacuations. *nova.Client implements it.
type EvacuationHistory interface {
	LatestEvacuations(ctx context.Context, most int) ([]nova.Migration, error)
	EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error)
}

const (
	// maxSamples is how many of the cloud's evacuations an estimate rests on at most.
	maxSamples = 50
	// unknownDuration stands for the time of an evacuation that has failed, or whose time Nova does not tell.
	unknownDuration = -1
)

// EvacuationDurations returns how long the cloud's latest successful evacuations took, newest first, from the request
// until the instance was rebuilt. A restart of the source's nova-compute overwrites the end time in the migration
// record; the instance's action events provide it then.
func EvacuationDurations(ctx context.Context, n EvacuationHistory) ([]time.Duration, error) {
	records, err := n.LatestEvacuations(ctx, maxSamples)
	if err != nil {
		return nil, err
	}
	took := make([]time.Duration, len(records))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentQueries)
	for at, m := range records {
		took[at] = unknownDuration
		switch m.Status {
		case nova.StatusDone:
			took[at] = m.Updated.Sub(m.Created)
		case nova.StatusCompleted:
			group.Go(func() (err error) {
				took[at], err = durationFromEvents(ctx, n, m)
				return err
			})
		}
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("read the durations of past evacuations: %w", err)
	}
	return slices.DeleteFunc(took, func(d time.Duration) bool { return d < 0 }), nil
}

// durationFromEvents returns how long an evacuation took by its events.
func durationFromEvents(ctx context.Context, n EvacuationHistory, m nova.Migration) (time.Duration, error) {
	// Nova begins the action a moment before the evacuation record, and both times are whole seconds.
	actions, err := n.EvacuateActions(ctx, m.Instance, m.Created.Add(-2*time.Second))
	if errors.Is(err, nova.ErrNotFound) {
		return unknownDuration, nil // the instance was deleted
	}
	if err != nil || len(actions) == 0 || actions[0].Failed || actions[0].Finished.IsZero() {
		return unknownDuration, err
	}
	return actions[0].Finished.Sub(actions[0].Started), nil
}
