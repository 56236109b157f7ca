package supervisor_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// states are those in which an operator finds compute-1.
var states = []struct {
	name  string
	begin func(w *world, h *fakePower)
}{
	{"healthy", func(w *world, h *fakePower) { w.start("ctl1") }},
	{"fenced", func(w *world, h *fakePower) {
		w.delay = 2 * time.Minute
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
	}},
	{"held", func(w *world, h *fakePower) {
		w.guard = settings.Guard{Hosts: 1}
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true} })
		time.AfterFunc(20*time.Minute, func() {
			w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Online: true} })
		})
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard })
	}},
	{"evacuating", func(w *world, h *fakePower) {
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("under way", func(r record.Record) bool { return w.accepted() > 2 })
	}},
	{"evacuated", func(w *world, h *fakePower) {
		w.keepOff = true
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
	}},
	{"back", func(w *world, h *fakePower) {
		w.manualReturn = true
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitReason(record.ReasonAwaitingAdmit)
	}},
}

// commands are what an operator may run for compute-1.
var commands = []struct {
	name string
	say  func(w *world) error
}{
	{"admit", func(w *world) error { return w.operator().Admit(w.Context(), "compute-1") }},
	{"forget", func(w *world) error { return w.operator().Forget(w.Context(), "compute-1") }},
	{"hold", func(w *world) error {
		return w.operator().Hold(w.Context(), "compute-1", "an operator's 'nova-evac resume compute-1'")
	}},
	{"resume", func(w *world) error { return w.operator().Resume(w.Context(), "compute-1") }},
	{"host", func(w *world) error {
		_, err := operator.ManualEvacuation{Nova: novasim.Direct{Cloud: w.cloud}, Records: w.records, Now: time.Now}.Record(w.Context(), "compute-1")
		return err
	}},
}

// An operator says anything of a host, in any order. In the end status names each instance that is off, and says what
// to do, unless the operator had the host forgotten. Nothing is held that the operator did not hold.
func TestNoOrderOfCommandsLosesAnInstance(t *testing.T) {
	for seed := range uint64(300) {
		chance := rand.New(rand.NewPCG(seed, 29))
		state := states[seed%uint64(len(states))]
		var said []string
		t.Run(fmt.Sprint(seed, " ", state.name), func(t *testing.T) {
			simulateWithPower(t, 6, func(w *world, h *fakePower) {
				resume := chance.IntN(2) == 0
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{ResumeGuests: &resume}))
				state.begin(w, h)
				last := ""
				for range 1 + chance.IntN(4) {
					time.Sleep(time.Duration(chance.Int64N(int64(time.Minute))))
					command := commands[chance.IntN(len(commands))]
					err := command.say(w)
					said = append(said, fmt.Sprintf("%s: %v", command.name, err))
					if err == nil && command.name != "host" { // "host" leaves a hold as it is
						last = command.name
					}
				}
				time.Sleep(30 * time.Minute)
				r := w.record()
				if r.Hold == record.HeldByOperator && last != "hold" {
					w.Errorf("nobody has held it last")
				}
				service := w.service()
				forgotten := r.Host == "" && service.ForcedDown && service.DisabledReason == nova.DisownedReason
				named := r.Host != "" && strings.Contains(r.Status.String(), "'")
				for _, i := range w.cloud.State().Instances {
					if i.Condition != "running" && !named && !forgotten {
						w.Errorf("%s is %s on %s (%s %s)", i.Name, i.Condition, i.Host, i.VMState, i.TaskState)
					}
				}
				for _, b := range w.cloud.Report().Breaches {
					w.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
				}
				if w.Failed() {
					w.Logf("%s\nthe record: %s\nNova: %+v", strings.Join(said, "\n"), r.Encode(), service)
				}
			})
		})
	}
}
