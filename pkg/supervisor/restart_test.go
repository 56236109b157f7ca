package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// addInstance makes one instance on compute-1, and returns its id.
func (w *world) addInstance(batch novasim.Batch) string {
	w.Helper()
	batch.Host = "compute-1"
	ids, err := w.cloud.AddInstances(batch)
	w.must(err)
	return ids[0]
}

func (w *world) instance(id string) novasim.InstanceState {
	w.Helper()
	for _, i := range w.cloud.State().Instances {
		if i.ID == id {
			return i
		}
	}
	w.Fatalf("there is no instance %s", id)
	return novasim.InstanceState{}
}

// requireRunningOnSource fails the test unless an instance runs on compute-1, with its network and its data.
func (w *world) requireRunningOnSource(id string) {
	w.Helper()
	if i := w.instance(id); i.Condition != "running" || i.VMState != "active" || i.Host != "compute-1" || i.Unplugged || i.Blank {
		w.Errorf("%+v; the record: %s", i, w.record().Encode())
	}
}

// awaitDownInstanceText waits until the record of a host in service has a text.
func (w *world) awaitDownInstanceText(text string) record.Record {
	w.Helper()
	return w.awaitRecord("saying "+text, func(r record.Record) bool {
		return r.Phase == record.Returning && r.Failed > 0 && strings.Contains(r.Status.String(), text)
	})
}

// Nova stops the guests after a boot, and the host fails before any supervisor has recorded that boot.
func TestHostThatFailsRightAfterABootLeavesNoGuestOff(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, _ *fakePower) {
		w.rules = rules.Set{LocalDisks: rules.Leave}
		moves, stays := w.addInstance(novasim.Batch{}), w.addInstance(novasim.Batch{FromImage: true})
		halted, stopped := w.addInstance(novasim.Batch{}), w.addInstance(novasim.Batch{})
		w.must(w.cloud.ShutDown(halted))
		time.Sleep(5 * time.Minute)
		w.must(w.cloud.Stop(stopped, "req-user"))
		time.Sleep(time.Second)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "on", SyncDelay: "1s"}))
		time.Sleep(3 * time.Minute)
		if i := w.instance(moves); i.VMState != "stopped" {
			w.Fatalf("Nova has not stopped the guest: %+v", i)
		}
		w.start("ctl1")
		time.Sleep(time.Second)
		// A record with its controller's name dates the fencing exactly.
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now(), By: "ctl1"})
		w.must(err)
		w.awaitReturn()
		w.requireRunningOnSource(stays)
		if i := w.instance(moves); i.Condition != "running" || i.Host == "compute-1" {
			w.Errorf("it was to run on another host: %+v", i)
		}
		for _, id := range []string{halted, stopped} {
			if i := w.instance(id); i.VMState != "stopped" {
				w.Errorf("it was to stay stopped: %+v", i)
			}
		}
	})
}

func TestRestartWheneverThePowerSyncComes(t *testing.T) {
	for _, delay := range []string{"1ms", "6s", "25s", "59s"} {
		for _, healthy := range []time.Duration{0, 5 * time.Minute} {
			t.Run(delay+"/"+healthy.String(), func(t *testing.T) {
				simulateWithPower(t, 0, func(w *world, h *fakePower) {
					w.rules, w.healthyDelay = rules.Set{LocalDisks: rules.Leave}, healthy
					w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{SyncDelay: delay}))
					local := novasim.Batch{FromImage: true}
					ran, stoppedBefore, shutDown, stoppedSince := w.addInstance(local), w.addInstance(local), w.addInstance(local), w.addInstance(local)
					w.must(w.cloud.Stop(stoppedBefore, "req-user"))
					w.must(w.cloud.ShutDown(shutDown))
					time.Sleep(time.Hour)
					w.start("ctl1")
					w.must(h.fenceHost("compute-1"))
					w.must(w.cloud.Stop(stoppedSince, "req-user"))
					w.awaitReturn()
					time.Sleep(time.Hour)
					w.requireRunningOnSource(ran)
					for _, id := range []string{stoppedBefore, shutDown, stoppedSince} {
						if i := w.instance(id); i.VMState != "stopped" || w.reboots(id) > 0 {
							w.Errorf("it was to stay stopped: %+v", i)
						}
					}
				})
			})
		}
	}
}

// The host boots, the power sync stops its instances, and it dies again before it is back in service.
func TestRestartElsewhereAfterASecondDeath(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		w.rules, w.manualReturn = rules.Set{Instances: rules.List{{Action: rules.Leave, What: "tag", Name: "stay"}}}, true
		id := w.addInstance(novasim.Batch{Tags: []string{"stay"}})
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(3 * time.Hour)
		if i := w.instance(id); !i.CrashStopped {
			w.Fatalf("%+v", i)
		}
		w.must(w.cloud.SetTags(id))
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Gen == 2 && r.Done == 1 && !r.Unfinished() })
		if i := w.instance(id); i.VMState != "active" || i.Host == "compute-1" {
			w.Errorf("%+v", i)
		}
	})
}

func TestRestartThatFailsIsNamedAndNotRepeated(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		w.rules = rules.Set{LocalDisks: rules.Leave}
		vtpm, other := w.addInstance(novasim.Batch{FromImage: true, RebootFault: "Key manager error: Forbidden"}), w.addInstance(novasim.Batch{FromImage: true})
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitDownInstanceText("is in error (Key manager error: Forbidden)")
		w.requireRunningOnSource(other)
		// Its user shuts the other guest down while the record is still there.
		w.must(w.cloud.ShutDown(other))
		time.Sleep(time.Hour)
		if r := w.awaitDownInstanceText("openstack server reboot --hard " + vtpm); r.Failed != 1 || r.Status.Urgency != record.ActionRequired || w.reboots(vtpm)+w.reboots(other) != 2 ||
			!strings.Contains(r.Status.String(), "Key manager error") {
			w.Errorf("%d and %d reboots: %s", w.reboots(vtpm), w.reboots(other), r.Encode())
		}
		w.must(w.cloud.MendInstance(vtpm))
		w.must(w.cloud.Reboot(vtpm, "req-operator"))
		w.awaitReturn()
	})
}

func TestRestartNamesWhatOnlyItsUserCanContinue(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		commands := map[string]string{"paused": "reboot --hard", "rescued": "unrescue", "resized": "resize confirm"}
		states := map[string]string{}
		for state := range commands {
			states[w.addInstance(novasim.Batch{VMState: state})] = state
		}
		p := w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitDownInstanceText("nova-evac status compute-1 --instances")
		time.Sleep(time.Hour) // the power sync stops the paused one
		host := p.Handle(w.Context(), control.Request{Op: control.OpStatus, Instances: true}).Hosts[0]
		if len(host.Instances) != 3 || host.Failed != 3 || !host.NeedsOperator(time.Now()) {
			w.Fatalf("%+v", host)
		}
		for _, i := range host.Instances {
			state := states[i.ID]
			if !strings.Contains(i.Why, state) || !strings.Contains(i.Why, "openstack server "+commands[state]+" "+i.ID) || w.reboots(i.ID) > 0 {
				w.Errorf("%s: %s", state, i.Why)
			}
		}
	})
}

// Neutron fails the binding before Cinder moves the attachment, so only the port has to be bound again.
func TestKeepsFailingAndStartsAtHomeOnceItsPortIsBack(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		w.rules = rules.Set{LocalDisks: rules.Leave}
		db, waiting := w.addInstance(novasim.Batch{}), w.addInstance(novasim.Batch{FromImage: true})
		w.cloud.SetOutage(novasim.Outage{Binding: true})
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(10 * time.Minute)
		w.awaitDownInstanceText("openstack port set --host compute-1 port-" + db)
		w.requireRunningOnSource(waiting)
		time.Sleep(time.Hour)
		if n := w.reboots(db); n > 0 {
			w.Errorf("it was rebooted %d times without its port", n)
		}
		w.must(w.cloud.BindPort("port-"+db, "compute-1"))
		w.awaitReturn()
		w.requireRunningOnSource(db)
	})
}

// The operator has to stop the instance to refresh its volume. That stop does not end the record.
func TestFailsEverywhereAndIsNamedUntilItsVolumeIsBack(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		id := w.addInstance(novasim.Batch{RebuildFault: "Image 6f0c could not be found."})
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitDownInstanceText("Run: openstack server stop " + id)
		w.must(w.cloud.BindPort("port-"+id, "compute-1"))
		w.must(w.cloud.Stop(id, "req-operator"))
		time.Sleep(time.Hour)
		w.awaitDownInstanceText("nova-manage volume_attachment refresh " + id + " root-" + id)
		w.must(w.cloud.RefreshVolumes(id))
		w.must(w.cloud.Reboot(id, "req-operator"))
		w.awaitReturn()
		w.requireRunningOnSource(id)
	})
}

// On its own host, each of these instances would need an operator for its port.
func TestFailsEverywhereIsNotConcludedFromAnOutage(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Cinder: "freeze"}))
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(time.Hour)
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Cinder: "thaw"}))
		w.awaitRecord("evacuated", func(r record.Record) bool { return !r.Unfinished() && r.Done == 3 })
	})
}

func TestSharedDiskWithoutAPeerStartsAtHome(t *testing.T) {
	full := 1
	for name, change := range map[string]novasim.HostChange{"the peer is full": {Capacity: &full}, "the peer is dead": {Power: "off"}} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 0, func(w *world, h *fakePower) {
				w.shareDisks("compute-1", "compute-2")
				_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2"})
				w.must(err)
				w.must(w.cloud.ChangeHost("compute-2", change))
				w.guard.Share = 100
				time.Sleep(5 * time.Minute)
				id := w.addInstance(novasim.Batch{FromImage: true})
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitRecord("saying why", func(r record.Record) bool {
					return r.Skipped == 1 && r.Status.Reason == record.ReasonInstancesSkipped
				})
				w.awaitReturn()
				w.requireRunningOnSource(id)
			})
		})
	}
}

// shareDisks has hosts share their disks, and an aggregate say so.
func (w *world) shareDisks(hosts ...string) {
	for _, host := range hosts {
		w.must(w.cloud.ChangeHost(host, novasim.HostChange{Storage: "nfs"}))
	}
	w.cloud.SetAggregate(nova.Aggregate{Name: "nfs", Hosts: hosts, Metadata: map[string]string{rules.SharedDisks: "true"}})
}

// A user starts a stopped instance on the dead host. Carried out after the evacuation, that runs it twice.
func TestQueueCountsAsPurgedOnlyIfTheCommandSaysSo(t *testing.T) {
	for prints, poweredOn := range map[string]bool{"locks ended": false, supervisor.QueuePurged: true} {
		t.Run(prints, func(t *testing.T) {
			simulateWithPower(t, 0, func(w *world, h *fakePower) {
				id := w.addInstance(novasim.Batch{VMState: "stopped"})
				commands := withCommands(w)
				commands.outputs = []string{"Purging…", prints, "done"}
				commands.do = func() error {
					if !poweredOn {
						return nil
					}
					return w.cloud.ChangeHost("compute-1", novasim.HostChange{Queue: "purge"})
				}
				w.must(h.fenceHost("compute-1"))
				w.must(w.cloud.Start(id, "req-user"))
				w.start("ctl1")
				time.Sleep(time.Hour)
				asks := strings.Contains(w.record().Status.String(), "rabbitmqctl purge_queue compute.compute-1")
				if w.cloud.Powered("compute-1") != poweredOn || asks == poweredOn || len(w.cloud.Report().Breaches) > 0 {
					w.Errorf("%s; %+v", w.record().Encode(), w.cloud.Report())
				}
			})
		})
	}
}
