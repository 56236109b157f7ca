package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// requireRunning fails the test unless an instance runs.
func (w *world) requireRunning(id string) {
	w.Helper()
	for _, i := range w.cloud.State().Instances {
		if i.ID == id && i.Condition != "running" {
			w.Errorf("%s is %s on %s, %s; the record: %s", i.Name, i.Condition, i.Host, i.VMState, w.record().Encode())
		}
	}
}

// There are three compute hosts, and a server group of three with the policy anti-affinity. No other host takes the
// third member. So it runs on compute-1 again, when the other instances have moved.
func TestWhatNoOtherHostTakesGoesHome(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		var ids []string
		for _, host := range []string{"compute-1", "compute-2", "compute-3"} {
			id, err := w.cloud.AddInstances(novasim.Batch{Host: host, Name: "etcd", Group: "etcd"})
			w.must(err)
			ids = append(ids, id...)
		}
		w.start("ctl1")
		w.start("ctl2")
		died := time.Now()
		w.must(h.fenceHost("compute-1"))
		r := w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		if r.Done != 5 || r.Skipped != 1 || !strings.Contains(r.Status.String(), "No other host accepts ") {
			w.Errorf("%s", r.Encode())
		}
		w.awaitReturn()
		if took := time.Since(died); took > 10*time.Minute {
			w.Errorf("it took %v", took)
		}
		w.requireRunning(ids[0])
		if r := w.cloud.Report(); r.Running != 8 || len(r.Breaches) > 0 {
			w.Errorf("%+v", r)
		}
	})
}

// If nova-evac may not power the host on, it tries again until another host has room.
func TestWhatNoHostTakesIsTriedAgainWhereItsHostStaysOff(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.keepOff = true
		one := 3
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{Capacity: &one}))
		}
		_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2", Count: 2})
		w.must(err)
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(time.Hour)
		any := 0
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Capacity: &any}))
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Skipped == 0 })
		w.requirePoweredOn(0)
	})
}

// The guard holds a host that has died, and an operator lets it in. Only nova-evac starts its instances, because
// resume_guests_state_on_host_boot is off by default.
func TestAnAdmittedHostRunsWhatItHad(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		resume := false
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{ResumeGuests: &resume}))
		w.guard = settings.Guard{Hosts: 1}
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true} })
		time.Sleep(5 * time.Minute)
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard })
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		time.Sleep(10 * time.Minute)
		for _, i := range w.cloud.State().Instances {
			w.requireRunning(i.ID)
		}
	})
}

// The instances that were sent arrive elsewhere, and the others run on compute-1.
func TestAHostIsAdmittedInTheMiddleOfItsEvacuation(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("some under way", func(r record.Record) bool { return w.accepted() > 2 })
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		for _, i := range w.cloud.State().Instances {
			w.requireRunning(i.ID)
		}
		if left := w.cloud.Report().Evacuated; left == 0 || left == 20 {
			w.Errorf("%d instances have left", left)
		}
	})
}

// Under admit the engine leaves all instances on the host. The operator resumes just before its last poll.
func TestAdmitWithdrawnBeforeTheEvacuationEnds(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		w.must(h.fenceHost("compute-1"))
		wish := func(wish record.OperatorRequest) {
			_, _, err := store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
				return r.WithRequest(wish, time.Now()), true
			})
			w.must(err)
		}
		wish(record.RequestAdmit)
		w.onForceDown = func() { wish("") }
		w.noNotifications = true
		w.start("ctl1")
		w.awaitEvacuated(3)
	})
}

// The destination of a live migration dies after the switch-over. The source waits for it for a minute. Then it has
// Nova say that the instance is on the destination, which is evacuated by now.
func TestWhatComesToAnEvacuatedHostIsEvacuatedToo(t *testing.T) {
	for name, keepOff := range map[string]bool{"the host is powered on": false, "the host stays off": true} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 2, func(w *world, h *fakePower) {
				ids, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2", Name: "moved"})
				w.must(err)
				w.keepOff = keepOff
				w.start("ctl1")
				w.must(w.cloud.LiveMigrate(ids[0], "compute-1", "req-operator"))
				time.Sleep(11 * time.Second)
				w.must(h.fenceHost("compute-1"))
				time.Sleep(time.Hour)
				w.requireRunning(ids[0])
			})
		})
	}
}

// stonith_admin returns minutes after the host is off and recorded.
func TestASecondFencingThatReturnsLateHoldsNothingUp(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		h.offReturnDelay, h.computeAtPowerOn = 4*time.Minute, "held"
		w.start("ctl1")
		w.start("ctl2")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("some under way", func(r record.Record) bool { return w.accepted() > 2 })
		h.pressButton("compute-1")
		w.awaitRecord("fenced again", func(r record.Record) bool { return r.Gen == 2 })
		again, sent := time.Now(), w.accepted()
		w.awaitRecord("more sent", func(record.Record) bool { return w.accepted() > sent })
		if time.Since(again) > time.Minute {
			w.Errorf("the next instance was sent after %v", time.Since(again))
		}
		time.Sleep(10 * time.Minute) // stonith_admin returns meanwhile
	})
}

// The hook could not tell Nova that the host is dead. Then Masakari, a script or a person disables its service. That
// moves updated_at, as a heartbeat does.
func TestAServiceThatSomebodyDisablesIsNoSignOfLife(t *testing.T) {
	for _, after := range []time.Duration{5 * time.Second, time.Minute, 10 * time.Minute} {
		t.Run(after.String(), func(t *testing.T) {
			simulateWithPower(t, 4, func(w *world, h *fakePower) {
				w.keepOff, w.delay = true, 15*time.Minute // Nova is told nothing before
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				time.Sleep(after)
				disabled, reason := "disabled", "it is dead"
				w.must(w.cloud.SetService("compute-1", nova.ServiceChange{Status: &disabled, DisabledReason: &reason}))
				time.Sleep(15 * time.Minute)
				w.awaitEvacuated(4)
				if s := w.service(); !s.ForcedDown || s.OperatorReason() != reason {
					w.Errorf("%+v", s)
				}
			})
		})
	}
}
