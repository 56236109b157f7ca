package supervisor_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// compareStatus compares what 'nova-evac status --instances' shows on a controller with a file that the manual quotes.
func (w *world) compareStatus(scenario, node string) {
	w.Helper()
	answer := w.running[node].Handle(w.Context(), control.Request{Op: control.OpStatus, Instances: true})
	view, err := w.members.View(w.Context())
	w.must(err)
	shown := status.Table(answer.Hosts, status.Viewer{
		Width: 100, Instances: true, NoQuorum: !view.Quorum, Now: time.Now(),
	})
	golden.Compare(w.T, "testdata/status/"+scenario+".golden", shown)
}

// requireStatusShows fails the test unless 'nova-evac status' on a controller shows all parts. It is for scenarios in
// which chance decides which host takes which instance.
func (w *world) requireStatusShows(node string, parts ...string) {
	w.Helper()
	answer := w.running[node].Handle(w.Context(), control.Request{Op: control.OpStatus, Instances: true})
	shown := status.Table(answer.Hosts, status.Viewer{Width: 100, Instances: true, Now: time.Now()})
	for _, part := range parts {
		if !strings.Contains(shown, part) {
			w.Errorf("%q is not in:\n%s", part, shown)
		}
	}
}

// awaitClaim waits until a supervisor evacuates compute-1, and returns its name.
func (w *world) awaitClaim() string {
	w.Helper()
	return w.awaitRecord("claimed", func(r record.Record) bool { return r.Owner != "" && r.Total > 0 }).Owner
}

// In each of these scenarios the first line of the status says whether somebody has to act. The row of
// the host says what to do.
func TestTheStatusOfBadNights(t *testing.T) {
	simple := func(name string, test func(w *world)) {
		t.Run(name, func(t *testing.T) { simulate(t, 6, test) })
	}
	simple("too many hosts down", func(w *world) {
		w.guard = settings.Guard{Share: 50}
		w.members.set(func(v *cluster.View) {
			for _, host := range []string{"compute-1", "compute-2"} {
				v.Nodes[host] = cluster.Node{Remote: true, Unclean: host == "compute-2"}
			}
		})
		w.start("ctl1")
		w.fence()
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard && r.Owner == "" })
		time.Sleep(time.Minute)
		w.compareStatus("too-many-down", "ctl1")
	})
	simple("maintenance", func(w *world) {
		w.start("ctl1")
		w.disarm("compute-1", 2*time.Hour)
		time.Sleep(time.Minute)
		w.fence()
		w.awaitRecord("held", func(r record.Record) bool { return r.OnHold() && r.Owner == "" })
		time.Sleep(time.Minute)
		w.compareStatus("maintenance", "ctl1")
	})
	simple("a takeover", func(w *world) {
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		owner := w.awaitClaim()
		w.killController(owner)
		other := map[string]string{"ctl1": "ctl2", "ctl2": "ctl1"}[owner]
		w.awaitRecord("taken over", func(r record.Record) bool { return r.Owner == other && r.Total > 0 })
		w.requireStatusShows(other, "Nothing to do. Down: ")
	})
	simple("a stuck rebuild", func(w *world) {
		w.start("ctl1")
		w.start("ctl2")
		hang := true
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{Hang: &hang}))
		}
		w.fence()
		owner := w.awaitClaim()
		time.Sleep(25 * time.Minute)
		w.requireStatusShows(map[string]string{"ctl1": "ctl2", "ctl2": "ctl1"}[owner], "YOU HAVE TO ACT for compute-1.", "To retry only those that are dead: nova-evac retry compute-1")
	})
	simple("a full cloud", func(w *world) {
		full := "No valid host was found. There are not enough hosts available."
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{Fail: &full}))
		}
		w.start("ctl1")
		w.fence()
		w.awaitClaim()
		time.Sleep(5 * time.Minute)
		w.requireStatusShows("ctl1", "YOU HAVE TO ACT for compute-1. Down: 6 instances", "To see which resource is short: nova-evac check")
	})
	simple("Nova's database away", func(w *world) {
		w.start("ctl1")
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Writes: "freeze"})) // before anything is sent
		w.fence()
		time.Sleep(5 * time.Minute)
		w.compareStatus("nova-away", "ctl1")
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Writes: "thaw"}))
	})
	simple("no quorum", func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitClaim()
		w.members.set(func(v *cluster.View) { v.Quorum = false })
		time.Sleep(time.Minute)
		w.compareStatus("no-quorum", "ctl1")
	})
	t.Run("an unknown name", func(t *testing.T) {
		simulateWithNames(t, 1, fullNames, func(w *world) {
			w.start("ctl1")
			w.runHook("blade-17", "")
			w.awaitOnlyRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByName && r.Owner == "" })
			time.Sleep(time.Minute)
			w.compareStatus("unknown-name", "ctl1")
		})
	})
	t.Run("a host that is on again", func(t *testing.T) {
		simulateWithPower(t, 20, func(w *world, h *fakePower) {
			h.computeAtPowerOn = "held"
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			w.awaitClaim()
			h.set(func() { h.switchErr = errors.New("the BMC does not answer") })
			w.powerOnManually()
			w.awaitText("could not be fenced again")
			time.Sleep(time.Minute)
			w.requireStatusShows("ctl1", "YOU HAVE TO ACT for compute-1.", "DANGER: compute-1 is on again", "nova-evac host --fence compute-1")
		})
	})
	t.Run("a dead BMC", func(t *testing.T) {
		simulateUnfenceable(t, 4, func(w *world) {
			w.loseHost()
			w.endFencing(cluster.Fencing{Failed: true})
			w.compareStatus("dead-bmc", "ctl1")
		})
	})
}
