package evacuate_test

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// fits is an Outlook in which each arrival takes a tenth of its host.
type fits map[string]evacuate.Fit

func (f fits) Fit(_, host string) evacuate.Fit { return f[host] }

func (fits) HasRoom(_, _ []string) bool { return true }

func (f fits) Request(id, host string) { f.Add(id, host) }

func (f fits) Add(_, host string) {
	fit := f[host]
	fit.Free -= 0.1
	f[host] = fit
}

func TestNamedDestinationsFollowTheForecast(t *testing.T) {
	for name, c := range map[string]struct {
		fits fits
		// takes is how long the forecast takes, and full a host without room.
		takes time.Duration
		err   error
		full  string
		want  map[string]int
	}{
		"the emptier host fills up first": {fits: fits{"d1": {Free: 0.55}, "d2": {Free: 0.8}}, want: map[string]int{"d1": 1, "d2": 3}},
		"the group counts more than room": {fits: fits{"d1": {Free: 0.5}, "d2": {Free: 1, Crowding: 1}}, want: map[string]int{"d1": 4}},
		"a refusal counts more than both": {fits: fits{"d1": {Free: 1, Refused: true}, "d2": {Crowding: 9}}, want: map[string]int{"d2": 4}},
		"it excludes no host":             {fits: fits{"d1": {Refused: true}}, full: "d2", want: map[string]int{"d1": 4}},
		"nothing waits for a slow one":    {fits: fits{"d1": {Refused: true}}, takes: time.Hour, want: map[string]int{"d1": 2, "d2": 2}},
		"nor for one that fails":          {err: errors.New("placement is down"), want: map[string]int{"d1": 2, "d2": 2}},
	} {
		t.Run(name, func(t *testing.T) {
			simulateSharedDisks(t, []novasim.Batch{{Host: dead, Count: 4, Name: "disk", FromImage: true}}, func(w *world) {
				if c.full != "" {
					w.changeHost(c.full, novasim.HostChange{Capacity: new(20)})
				}
				w.owner.Forecast = func(ctx context.Context, _ string) (evacuate.Forecast, error) {
					select {
					case <-time.After(c.takes):
					case <-ctx.Done():
						return nil, ctx.Err()
					}
					if c.err != nil {
						return nil, c.err
					}
					return func() evacuate.Outlook { return maps.Clone(c.fits) }, nil
				}
				began := time.Now()
				w.run(nil)
				if on := w.countByHost("disk"); !maps.Equal(on, c.want) || time.Since(began) > time.Minute {
					w.Errorf("after %v they are on %v, want %v", time.Since(began), on, c.want)
				}
			})
		})
	}
}

func TestAHostThatIsOffDoesNotKeepTheSchedulerFromChoosing(t *testing.T) {
	batches := []novasim.Batch{{Host: dead, Count: 3, Name: "disk", FromImage: true}, {Host: "spare"}}
	simulateSharedDisks(t, batches, func(w *world) {
		w.changeHost("d3", novasim.HostChange{Storage: "nfs"})
		w.changeHost("spare", novasim.HostChange{Power: "off"})
		w.must(w.nova.ForceDown(w.Context(), w.service("spare"), "in repair"))
		w.run(nil)
		w.expectDisksOn(map[string]int{"d3": 3})
	})
}
