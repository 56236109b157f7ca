package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// EvacuationHistory lists past evacuations. It is implemented by *nova.Client.
type EvacuationHistory interface {
	LatestEvacuations(ctx context.Context, limit int) ([]nova.Migration, error)
	EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error)
}

const (
	// maxSamples is the most past evacuations that an estimate is based on.
	maxSamples = 50
	// unknownDuration marks an evacuation that failed, or whose duration Nova does not report.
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
	durations := make([]time.Duration, len(records))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(forecast.MaxConcurrentQueries)
	for i, m := range records {
		durations[i] = unknownDuration
		switch m.Status {
		case nova.StatusDone:
			durations[i] = m.Updated.Sub(m.Created)
		case nova.StatusCompleted:
			group.Go(func() (err error) {
				durations[i], err = durationFromEvents(ctx, n, m)
				return err
			})
		}
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("read the durations of past evacuations: %w", err)
	}
	return slices.DeleteFunc(durations, func(d time.Duration) bool { return d < 0 }), nil
}

// durationFromEvents returns the duration of an evacuation according to its action events.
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
