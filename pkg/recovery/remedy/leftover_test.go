package remedy

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// The host "old" fails at minute 0, the instance arrives on "new" at minute 2, and "old" is inspected at minute 20.
func TestTheRemedyForALeftover(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 3, 1, 3, minute, 0, 0, time.UTC) }
	step := func(host string, minute int, result string) nova.ActionEvent {
		e := nova.ActionEvent{Host: host, Started: at(minute), Result: result}
		if result != "" {
			e.Finished = at(minute)
		}
		return e
	}
	op := func(name string, minute int, steps ...nova.ActionEvent) nova.Operation {
		return nova.Operation{Name: name, Started: at(minute), Steps: steps}
	}
	const ok, failed, running = "Success", "Error", ""
	arrival, replay := op("evacuate", 1, step("new", 2, ok)), op("evacuate", 0, step("old", 15, failed))
	spawned := step("old", 15, failed)
	spawned.Exception.Guest = nova.MayHaveStartedGuest
	stop, syncStop := op("stop", -90, step("old", -90, ok)), op("stop", -90, step("earlier", -90, ok))
	syncStop.ByNova = true
	lostOn := func(host string) nova.Operation {
		rebuild := step(host, 2, failed)
		rebuild.Exception = nova.ReadException("MessagingTimeout", "")
		return op("evacuate", 1, rebuild)
	}
	lostTwice := op("evacuate", 1, lostOn("new").Steps[0], step("third", 2, running))
	type ops = []nova.Operation
	for _, c := range []struct {
		name, state, task string
		runs              bool
		operations        ops
		want              Remedy
		says              string
	}{
		{"a stale rebuild has left its task", "error", "rebuilding", true, ops{arrival, replay}, ByReset, ""},
		{"a stale rebuild has found a domain", "error", "", true, ops{arrival, replay}, ByReset, ""},
		{"events name no host", "error", "", true,
			ops{op("evacuate", 1, step("", 2, ok)), op("evacuate", 0, step("", 15, failed))}, ByReset, ""},
		{"its guest is off for no known reason", "error", "", false, ops{arrival, replay}, ByOperator, "is in error"},
		{"it was stopped", "error", "", false, ops{arrival, replay, stop}, ByStop, ""},
		{"a stop has yet to follow our reset", "error", "", false, ops{op(resetState, 19), arrival, replay, stop}, ByStop, ""},
		{"an operator had set the error", "error", "", true, ops{op(resetState, 5), arrival, replay}, ByOperator, ""},
		{"the stale rebuild is still running", "error", "rebuilding", true,
			ops{arrival, op("evacuate", 0, step("old", 15, running))}, ByWaiting, ""},
		{"the stale rebuild has started a guest", "error", "", true,
			ops{arrival, op("evacuate", 0, spawned)}, ByOperator, "On old: virsh destroy"},
		{"a stale start has done so", "error", "", true,
			ops{arrival, op("start", 0, step("old", 15, failed))}, ByOperator, "On old: virsh destroy"},
		{"a user's request has succeeded before the stale step", "error", "", true,
			ops{op("reboot", 5, step("new", 5, ok)), arrival, replay}, ByReset, ""},
		{"a user's rebuild has failed", "error", "", true,
			ops{op("rebuild", 5, step("new", 5, failed)), arrival, replay}, ByOperator, ""},
		{"a user's rebuild is running", "error", "rebuilding", true,
			ops{op("rebuild", 5, step("new", 5, running)), arrival, replay}, ByWaiting, ""},
		{"a stale stop has undone a reboot", "stopped", "", false,
			ops{op("reboot", 5, step("new", 5, ok)), arrival, op("stop", 0, step("old", 15, ok))}, ByReboot, ""},
		{"its arrival has lost a write", "error", "", true, ops{lostOn("new")}, ByReset, "lost the end"},
		{"and it was locked since", "error", "", true, ops{op("lock", 5), lostOn("new")}, ByReset, "lost the end"},
		{"and its guest is off", "error", "", false, ops{lostOn("new")}, ByOperator, ""},
		{"and it was stopped", "error", "", true, ops{lostOn("new"), stop}, ByStop, "stops it again"},
		{"and it has a task", "error", "rebuilding", true, ops{lostOn("new")}, ByOperator, ""},
		{"and an operator has set the error", "error", "", true, ops{op(resetState, 5), lostOn("new")}, ByOperator, ""},
		{"and a reboot has failed since", "error", "", true,
			ops{op("reboot", 5, lostOn("new").Steps...), lostOn("new")}, ByOperator, ""},
		{"and another host has begun the request too", "error", "", true, ops{lostTwice}, ByWaiting, ""},
		{"another host has lost a write", "error", "", true, ops{lostOn("third")}, ByOperator, ""},
		{"its arrival has failed for another cause", "error", "", true,
			ops{op("evacuate", 1, step("new", 2, failed))}, ByOperator, ""},
		{"a snapshot is running", "active", "image_uploading", true,
			ops{op("createImage", 5, step("new", 5, running)), arrival}, 0, ""},
		{"a resize has lost a message", "active", "resize_prep", true,
			ops{op("resize", 0, step("other", 0, ok))}, ByOperator, "resize_prep"},
		{"its evacuation has not ended", "active", "powering-off", true,
			ops{op("evacuate", 1, step("new", 2, running))}, ByWaiting, ""},
		{"it was stopped, and runs", "active", "", true, ops{arrival, stop}, ByStop, ""},
		{"its user has attached a volume since", "active", "", true,
			ops{op("attach_volume", 5, step("new", 5, ok)), arrival, stop}, ByUser, ""},
		{"an earlier evacuation may have started it", "active", "", true,
			ops{arrival, op("evacuate", -80, step("old", -80, ok)), stop}, ByUser, ""},
		{"an earlier crash had stopped it", "active", "", true,
			ops{arrival, op("evacuate", -80, step("old", -80, ok)), syncStop}, 0, ""},
		{"an earlier evacuation may have stopped it", "stopped", "", false,
			ops{arrival, op("evacuate", -80, step("old", -80, ok))}, 0, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := leftover{ID: "a", Host: "new", VMState: c.state, TaskState: c.task, Updated: at(15),
				returned: "old", outage: history.Outage(history.Stamp(at(0)), history.Stamp(at(0))),
				now: history.Stamp(at(20)), left: at(1), runs: c.runs}
			for _, o := range c.operations {
				l.actions = append(l.actions, o.Action)
			}
			l.trail = readTrail(c.operations, l.Server, l.returned, l.outage)
			remedy, why := l.decide()
			if !l.looksWrong() {
				remedy = 0
			}
			if remedy != c.want || !strings.Contains(why.String(), c.says) {
				t.Errorf("remedy %d, want %d: %s", remedy, c.want, why)
			}
		})
	}
}
