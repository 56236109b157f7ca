package remedy

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// failedRebuild is Nova for an instance whose rebuild on the host b has moved its volume, and failed.
type failedRebuild struct {
	Nova
	actions []nova.Action
	rebuild nova.EvacuateAction
}

func (n failedRebuild) Actions(context.Context, string) ([]nova.Action, error) { return n.actions, nil }

func (n failedRebuild) EvacuateActions(context.Context, string, time.Time) ([]nova.EvacuateAction, error) {
	return []nova.EvacuateAction{n.rebuild}, nil
}

func (failedRebuild) StaleBindings(context.Context, nova.Server) (nova.StaleBindings, error) {
	return nova.StaleBindings{Volumes: []string{"root"}}, nil
}

func TestAGuestThatHasComeBackAndShutsItselfDownStaysOff(t *testing.T) {
	fenced := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	left, cameBack, stopped := fenced.Add(time.Minute), fenced.Add(30*time.Minute), fenced.Add(time.Hour)
	for want, evacuated := range map[Remedy][]time.Time{ByReboot: {left}, 0: {cameBack, left}} {
		actions := []nova.Action{{Name: "stop", Started: stopped, ByNova: true}}
		for _, at := range evacuated {
			actions = append(actions, nova.Action{Name: "evacuate", Started: at})
		}
		in := Inspection{
			Host: "a", Fencing: history.FencedAt(history.Stamp(fenced)), Nova: failedRebuild{actions: actions},
			evacuations: map[string][]nova.Migration{"id": {{Status: nova.StatusError, Created: left}}},
		}
		got, err := in.instance(t.Context(), nova.Server{ID: "id", Host: "a", VMState: "stopped", Updated: stopped})
		if err != nil || got.Remedy != want {
			t.Errorf("after %d evacuations: got the remedy %v (%v), want %v", len(evacuated), got.Remedy, err, want)
		}
	}
}

// An operator has followed the first step of the advice, and has stopped an instance that was in error.
func TestAdviceStartsNoInstanceThatItsUserHadStopped(t *testing.T) {
	fenced := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	failed, stopped := fenced.Add(time.Minute), fenced.Add(time.Hour)
	for _, c := range []struct {
		usersAction, fault string
		destroys, starts   bool
	}{
		{"stop", "RemoteError", true, false},
		{"stop", "No space left on device", false, false},
		{"start", "RemoteError", true, true},
		{"start", "No space left on device", false, true},
	} {
		in := Inspection{
			Host: "a", Fencing: history.FencedAt(history.Stamp(fenced)),
			Nova: failedRebuild{
				actions: []nova.Action{
					{Name: "lock", Started: stopped}, {Name: "stop", Started: stopped},
					{Name: "evacuate", Started: failed}, {Name: c.usersAction, Started: fenced.Add(-time.Hour)},
				},
				rebuild: nova.EvacuateAction{Dest: "b", Finished: failed, Failed: true, Exception: nova.ReadException(c.fault, "")},
			},
			evacuations: map[string][]nova.Migration{"id": {{Dest: "b", Status: nova.StatusFailed, Created: failed}}},
		}
		got, err := in.instance(t.Context(), nova.Server{ID: "id", Host: "a", VMState: "stopped", Updated: stopped})
		if err != nil {
			t.Fatal(err)
		}
		for command, want := range map[string]bool{
			"virsh destroy": c.destroys, hardReboot: c.starts, "volume_attachment refresh": true, "server stop": false,
		} {
			if strings.Contains(got.Why.Action, command) != want {
				t.Errorf("%+v: %q in the advice: want %v, got: %s", c, command, want, got.Why)
			}
		}
	}
}
