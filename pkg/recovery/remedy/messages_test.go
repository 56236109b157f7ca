package remedy

import (
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

// Each message tells an operator what is wrong, what happens next, and what to do.
func TestMessages(t *testing.T) {
	refused := &nova.Error{Op: "enable", Kind: nova.ErrRefused, Message: "Service is not up."}
	web := nova.Server{ID: "6f0c8a52", Name: "web-1", Host: "compute-1", Fault: "The key of its vTPM is not available."}
	busy := web
	busy.TaskState = "shelving"
	var c wording.Catalog
	off := Instance{Server: web, Remedy: ByOperator, Why: offAgain(web)}
	c.Add("Summary", Summary("compute-1", []Instance{off}))
	c.Add("Summary", Summary("compute-1", []Instance{off, {Name: "web-2"}}))
	off.Why = misplaced(web, nova.StaleBindings{Ports: make([]string, 20)}, false)
	c.Add("Summary", Summary("compute-1", []Instance{off}))
	off.Why, off.FailedStarts = startFailed(web, true), 1
	c.Add("Summary", Summary("compute-1", []Instance{off}))
	c.Add("startFailed", startFailed(web, true))
	c.Add("startFailed", startFailed(web, false))
	c.Add("beingStarted", beingStarted(web))
	c.Add("inTask", inTask(busy, false))
	c.Add("inTask, stopped", inTask(busy, true))
	c.Add("wasPaused", wasPaused(web))
	c.Add("interrupted", interrupted(web, "building"))
	c.Add("interrupted", interrupted(web, "rescued"))
	c.Add("interrupted", interrupted(web, "resized"))
	c.Add("inError", inError(web, false))
	c.Add("inError", inError(busy, true))
	c.Add("neverArrived", neverArrived(web, false))
	c.Add("mayRunOn", mayRunOn(web, "compute-2", false))
	c.Add("mayHaveMigrated", mayHaveMigrated(web, "compute-2", "compute-1"))
	c.Add("requestInTransit", requestInTransit(busy, "shelve", "compute-1"))
	c.Add("beingRepaired", beingRepaired(busy, "shelve", serverCommand(busy, hardReboot)))
	c.Add("requestLost", requestLost(busy, "unrescue"))
	c.Add("requestLost", requestLost(busy, "rebuild"))
	c.Add("rebuildOfStoppedLost", rebuildOfStoppedLost(busy))
	c.Add("confirmationLost", confirmationLost(web, nova.Migration{ID: 17}))
	c.Add("revertLost", revertLost(web, nova.Migration{ID: 17}))
	c.Add("beingReverted", beingReverted(web))
	c.Add("offAgain", offAgain(web))
	c.Add("startRefused", startRefused(web, refused))
	c.Add("notInspected", notInspected(web, refused))
	c.Add("bindingsUnknown", bindingsUnknown(web, errors.New("HTTP 503"), false))
	c.Add("bindingsUnknown, stopped", bindingsUnknown(web, errors.New("HTTP 503"), true))
	c.Add("neverRan", neverRan(web))
	c.Add("misplaced", misplaced(web, nova.StaleBindings{Ports: []string{"b189f4af"}}, false))
	c.Add("misplaced", misplaced(web, nova.StaleBindings{Ports: []string{"b189f4af", "5e0c77d1"}, SRIOV: []string{"5e0c77d1"}}, false))
	c.Add("misplaced", misplaced(web, nova.StaleBindings{Volumes: []string{"d83c82c9"}}, true))
	c.Add("misplaced", misplaced(web, nova.StaleBindings{Volumes: []string{"d83c"}, Unattachable: []string{"d83c"}}, true))
	c.Add("misplaced", misplaced(web, nova.StaleBindings{Ports: []string{"b189f4af"}, Volumes: []string{"d83c82c9"}}, false))
	moved, broken := web, web
	moved.VMState, broken.VMState = "active", "error"
	c.Add("repairing", repairing("web-1 is stuck.", "nova-evac resets it.", resetCommand(web)))
	c.Add("replayed", replayed(broken, resetCommand(broken)))
	c.Add("rebuildLost", rebuildLost(moved, resetCommand(moved)))
	c.Add("resizeCutOff", resizeCutOff(moved))
	c.Add("arrivedInError", arrivedInError(broken))
	c.Add("beingStopped", beingStopped(moved))
	c.Add("beingStartedElsewhere", beingStartedElsewhere(moved))
	c.Add("offThoughItRan", offThoughItRan(moved))
	c.Add("runsThoughStopped", runsThoughStopped(moved, "compute-2"))
	c.Add("mayBeBusy", mayBeBusy(busy))
	c.Add("unexplained", unexplained(broken, false))
	c.Add("unexplained, stopped", unexplained(busy, true))
	c.Add("staleGuest", staleGuest(broken, "compute-2", false))
	c.Add("shelvedInError", shelvedInError(broken, "compute-2"))
	c.Add("notChecked", notChecked(moved, refused))
	swept := Instance{Server: moved, Remedy: ByStop, Why: beingStopped(moved), Swept: true}
	c.Add("repairFailed", repairFailed(swept, refused))
	c.Add("Summary", Summary("compute-2", []Instance{swept.AfterAttempt(nil)}))
	c.Check(t)
}
