package evacuate_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// resizingNova lets a test change what Nova does with a resize.
type resizingNova struct {
	evacuate.Nova
	edit func(*nova.Resize)
	// refusal is the answer to an evacuation, if not nil. lost is returned after a confirmation.
	refusal, lost error
}

func (n *resizingNova) LastResize(ctx context.Context, id string) (nova.Resize, error) {
	resize, err := n.Nova.LastResize(ctx, id)
	if n.edit != nil {
		n.edit(&resize)
	}
	return resize, err
}

func (n *resizingNova) Evacuate(ctx context.Context, id, dest string) error {
	if n.refusal != nil {
		return n.refusal
	}
	return n.Nova.Evacuate(ctx, id, dest)
}

func (n *resizingNova) ConfirmResize(ctx context.Context, id string) error {
	return errors.Join(n.Nova.ConfirmResize(ctx, id), n.lost)
}

// resizeWorld has one instance on the dead host, to which a resize has moved it from d1.
type resizeWorld struct {
	*world
	id     string
	faults *resizingNova
}

// simulateResize has all hosts use one storage if isShared is true.
func simulateResize(t *testing.T, fromImage, isShared bool, test func(w resizeWorld)) {
	t.Helper()
	simulateCloud(t, novasim.Config{MoveTime: time.Second, LandTime: time.Second}, func(w *world) {
		w.changeHost(dead, novasim.HostChange{Power: "on"})
		if isShared {
			w.changeHosts(novasim.HostChange{Storage: "nfs"}, dead, "d1", "d2", "d3")
		}
		ids, err := w.cloud.AddInstances(novasim.Batch{Host: "d1", FromImage: fromImage})
		w.must(err)
		time.Sleep(5 * time.Minute)
		w.must(w.cloud.Resize(ids[0], dead, "req-user"))
		time.Sleep(time.Hour)
		w.changeHost(dead, novasim.HostChange{Power: "off"})
		faults := &resizingNova{Nova: w.engine.Nova}
		w.engine.Nova, w.engine.Marker.Since = faults, time.Now()
		w.engine.Policy.ResetStates = []string{"resized"}
		w.owner.CanReturn = func() bool { return true }
		test(resizeWorld{w, ids[0], faults})
	})
}

// requests returns the names of the instance's actions since its resize, oldest first.
func (w resizeWorld) requests() string {
	actions, err := w.cloud.Actions(w.id, false)
	w.must(err)
	var names []string
	for _, a := range slices.Backward(actions) {
		names = append(names, a.Name)
	}
	_, since, _ := strings.Cut(strings.Join(names, " "), "resize")
	return strings.TrimSpace(since)
}

func TestResizeIsConfirmedOnlyForAnEvacuationThatKeepsTheDisks(t *testing.T) {
	type step = func(w resizeWorld)
	edit := func(change func(*nova.Resize)) step { return func(w resizeWorld) { w.faults.edit = change } }
	var (
		monitors  = func(w resizeWorld) { w.askMonitors() }
		declared  = func(w resizeWorld) { w.declareAll("true") }
		evacuates = func(w resizeWorld) { w.engine.Policy.Rules.LocalDisks = rules.Evacuate }
		waived    = func(w resizeWorld) { w.engine.Policy.Rules.GivesUpDisks = true }
		crossCell = edit(func(r *nova.Resize) { r.IsCrossCell = true })
		stopOld   = func(w resizeWorld) { w.changeHost("d1", novasim.HostChange{Compute: "stop"}) }
		confirm   = func(w resizeWorld) { w.must(w.cloud.ConfirmResize(w.id, "req-earlier")) }
		wait      = func(resizeWorld) { time.Sleep(2 * time.Minute) }
	)
	const moved, unseen = "confirmResize evacuate", "no instance monitor finds its disk"
	for name, c := range map[string]struct {
		fromImage, isShared bool
		steps               []step
		// says is a part of the last report about an instance that stays.
		requests, says string
	}{
		"on a volume":            {requests: moved},
		"and from another cell":  {steps: []step{crossCell}, requests: moved},
		"monitors find its disk": {true, true, []step{monitors}, moved, ""},
		"an earlier one is slow": {requests: moved, steps: []step{stopOld, confirm, func(w resizeWorld) {
			time.AfterFunc(time.Minute, func() { w.changeHost("d1", novasim.HostChange{Compute: "start"}) })
		}}},

		"by default": {says: "an instance that is resized", steps: []step{func(w resizeWorld) {
			w.engine.Policy.ResetStates = nil
		}}},
		"a local disk":                    {true, false, []step{monitors}, "", unseen},
		"that the site would give up":     {true, false, []step{monitors, evacuates}, "", unseen},
		"that an operator has given up":   {true, false, []step{monitors, waived}, "", unseen},
		"that is falsely declared":        {true, false, []step{declared}, "", unseen},
		"a shared disk from another cell": {true, true, []step{monitors, crossCell}, "", "another cell"},
		"its old host is down":            {steps: []step{stopOld, wait}, says: "came from is down"},
		"it was resized on the same host": {says: "same host", steps: []step{
			edit(func(r *nova.Resize) { r.Source = dead })}},
		"a confirmation is lost": {steps: []step{stopOld, confirm}, requests: "confirmResize", says: "has lost"},
		"its user has asked for a revert": {requests: "revertResize", says: "requested a revert", steps: []step{
			func(w resizeWorld) { w.must(w.cloud.RevertResize(w.id, "req-revert")) }}},
		"a rule leaves it": {says: "instance_rules", steps: []step{func(w resizeWorld) {
			w.engine.Policy.Rules.Instances = rules.List{{Action: rules.Leave, What: rules.All}}
		}}},
		"Nova would refuse it anyway": {says: "it has shares", steps: []step{func(w resizeWorld) {
			w.faults.refusal = &nova.Error{Kind: nova.ErrRefused, Code: http.StatusConflict, Message: "it has shares"}
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			simulateResize(t, c.fromImage, c.isShared, func(w resizeWorld) {
				for _, step := range c.steps {
					step(w)
				}
				w.run(nil)
				if got := w.requests(); got != c.requests {
					w.Errorf("requests: got %q, want %q", got, c.requests)
				}
				switch i, says := w.cloud.Instance(w.id), statusText(w.lastReport); {
				case c.says == "" && !i.Blank:
					w.requireAllEvacuated(1, 1)
				case i.Blank, i.VMState != "resized", !strings.Contains(says, c.says):
					w.Errorf("it is %s on %s (blank disk: %v), and status says: %s", i.VMState, i.Host, i.Blank, says)
				}
			})
		})
	}
}

func TestResizeIsEvacuatedAtOnceIfTheConfirmationGetsNoResponse(t *testing.T) {
	simulateResize(t, false, false, func(w resizeWorld) {
		w.faults.lost = nova.ErrUnknownOutcome
		w.run(nil)
		w.requireAllEvacuated(1, 1)
		if n := w.countLogged(nova.ErrUnknownOutcome.Error()); n > 0 || w.requests() != "confirmResize evacuate" {
			w.Errorf("got %d failed attempts and the requests %q", n, w.requests())
		}
	})
}
