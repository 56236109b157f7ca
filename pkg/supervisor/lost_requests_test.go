package supervisor_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// userRequest is a method of novasim.Cloud, such as Stop.
type userRequest func(c *novasim.Cloud, id, request string) error

// loseRequest has compute-1 fail, loses a user's request to it, and powers it on. Local disks remain on the host.
func (w *world) loseRequest(id string, ask userRequest) {
	w.Helper()
	w.rules = rules.Set{LocalDisks: rules.Leave}
	w.start("ctl1")
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	w.must(ask(w.cloud, id, "req-user"))
	time.Sleep(30 * time.Second)
	w.fence()
	w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Queue: "purge"}))
	w.bootHost()
}

func TestLostRequestIsRepaired(t *testing.T) {
	for _, c := range []struct {
		name, before string
		ask          userRequest
		after        string
	}{
		{"reboot", "active", (*novasim.Cloud).Reboot, "active"},
		{"reboot", "stopped", (*novasim.Cloud).Reboot, "active"},
		{"reboot", "error", (*novasim.Cloud).Reboot, "active"},
		{"stop", "error", (*novasim.Cloud).Stop, "stopped"},
		{"pause", "active", (*novasim.Cloud).Pause, "active"},
		{"suspend", "active", (*novasim.Cloud).Suspend, "active"},
		{"rescue", "active", (*novasim.Cloud).Rescue, "active"},
		{"shelve", "active", (*novasim.Cloud).Shelve, "active"},
		{"shelve", "stopped", (*novasim.Cloud).Shelve, "stopped"},
	} {
		for _, resumes := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/%s/resume_guests=%t", c.name, c.before, resumes), func(t *testing.T) {
				simulate(t, 0, func(w *world) {
					id := w.addInstance(novasim.Batch{FromImage: true, VMState: c.before})
					w.loseRequest(id, c.ask)
					w.awaitRecord("deleted", func(r record.Record) bool {
						if r.Failed > 0 && !r.Status.IsZero() && r.Status.Urgency == record.ActionRequired {
							w.Fatalf("an operator is paged: %s", r.Encode())
						}
						return r.Host == ""
					})
					if i := w.instance(id); i.VMState != c.after || i.TaskState != "" {
						w.Errorf("%+v", i)
					}
					if c.after == "active" {
						w.requireRunningOnSource(id)
					}
					if ran := resumes && c.before == "active"; ran && w.reboots(id) > strings.Count(c.name, "reboot") {
						w.Error("a running guest was rebooted")
					}
				}, func(c *novasim.Config) { c.ResumeGuests = resumes })
			})
		}
	}
}

func TestLostRequestIsNamed(t *testing.T) {
	for _, c := range []struct {
		name, before string
		ask          userRequest
	}{
		{"resume", "suspended", (*novasim.Cloud).Resume},
		{"unrescue", "rescued", (*novasim.Cloud).Unrescue},
		{"shelve", "paused", (*novasim.Cloud).Shelve},
		{"rebuild", "error", (*novasim.Cloud).Rebuild},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 0, func(w *world) {
				id := w.addInstance(novasim.Batch{FromImage: true, VMState: c.before})
				w.loseRequest(id, c.ask)
				r := w.awaitDownInstanceText(fmt.Sprintf("openstack server set --state active %s; openstack server reboot --hard %[1]s", id))
				if i := w.instance(id); i.VMState != c.before || r.Status.Urgency != record.ActionRequired {
					w.Errorf("%+v; the record: %s", i, r.Encode())
				}
				w.must(w.cloud.ResetState(id, "active", ""))
				w.must(w.cloud.Reboot(id, "req-operator"))
				w.awaitReturn()
			})
		})
	}
}

func TestLostRebuildDoesNotBootAStoppedInstance(t *testing.T) {
	simulate(t, 0, func(w *world) {
		id := w.addInstance(novasim.Batch{FromImage: true, VMState: "stopped"})
		w.must(w.cloud.ResetState(id, "error", "")) // as after an evacuation that has found no host
		w.loseRequest(id, (*novasim.Cloud).Rebuild)
		w.awaitDownInstanceText("openstack server stop " + id)
	})
}

func TestLostRebootIsNotRepeatedWithoutThePort(t *testing.T) {
	simulate(t, 0, func(w *world) {
		id := w.addInstance(novasim.Batch{FromImage: true, RebuildFault: "Image could not be found."})
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.SetService("compute-1", nova.Down("")))
		w.must(w.cloud.Evacuate(id, "compute-2", false, "req-earlier"))
		time.Sleep(time.Hour) // so it precedes the record
		w.loseRequest(id, (*novasim.Cloud).Reboot)
		w.awaitDownInstanceText("openstack port set")
	})
}

// The host's old connection may hold the message for three minutes.
func TestLostRequestIsNotAssumedWhileInTransit(t *testing.T) {
	simulate(t, 0, func(w *world) {
		id, sent := w.addInstance(novasim.Batch{FromImage: true}), time.Now()
		w.loseRequest(id, (*novasim.Cloud).Shelve)
		time.Sleep(time.Until(sent.Add(200 * time.Second)))
		if i := w.instance(id); i.TaskState != "shelving" || !w.service().Enabled {
			w.Errorf("%+v; the record: %s", i, w.record().Encode())
		}
	})
}

func TestLostRequestIsNotAssumedOfASlowTask(t *testing.T) {
	simulate(t, 0, func(w *world) {
		w.rules = rules.Set{LocalDisks: rules.Leave}
		id := w.addInstance(novasim.Batch{FromImage: true})
		w.start("ctl1")
		w.fence()
		w.must(w.cloud.Reboot(id, "req-user"))
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		w.bootHost()
		time.Sleep(25 * time.Minute)
		w.awaitReturn()
		if w.requireRunningOnSource(id); w.reboots(id) != 1 {
			w.Errorf("%d reboots", w.reboots(id))
		}
	}, func(c *novasim.Config) { c.RebootTime = 20 * time.Minute })
}

func TestLostDecisionOnAResizeIsNamed(t *testing.T) {
	revert, confirm := (*novasim.Cloud).RevertResize, (*novasim.Cloud).ConfirmResize
	for _, c := range []struct {
		name, from, to  string
		ask             userRequest
		command, endsOn string
		urgency         record.Urgency
	}{
		{"revert at the destination", "compute-2", "compute-1", revert, "revert", "compute-2", record.ActionRequired},
		{"revert at the source", "compute-1", "compute-2", revert, "revert", "compute-1", record.ActionRequired},
		{"confirm", "compute-1", "compute-2", confirm, "confirm", "compute-2", record.Deferred},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 0, func(w *world) {
				ids, err := w.cloud.AddInstances(novasim.Batch{Host: c.from})
				w.must(err)
				id := ids[0]
				w.must(w.cloud.Resize(id, c.to, "req-resize"))
				time.Sleep(48 * time.Hour)
				w.loseRequest(id, c.ask)
				r := w.awaitDownInstanceText("openstack server resize " + c.command + " " + id)
				if r.Status.Urgency != c.urgency || !strings.Contains(r.Status.String(), "status='finished' WHERE id=1;") {
					w.Errorf("%s", r.Encode())
				}
				w.must(w.cloud.ReopenResize(id))
				w.must(c.ask(w.cloud, id, "req-operator"))
				w.awaitReturn()
				if i := w.instance(id); i.VMState != "active" || i.Condition != "running" || i.Host != c.endsOn {
					w.Errorf("%+v", i)
				}
			})
		})
	}
}

// The destination has deleted its disk, and the source has yet to take the instance back.
func TestNoResetIsAdvisedDuringARevert(t *testing.T) {
	simulate(t, 0, func(w *world) {
		ids, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2"})
		w.must(err)
		id := ids[0]
		w.must(w.cloud.Resize(id, "compute-1", "req-resize"))
		w.awaitRecord("resized", func(record.Record) bool { return w.instance(id).VMState == "resized" })
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.RevertResize(id, "req-revert"))
		w.loseRequest(id, func(*novasim.Cloud, string, string) error { return nil })
		if r := w.awaitDownInstanceText(id); strings.Contains(r.Status.String(), "--state active") {
			w.Errorf("%s", r.Encode())
		}
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "on"}))
		w.awaitReturn()
		if i := w.instance(id); i.Condition != "running" || i.Host != "compute-2" {
			w.Errorf("%+v", i)
		}
	})
}

// Nova starts the guest on the source at its boot, or the instance's user does so later.
func TestInterruptedLiveMigrationIsReportedUntilForgotten(t *testing.T) {
	for name, resumes := range map[string]bool{"started by Nova": true, "started by its user": false} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 1, func(w *world, h *fakePower) {
				id := w.cloud.State().Instances[0].ID
				w.must(w.cloud.LiveMigrate(id, "compute-2", "req-operator"))
				time.Sleep(10500 * time.Millisecond)
				w.must(h.fenceHost("compute-1"))
				h.pressButton("compute-1")
				time.Sleep(time.Minute)
				w.start("ctl1")
				w.must(w.operator().Admit(w.Context(), "compute-1"))
				if !resumes {
					w.must(w.cloud.Reboot(id, "req-user"))
				}
				time.Sleep(time.Hour)
				if on := w.guests(id); len(on) != 2 {
					w.Fatalf("its guests are on %v", on)
				}
				if r := w.awaitDownInstanceText("On compute-2: virsh domstate " + id); r.Status.Urgency != record.ActionRequired {
					w.Errorf("%s", r.Encode())
				}
				w.must(w.operator().Forget(w.Context(), "compute-1"))
				w.awaitRecord("deleted", func(r record.Record) bool { return r.Host == "" })
			}, func(c *novasim.Config) { c.ResumeGuests = resumes })
		})
	}
}

// The returned host would put the evacuated instance in error.
func TestQueuedColdMigrationKeepsTheHostOff(t *testing.T) {
	for name, queued := range map[string]bool{"queued": true, "finished before the failure": false} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 1, func(w *world, h *fakePower) {
				id := w.cloud.State().Instances[0].ID
				w.start("ctl1")
				w.must(w.cloud.Migrate(id, "compute-2", "req-first"))
				time.Sleep(time.Minute)
				w.must(w.cloud.RevertResize(id, "req-revert"))
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				if queued {
					w.must(w.cloud.Migrate(id, "compute-2", "req-user"))
				}
				time.Sleep(15 * time.Second)
				w.must(h.fenceHost("compute-1"))
				time.Sleep(time.Hour)
				r := w.record()
				if strings.Contains(r.Status.String(), "purge_queue compute-alt.compute-1") != queued {
					w.Errorf("%s", r.Encode())
				}
				if (r.Status.Reason == record.ReasonQueuedRPC) != queued || w.cloud.Powered("compute-1") == queued {
					w.Errorf("%s", r.Encode())
				}
			})
		})
	}
}

// The CIB loses the record just as its owner returns the host to service, and the owner writes it again.
func TestRecordOfDownInstancesIsKeptWhenItReappears(t *testing.T) {
	simulate(t, 0, func(w *world) {
		id := w.addInstance(novasim.Batch{FromImage: true, VMState: "suspended"})
		w.loseRequest(id, (*novasim.Cloud).Resume)
		w.awaitRecord("kept", func(r record.Record) bool { return r.Failed > 0 && r.Owner == "" })
		kept := w.records.Copy()
		w.records.Restore(nil)
		time.Sleep(time.Minute)
		w.records.Restore(kept)
		time.Sleep(10 * time.Minute)
		if r := w.record(); r.Failed != 1 {
			w.Errorf("the record is %q", r.Encode())
		}
	})
}
