package losthosts

import (
	"context"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// deadGuest is a Nova with one active instance whose guest is off.
type deadGuest struct {
	Nova
	actions []nova.Action
}

func (deadGuest) IsGuestRunning(context.Context, string) (bool, error)     { return false, nil }
func (n deadGuest) Actions(context.Context, string) ([]nova.Action, error) { return n.actions, nil }

// The uptime has a resolution of one minute, so a recorded outage may end just as its guests are started.
func TestGuestThatWasStartedBetweenTwoQuickBoots(t *testing.T) {
	at := func(seconds int) history.Time { return history.Stamp(after(seconds)) }
	recorded := history.Outage(at(0), at(100))
	for name, c := range map[string]struct {
		started int
		current outage
		want    guestState
	}{
		"it was started well after the first boot": {120, outage{from: at(60), to: at(160)}, crashedAgain},
		"it was started at once":                   {101, outage{from: at(60), to: at(160)}, crashedAgain},
		"it was not started since":                 {-50, outage{from: at(60), to: at(160)}, crashed},
		"there was no second boot":                 {101, outage{from: at(0), to: at(100)}, crashed},
	} {
		m := Monitor{Options: Options{Nova: deadGuest{actions: []nova.Action{{Name: "reboot", Started: after(c.started)}}}}}
		if got, err := m.guestState(t.Context(), nova.Server{VMState: "active"}, c.current, &recorded); got != c.want || err != nil {
			t.Errorf("%s: got %d, %v", name, got, err)
		}
	}
}
