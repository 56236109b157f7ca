package evacuate_test

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// recordingNova is a Nova that notes which evacuations it is asked for.
type recordingNova struct {
	evacuate.Nova
	mu  sync.Mutex
	ids []string
}

func (s *recordingNova) Evacuate(ctx context.Context, id, dest string) error {
	s.mu.Lock()
	s.ids = append(s.ids, id)
	s.mu.Unlock()
	return s.Nova.Evacuate(ctx, id, dest)
}

// What is foreseen while the host runs is what the engine does after it has died.
func TestWhatIsForeseenIsWhatIsSent(t *testing.T) {
	for _, c := range []struct {
		name   string
		policy func(p *settings.Policy)
		left   []string
	}{
		{"by default", func(*settings.Policy) {}, []string{"paused", "suspended"}},
		{"leaving those in error, resetting the paused",
			func(p *settings.Policy) { p.LeaveError, p.ResetStates = true, []string{"paused"} }, []string{"suspended", "error"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 9, func(w *world) {
				w.must(w.cloud.ChangeHost(dead, novasim.HostChange{Power: "on"}))
				for _, state := range []string{"stopped", "error", "paused", "suspended"} {
					_, err := w.cloud.AddInstances(novasim.Batch{Count: 2, Host: dead, VMState: state})
					w.must(err)
				}
				c.policy(&w.engine.Policy)
				w.engine.Policy.MaxInFlight = 1
				before := w.cloud.State()
				foreseen, err := evacuate.Predict(context.Background(), w.nova, dead, w.engine.Policy, time.Now, evacuate.Destinations{})
				w.must(err)
				after := w.cloud.State()
				after.Now = before.Now
				if !reflect.DeepEqual(after, before) || len(w.cloud.Migrations("")) > 0 {
					t.Errorf("it has changed something: %+v", after)
				}
				var want, left []string
				for n, i := range foreseen {
					if i.Turn > 0 && i.Turn != n+1 {
						t.Errorf("the turn of instance %d is %d", n, i.Turn)
					}
					if i.Turn > 0 {
						want = append(want, i.ID)
						continue
					}
					if left = append(left, i.Server.VMState); i.Rule == "" {
						t.Errorf("nothing says why %s is left", i.Name)
					}
				}
				slices.Sort(left)
				if left = slices.Compact(left); !slices.Equal(left, slices.Sorted(slices.Values(c.left))) {
					t.Errorf("left would be those in %v, expected %v", left, c.left)
				}
				w.must(w.cloud.ChangeHost(dead, novasim.HostChange{Power: "off"}))
				noted := &recordingNova{Nova: w.engine.Nova}
				w.engine.Nova, w.engine.Marker.Since = noted, time.Now()
				ctx, cancel := context.WithTimeout(context.Background(), time.Hour) // of simulated time
				defer cancel()
				w.must(w.engine.Run(ctx))
				if !slices.Equal(noted.ids, want) {
					t.Errorf("sent were\n%v, foreseen\n%v", noted.ids, want)
				}
			})
		})
	}
}
