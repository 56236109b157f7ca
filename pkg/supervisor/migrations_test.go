package supervisor_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// Operators drain a host that is about to fail. It dies while a guest is on its way, or a moment after libvirt has
// switched over to the new guest, before Nova knows that.
func TestAnInstanceThatWasLiveMigratedWhenItsHostDiedRunsOnce(t *testing.T) {
	for name, after := range map[string]time.Duration{"before the switch-over": 3 * time.Second, "after it": 10500 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, h *fakePower) {
				w.start("ctl1")
				id := w.cloud.State().Instances[2].ID
				_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2", Count: 10}) // so compute-3 is emptier
				w.must(err)
				w.must(w.cloud.LiveMigrate(id, "compute-2", "req-operator"))
				time.Sleep(after)
				w.must(h.fenceHost("compute-1"))
				time.Sleep(10 * time.Minute)
				for _, b := range w.cloud.Report().Breaches {
					w.Errorf("%s: %s", b.Kind, b.What)
				}
				for _, i := range w.cloud.State().Instances {
					if i.ID == id && (len(i.GuestsOn) != 1 || i.GuestsOn[0] != "compute-2") {
						w.Errorf("%+v; the record: %s", i, w.record().Encode())
					}
					if i.ID == id && i.Condition != "running" && !strings.Contains(w.record().Status.String(), "on compute-2: virsh shutdown "+id) {
						w.Errorf("it runs where Nova does not have it, and the record says: %s", w.record().Status)
					}
				}
			})
		})
	}
}

// The start of nova-compute has closed the migration by then. Only the record of the migration
// still tells of the guest.
func TestAnInstanceThatAnEarlierDeathHasLeftElsewhereRunsOnce(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2", Count: 10}) // so compute-3 is emptier
		w.must(err)
		w.must(w.cloud.LiveMigrate(w.cloud.State().Instances[2].ID, "compute-2", "req-operator"))
		time.Sleep(10500 * time.Millisecond)
		w.must(h.fenceHost("compute-1"))
		h.pressButton("compute-1") // before any instance is sent
		time.Sleep(time.Minute)
		w.start("ctl1")
		go func() { _ = w.operator().Admit(w.Context(), "compute-1") }()
		w.awaitText("may be running on compute-2 without Nova's knowledge")
		time.Sleep(15 * time.Minute)
		w.must(h.fenceHost("compute-1"))
		time.Sleep(10 * time.Minute)
		for _, b := range w.cloud.Report().Breaches {
			w.Errorf("%s: %s", b.Kind, b.What)
		}
	})
}

// An instance with a local disk stays on its host. resume_guests_state_on_host_boot would start it there,
// although it runs elsewhere.
func TestAnInstanceThatStaysOnItsHostIsNotStartedThereBesideItsMovedGuest(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		resume := true
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{ResumeGuests: &resume}))
		w.rules = rules.Set{LocalDisks: rules.Leave}
		stays, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", FromImage: true})
		w.must(err)
		w.start("ctl1")
		w.must(w.cloud.LiveMigrate(stays[0], "compute-2", "req-operator"))
		time.Sleep(10500 * time.Millisecond)
		w.must(h.fenceHost("compute-1"))
		time.Sleep(10 * time.Minute)
		for _, b := range w.cloud.Report().Breaches {
			w.Errorf("%s: %s", b.Kind, b.What)
		}
		if w.cloud.State().Hosts[0].Status != "enabled" {
			w.Errorf("the host is not back, and the record says: %s", w.record().Status)
		}
	})
}

// Admit does not power a host on until an operator who was told of the message confirms that the queue is empty.
func TestAdmitSaysFirstThatAUsersMessageWaits(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		w.keepOff = true // no supervisor looks for messages before the operator does
		w.start("ctl1")
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		time.Sleep(12 * time.Second) // so that the operator is quicker than the watch, which polls every 5 seconds
		w.must(w.cloud.Stop(w.cloud.State().Instances[0].ID, "req-user"))
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		o := w.operator()
		for _, when := range []string{"before", "after"} {
			if err := o.Admit(w.Context(), "compute-1"); err == nil || !strings.Contains(err.Error(), "rabbitmqctl purge_queue compute.compute-1") {
				w.Errorf("it is admitted %s the record asks for a purge: %v", when, err)
			}
			w.requirePoweredOn(0)
		}
		o.PurgeConfirmed = map[string]bool{"compute-1": true}
		_ = o.Admit(w.Context(), "compute-1") // Nova refuses this until the host has booted
		w.requirePoweredOn(1)
	})
}

// A user's instance does not answer, because its host has just died. The user stops or reboots it. The message waits
// for the host, which stays off until an operator has emptied its queue.
func TestAHostStaysOffWhileAUsersMessageWaitsForIt(t *testing.T) {
	for name, ask := range map[string]func(c *novasim.Cloud, id string) error{
		"stop":   func(c *novasim.Cloud, id string) error { return c.Stop(id, "req-user") },
		"reboot": func(c *novasim.Cloud, id string) error { return c.Reboot(id, "req-user") },
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 3, func(w *world, h *fakePower) {
				w.start("ctl1")
				id := w.cloud.State().Instances[0].ID
				w.must(w.cloud.Stop(w.cloud.State().Instances[1].ID, "req-user")) // the host still reads this message
				time.Sleep(time.Minute)
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				time.Sleep(10 * time.Second) // Pacemaker has not noticed yet
				w.must(ask(w.cloud, id))
				time.Sleep(5 * time.Second)
				w.must(h.fenceHost("compute-1"))
				r := w.awaitReason(record.ReasonQueuedRPC)
				for _, text := range []string{"for a user's '" + name + "' of instance " + id,
					"rabbitmqctl purge_queue compute.compute-1", "nova-evac admit compute-1"} {
					if !strings.Contains(r.Status.String(), text) {
						w.Errorf("%q is not in: %s", text, r.Status)
					}
				}
				time.Sleep(time.Hour)
				w.requirePoweredOn(0)
			})
		})
	}
}

// A message does no harm while its instance stays on the host. The instance leaves later, when its user has changed a tag.
func TestAUsersMessageIsFoundAlsoIfItsInstanceLeavesAfterTheFirstLook(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		w.rules = rules.Set{Instances: rules.List{{Action: rules.Leave, What: "tag", Name: "stay"}}}
		id := w.cloud.State().Instances[0].ID
		w.must(w.cloud.SetTags(id, "stay"))
		w.start("ctl1")
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		time.Sleep(10 * time.Second)
		w.must(w.cloud.Stop(id, "req-user"))
		w.must(h.fenceHost("compute-1"))
		h.set(func() { h.switchErr = errors.New("the BMC does not answer") })
		w.awaitReason(record.ReasonPowerOn)
		w.must(w.cloud.SetTags(id))
		_, _, err := store.Modify(w.Context(), w.records, "compute-1",
			func(r record.Stored, _ bool) (record.Record, bool) { return r.Reopened(time.Now()), true })
		w.must(err)
		w.awaitReason(record.ReasonQueuedRPC)
	})
}

// Supervisors do not look at the instances of a host that has no record and is not forced down. An instance that was
// being moved when the host died may run elsewhere. The start of the host would start it a second time.
func TestAdmitRefusesAHostWithoutARecordThatDiedDuringALiveMigration(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, _ *fakePower) {
		w.must(w.cloud.LiveMigrate(w.cloud.State().Instances[0].ID, "compute-2", "req-operator"))
		time.Sleep(100 * time.Millisecond)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		time.Sleep(2 * time.Minute)
		err := w.operator().Admit(w.Context(), "compute-1")
		if err == nil || !strings.Contains(err.Error(), "nova-evac host --fence compute-1") {
			w.Errorf("it is admitted: %v", err)
		}
	})
}

// If the host's nova-compute started, it would destroy the disk of an instance that has not arrived yet.
func TestAnAdmittedHostStaysOffWhileSomebodyEvacuatesAnInstanceFromIt(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		w.must(h.fenceHost("compute-1"))
		w.must(w.cloud.SetService("compute-1", nova.Down("")))
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Hang: new(true)}))
		w.must(w.cloud.Evacuate(w.cloud.State().Instances[0].ID, "compute-2", false, "req-somebody"))
		_, _, err := store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
			r.Phase, r.Request = record.Returning, record.RequestAdmit
			return r.Record, true
		})
		w.must(err)
		w.start("ctl1")
		w.awaitText("1 of its instances are being evacuated from compute-1")
		if host := w.cloud.State().Hosts[0]; host.Power != "off" {
			w.Errorf("%+v", host)
		}
	})
}
