package evacuate_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// Rebuilds that end together leave the list of a slot poll empty, and only a full poll frees their slots.
func TestFullPollFollowsAnEmptySlotPollImmediately(t *testing.T) {
	simulate(t, 24, func(w *world) {
		const interval = 10 * time.Second
		var emptyAt time.Time
		followed := 0
		w.owner.PollInterval = func() time.Duration { return interval }
		w.engine.Nova = timedPolls{w.nova, func() { emptyAt = time.Now() }, func() {
			if gap := time.Since(emptyAt); !emptyAt.IsZero() && gap > interval/2 {
				w.Errorf("the slots stayed empty for %v", gap)
			} else if !emptyAt.IsZero() {
				followed++
			}
			emptyAt = time.Time{}
		}}
		if w.run(nil); followed == 0 {
			w.Error("no slot poll was empty")
		}
		w.requireAllEvacuated(24, 1)
	})
}

// timedPolls is a Nova that reports each empty slot poll, and the start of each full poll.
type timedPolls struct {
	evacuate.Nova
	onEmpty, onFull func()
}

func (p timedPolls) Rebuilding(ctx context.Context, host string) ([]string, error) {
	ids, err := p.Nova.Rebuilding(ctx, host)
	if len(ids) == 0 {
		p.onEmpty()
	}
	return ids, err
}

func (p timedPolls) Services(ctx context.Context) ([]nova.Service, error) {
	p.onFull()
	return p.Nova.Services(ctx)
}

// orderedCalls is a Nova that notes its claims, its lists of instances and its evacuations.
type orderedCalls struct {
	evacuate.Nova
	note func(string)
}

func (c orderedCalls) ForceDown(ctx context.Context, s nova.Service, reason string) error {
	c.note("claim")
	return c.Nova.ForceDown(ctx, s, reason)
}

func (c orderedCalls) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	c.note("list")
	return c.Nova.Servers(ctx, host)
}

func (c orderedCalls) Evacuate(ctx context.Context, id, dest string) error {
	c.note("evacuate")
	return c.Nova.Evacuate(ctx, id, dest)
}

func TestPollBeforeTheClaim(t *testing.T) {
	for name, c := range map[string]struct {
		gen       int  // of the marker with which the hook has forced the host down; 0 if it has not
		evacuated bool // somebody has evacuated an instance, and then cleared forced_down
		want      string
	}{
		"a host that the hook has not forced down is listed once": {0, false, "claim list evacuate"},
		"a host that is forced down is listed once":               {1, false, "claim list evacuate"},
		"a host that may have returned is listed first":           {0, true, "list"},
		"a later fencing is not overwritten":                      {2, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(w *world) {
				if c.evacuated {
					w.must(w.cloud.SetService(w.engine.Host, nova.Down("")))
					w.must(w.nova.Evacuate(w.Context(), w.cloud.State().Instances[0].ID, ""))
					w.must(w.cloud.SetService(w.engine.Host, nova.Up()))
				}
				if c.gen > 0 {
					marker := record.NovaMarker{Gen: c.gen, Since: time.Now().Add(time.Duration(c.gen-1) * time.Minute)}
					w.must(w.nova.ForceDown(w.Context(), w.deadService(), marker.DisabledReason()))
				}
				var calls []string
				w.engine.Nova = orderedCalls{w.nova, func(call string) {
					w.mu.Lock()
					defer w.mu.Unlock()
					if !slices.Contains(calls, "evacuate") {
						calls = append(calls, call)
					}
				}}
				err := w.engine.Run(w.Context())
				if c.evacuated { // it is claimed once Nova has it as down
					calls = calls[:1]
				}
				if got := strings.Join(calls, " "); got != c.want || (err != nil) != (c.want == "") {
					w.Errorf("%q, %v", got, err)
				}
			})
		})
	}
}
