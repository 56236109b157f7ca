package supervisor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestWhatIsLeftOnAHostRunsThereAgain(t *testing.T) {
	for _, resumes := range []bool{false, true} {
		t.Run(map[bool]string{false: "supervisors start it", true: "Nova has started it"}[resumes], func(t *testing.T) {
			simulate(t, 5, func(w *world) {
				w.rules = rules.Set{LocalDisks: rules.Leave}
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{ResumeGuests: &resumes}))
				left, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", Count: 3, FromImage: true})
				w.must(err)
				stopped, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", FromImage: true, VMState: "stopped"})
				w.must(err)
				w.start("ctl1")
				w.fence()
				w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Done == 5 && r.Skipped == 4 })
				w.bootHost()
				w.awaitReturn()
				time.Sleep(time.Second)
				for _, i := range w.cloud.State().Instances {
					switch reboots := w.reboots(i.ID); {
					case i.ID == stopped[0] && (i.VMState != "stopped" || reboots != 0):
						w.Errorf("it was stopped: %+v", i)
					case slices.Contains(left, i.ID) && (i.Condition != "running" || i.Accepted != 0 || (reboots == 0) != resumes):
						w.Errorf("rebooted %d times: %+v", reboots, i)
					}
				}
			})
		})
	}
}

// setOtherHosts enables or disables the other hosts.
func (w *world) setOtherHosts(status string) {
	for _, host := range []string{"compute-2", "compute-3"} {
		w.must(w.cloud.SetService(host, nova.ServiceChange{Status: &status}))
	}
}

// addStoppedUnplacedInstance returns an instance that its user had stopped, and whose evacuation has found no host.
func (w *world) addStoppedUnplacedInstance() (id string) {
	stopped, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", VMState: "stopped"})
	w.must(err)
	w.setOtherHosts("disabled")
	w.start("ctl1")
	w.fence()
	w.awaitRecord("in vain", func(r record.Record) bool { return r.Failed == 2 })
	return stopped[0]
}

// The evacuation finds no room, and leaves the stopped instance in error. Then its user has it stay.
func TestWhatWasStoppedStaysSoThoughItsEvacuationHasFailed(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.rules = rules.Set{Instances: rules.List{{Action: rules.Leave, What: "tag", Name: "stay"}}}
		stopped := w.addStoppedUnplacedInstance()
		w.must(w.cloud.SetTags(stopped, "stay"))
		w.setOtherHosts("enabled")
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Skipped == 1 })
		w.bootHost()
		w.awaitReturn()
		for _, i := range w.cloud.State().Instances {
			if i.ID == stopped && (i.VMState != "stopped" || i.Host != "compute-1" || w.reboots(i.ID) != 0) {
				w.Errorf("%+v", i)
			}
		}
	})
}

// Nova starts an instance that it evacuates from error, and the supervisor has to stop it again. Here an operator
// holds the evacuation before that.
func TestWhatWasStoppedStaysSoThoughAnOperatorEndsItsEvacuation(t *testing.T) {
	simulate(t, 1, func(w *world) {
		stopped := w.addStoppedUnplacedInstance()
		w.setOtherHosts("enabled")
		for w.accepted() < 4 {
			time.Sleep(100 * time.Millisecond)
		}
		w.must(w.operator().Hold(w.Context(), "compute-1", ""))
		time.Sleep(time.Minute)
		w.bootHost()
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		time.Sleep(10 * time.Second)
		for _, i := range w.cloud.State().Instances {
			if i.ID == stopped && (i.VMState != "stopped" || i.Host == "compute-1") {
				w.Errorf("%+v", i)
			}
		}
	})
}

func TestWhatIsLeftRunsAgainOnAHostThatAnOperatorLetsIn(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.manualReturn, w.rules = true, rules.Set{LocalDisks: rules.Leave}
		left, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", Count: 2, FromImage: true})
		w.must(err)
		w.start("ctl1")
		w.fence()
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Skipped == 2 })
		w.bootHost()
		w.awaitReason(record.ReasonAwaitingAdmit)
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		time.Sleep(time.Second)
		for _, i := range w.cloud.State().Instances {
			if slices.Contains(left, i.ID) && (i.Condition != "running" || i.Host != "compute-1") {
				w.Errorf("%+v", i)
			}
		}
	})
}

// Somebody has evacuated the instance to compute-1, while an older guest of it still runs on compute-2.
func TestWhatMayHaveAGuestElsewhereIsNotStarted(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.rules = rules.Set{LocalDisks: rules.Leave}
		left, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-3", FromImage: true})
		w.must(err)
		direct, frozen := novasim.Direct{Cloud: w.cloud}, func(is string) { w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Database: is})) }
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.SetService("compute-3", nova.Down("")))
		w.must(direct.Evacuate(w.Context(), left[0], "compute-2"))
		time.Sleep(4 * time.Second)
		frozen("freeze") // the guest is there, and Nova does not hear of it
		time.Sleep(10 * time.Second)
		frozen("thaw")
		w.must(direct.Reset(w.Context(), left[0], "error"))
		w.must(direct.Evacuate(w.Context(), left[0], "compute-2"))
		time.Sleep(10 * time.Second)
		w.must(direct.Evacuate(w.Context(), left[0], "compute-1"))
		time.Sleep(10 * time.Second)
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Power: "on"}))
		w.must(w.cloud.SetService("compute-3", nova.Up()))
		if hosts := w.guests(left[0]); !slices.Equal(hosts, []string{"compute-1", "compute-2"}) {
			w.Fatalf("its guests are on %v", hosts)
		}

		w.start("ctl1")
		w.fence()
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Skipped == 1 })
		w.bootHost()
		for range 600 {
			if len(w.allRecords()) == 0 { // the host is returned to service
				break
			}
			time.Sleep(time.Second)
		}
		if hosts := w.guests(left[0]); !slices.Equal(hosts, []string{"compute-2"}) {
			w.Errorf("its guests are on %v", hosts)
		}
		says := "On compute-2: virsh destroy " + left[0]
		if !slices.ContainsFunc(w.log.AllEntries(), func(e *logrus.Entry) bool { return strings.Contains(e.Message, says) }) {
			w.Error("nobody says so")
		}
	})
}

// Nobody knows why the instances are in error. Their actions tell whether their users want them to run.
func TestWhatIsLeftInErrorIsNamedWithWhatToDo(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.rules = rules.Set{LocalDisks: rules.Leave}
		ran, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", FromImage: true})
		w.must(err)
		stopped, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", FromImage: true, VMState: "stopped"})
		w.must(err)
		w.start("ctl1")
		w.fence()
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Skipped == 2 })
		for _, id := range []string{ran[0], stopped[0]} {
			w.must(novasim.Direct{Cloud: w.cloud}.Reset(w.Context(), id, "error"))
		}
		w.bootHost()
		named := func(do string) {
			w.awaitRecord("naming it", func(r record.Record) bool { return strings.Contains(r.Status.String(), do) && r.Failed > 0 })
		}
		w.awaitRecord("in service", func(r record.Record) bool { return r.Failed == 2 })
		if s := w.service(); !s.Up || !s.Enabled || s.ForcedDown {
			w.Errorf("it is not in service: %+v", s)
		}
		mend := map[string]func(){
			"start it: openstack server reboot --hard " + ran[0]: func() { w.must(w.cloud.Reboot(ran[0], "req-operator")) },
			"stop it again: openstack server stop " + stopped[0]: func() { w.must(w.cloud.Stop(stopped[0], "req-operator")) },
		}
		for range 2 { // the record names one instance at a time
			for do, by := range mend {
				if strings.Contains(w.record().Status.String(), do) {
					named(do)
					by()
					delete(mend, do)
				}
			}
			time.Sleep(2 * time.Minute)
		}
		w.awaitReturn()
	})
}

// Nova evacuates an instance in error, and starts it. With leave_error the instance stays, and the record names it
// until an operator has repaired it.
func TestAnInstanceThatWasInErrorWhenItsHostDied(t *testing.T) {
	for name, leaves := range map[string]bool{"is evacuated": false, "is left, and named": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(w *world) {
				w.leaveError = leaves
				failed, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", VMState: "error"})
				w.must(err)
				id := failed[0]
				w.start("ctl1")
				w.fence()
				if !leaves {
					w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Done == 2 })
					if on := w.guests(id); len(on) != 1 || on[0] == "compute-1" {
						w.Errorf("its guests are on %v", on)
					}
					return
				}
				w.awaitRecord("evacuated", func(r record.Record) bool {
					return r.Phase == record.Evacuated && r.Done == 1 && strings.Contains(r.Status.String(), "was in error when compute-1 failed")
				})
				w.bootHost()
				w.awaitRecord("naming it", func(r record.Record) bool {
					return r.Failed == 1 && strings.Contains(r.Status.String(), "openstack server reboot --hard "+id)
				})
				w.must(w.cloud.Reboot(id, "req-operator"))
				w.awaitReturn()
				if on := w.guests(id); !slices.Equal(on, []string{"compute-1"}) {
					w.Errorf("its guests are on %v", on)
				}
			})
		})
	}
}

// Somebody has sent the instance to another host while its own was off, and the request got lost there.
func TestWhatWasSentElsewhereAndNeverArrivedIsNamedWithWhatToDo(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.rules = rules.Set{LocalDisks: rules.Leave}
		left, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", FromImage: true})
		w.must(err)
		w.start("ctl1")
		w.fence()
		w.awaitRecord("evacuated", func(r record.Record) bool { return !r.HoldsGate() && r.Skipped == 1 })
		w.killController("ctl1") // it would follow that evacuation, and send the instance again
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Compute: "kill"}))
		w.must(novasim.Direct{Cloud: w.cloud}.Evacuate(w.Context(), left[0], "compute-2"))
		time.Sleep(time.Second)
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Queue: "purge"}))
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Compute: "start"}))
		w.bootHost()
		w.start("ctl2")
		says := "If no other host has a guest of it, start it: openstack server set --state active " + left[0]
		w.awaitRecord("naming it", func(r record.Record) bool { return strings.Contains(r.Status.String(), says) })
	})
}

// guests returns the hosts on which an instance has a guest.
func (w *world) guests(id string) []string {
	var on []string
	for _, h := range w.cloud.State().Hosts {
		if slices.Contains(h.Guests, id) {
			on = append(on, h.Name)
		}
	}
	return on
}

// reboots counts the reboots of an instance.
func (w *world) reboots(id string) int {
	w.Helper()
	actions, err := w.cloud.Actions(id, false)
	w.must(err)
	n := 0
	for _, a := range actions {
		if a.Name == "reboot" {
			n++
		}
	}
	return n
}

// The start of the host's nova-compute would destroy the disk of an instance that is on its way. If the destination
// then died, nobody would send the instance again.
func TestAHostIsPoweredOnWhenWhatSomebodyElseEvacuatesHasLeft(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.rules = rules.Set{LocalDisks: rules.Leave}
		left, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", FromImage: true})
		w.must(err)
		w.start("ctl1")
		w.fence()
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Skipped == 1 })
		w.must(novasim.Direct{Cloud: w.cloud}.Evacuate(w.Context(), left[0], "compute-2"))
		time.Sleep(2 * time.Second)
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		down := true
		w.must(w.cloud.SetService("compute-2", nova.ServiceChange{ForcedDown: &down}))
		for {
			if ons, _, _ := h.calls(); len(ons) > 0 {
				break
			}
			time.Sleep(time.Second)
		}
		for _, i := range w.cloud.State().Instances {
			if i.ID == left[0] && (i.Host != "compute-3" || i.Condition != "running") {
				w.Errorf("the host is on, and this is the instance: %+v", i)
			}
		}
	})
}

// The hook's clock is behind, so that the pause seems to follow the fencing.
func TestAPausedInstanceStaysNamedWhateverTheClocksShow(t *testing.T) {
	simulate(t, 0, func(w *world) {
		w.addInstance(novasim.Batch{VMState: "paused"})
		time.Sleep(time.Minute)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		behind := record.Stamp{At: time.Now().Add(-5 * time.Minute), By: "ctl2"}
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", behind)
		w.must(err)
		w.evacuateAndBoot()
		w.awaitDownInstanceText("was paused")
		time.Sleep(time.Hour)
		w.awaitDownInstanceText("was paused")
	})
}
