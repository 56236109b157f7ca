package supervisor_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// slowArrivals leaves time for a request between the end of a rebuild's task and the change of the instance's host.
func slowArrivals(c *novasim.Config) { c.SettleTime = 2 * time.Second }

// failWith adds an instance to compute-1, and fences that host an hour later. No supervisor runs yet.
func (w *world) failWith(vmState string) (id string) {
	w.Helper()
	id = w.addInstance(novasim.Batch{VMState: vmState})
	time.Sleep(time.Hour)
	w.fence()
	time.Sleep(10 * time.Second)
	w.must(w.cloud.SetService("compute-1", nova.Down("")))
	return id
}

// evacuateUnseen evacuates an instance to compute-2, as an owner would that dies a moment later.
func (w *world) evacuateUnseen(id string) {
	w.Helper()
	w.must(w.cloud.Evacuate(id, "compute-2", false, "req-owner"))
	w.awaitInstance(id, func(i novasim.InstanceState) bool { return i.Host == "compute-2" })
	time.Sleep(10 * time.Second)
}

// askOnArrival evacuates an instance, and makes a user's request while Nova still casts it to compute-1.
func (w *world) askOnArrival(id string, ask userRequest) {
	w.Helper()
	w.must(w.cloud.Evacuate(id, "compute-2", false, "req-owner"))
	w.awaitInstance(id, func(i novasim.InstanceState) bool { return i.TaskState == "" })
	w.must(ask(w.cloud, id, "req-user"))
	time.Sleep(10 * time.Second)
}

func (w *world) awaitInstance(id string, is func(novasim.InstanceState) bool) {
	w.Helper()
	w.awaitRecord("waiting for "+id, func(record.Record) bool { return is(w.instance(id)) })
}

func (w *world) purgeQueue() {
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Queue: "purge"}))
}

// requests returns the names of an instance's actions, oldest first.
func (w *world) requests(id string) string {
	w.Helper()
	actions, err := w.cloud.Actions(id, false)
	w.must(err)
	var names []string
	for _, a := range slices.Backward(actions) {
		names = append(names, a.Name)
	}
	return strings.Join(names, " ")
}

// crashStop has compute-1 boot after its fencing, so that Nova's power sync stops its instance, and fences it again.
func (w *world) crashStop() (id string) {
	w.Helper()
	id = w.failWith("active")
	w.bootHost()
	w.awaitInstance(id, func(i novasim.InstanceState) bool { return i.VMState == "stopped" })
	time.Sleep(time.Minute)
	w.fence()
	return id
}

// startUnasked evacuates a stopped instance from error, which starts it.
func (w *world) startUnasked() (id string) {
	w.Helper()
	id = w.failWith("stopped")
	w.must(w.cloud.ResetState(id, "error", ""))
	w.evacuateUnseen(id)
	return id
}

func TestSweepRepairsOnlyWhatTheFailureHasCaused(t *testing.T) {
	loseRebuild := func(vmState string) func(w *world) string {
		return func(w *world) string {
			id := w.failWith(vmState)
			w.askOnArrival(id, (*novasim.Cloud).Rebuild)
			w.purgeQueue()
			return id
		}
	}
	for _, c := range []struct {
		name string
		play func(w *world) (id string)
		// state and requests are the instance's in the end, and logged is a part of a warning about it.
		state, requests, logged string
	}{
		{"a rebuild is lost at the arrival", loseRebuild("active"), "active", "evacuate rebuild", "repeat the rebuild"},
		{"that of a stopped instance", loseRebuild("stopped"), "stopped", "stop evacuate rebuild stop", "repeat the rebuild"},
		{"that of one that its evacuation has started", func(w *world) string {
			id := w.failWith("stopped")
			w.must(w.cloud.ResetState(id, "error", ""))
			w.askOnArrival(id, (*novasim.Cloud).Rebuild)
			w.purgeQueue()
			return id
		}, "stopped", "stop evacuate rebuild stop", "repeat the rebuild"},
		{"a reboot is lost at the arrival, without broker access", func(w *world) string {
			id := w.failWith("active")
			w.askOnArrival(id, (*novasim.Cloud).Reboot)
			w.purgeQueue()
			return id
		}, "active", "evacuate reboot", "was lost"},
		{"the old host takes a request, and leaves its task", func(w *world) string {
			id := w.failWith("active")
			w.askOnArrival(id, (*novasim.Cloud).Shelve)
			return id
		}, "active", "evacuate shelve", "After a stale request"},
		{"a stale step of a cold migration leaves an error", func(w *world) string {
			id := w.addInstance(novasim.Batch{})
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
			w.must(w.cloud.Migrate(id, "compute-3", "req-user"))
			w.fence()
			w.must(w.cloud.SetService("compute-1", nova.Down("")))
			w.evacuateUnseen(id)
			return id
		}, "active", "migrate evacuate", "After a stale request"},
		{"it ran, and arrives stopped", func(w *world) string {
			id := w.crashStop()
			w.evacuateUnseen(id)
			return id
		}, "active", "stop evacuate reboot", "ran when its host failed"},
		{"it was stopped, and arrives running", (*world).startUnasked, "stopped", "stop evacuate stop", "stops it again"},
		{"and had been reset for a request that was lost", func(w *world) string {
			id := w.failWith("stopped")
			w.must(w.cloud.Shelve(id, "req-user"))
			w.must(w.cloud.ResetState(id, "error", ""))
			w.evacuateUnseen(id)
			w.purgeQueue()
			return id
		}, "stopped", "stop shelve evacuate stop", "stops it again"},

		{"it was stopped, and its user has rebooted it since", func(w *world) string {
			id := w.startUnasked()
			w.must(w.cloud.Reboot(id, "req-user"))
			return id
		}, "active", "stop evacuate reboot", ""},
		{"its user's stop was lost with the host", func(w *world) string {
			id := w.failWith("active")
			w.must(w.cloud.Stop(id, "req-user"))
			w.evacuateUnseen(id)
			w.purgeQueue()
			return id
		}, "active", "stop evacuate", ""},
		{"its user has stopped it since", func(w *world) string {
			id := w.failWith("active")
			w.evacuateUnseen(id)
			w.must(w.cloud.Stop(id, "req-user"))
			return id
		}, "stopped", "evacuate stop", ""},
		{"it has shut itself down since", func(w *world) string {
			id := w.failWith("active")
			w.evacuateUnseen(id)
			w.must(w.cloud.ShutDown(id))
			return id
		}, "stopped", "evacuate stop", ""},
		{"it is stopped, and its user has rebuilt it since", func(w *world) string {
			id := w.failWith("stopped")
			w.evacuateUnseen(id)
			w.must(w.cloud.Rebuild(id, "req-user"))
			return id
		}, "stopped", "stop evacuate rebuild", ""},
		{"a rule has left it stopped", func(w *world) string {
			w.rules = rules.Set{Instances: rules.List{{Action: rules.Stopped, What: "name", Name: "vm-*"}}}
			return w.failWith("active")
		}, "stopped", "evacuate", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 0, func(w *world) {
				id := c.play(w)
				w.evacuateAndBoot()
				w.awaitRecord("deleted", func(r record.Record) bool {
					if r.Failed > 0 && r.Status.Urgency == record.ActionRequired && !r.Status.IsZero() {
						w.Fatalf("an operator is paged: %s", r.Encode())
					}
					return r.Host == ""
				})
				if i := w.instance(id); i.VMState != c.state || i.TaskState != "" || w.requests(id) != c.requests {
					w.Errorf("after %q: %+v", w.requests(id), i)
				}
				if c.logged != "" && !slices.ContainsFunc(w.log.AllEntries(), func(e *logrus.Entry) bool {
					return e.Level == logrus.WarnLevel && e.Data["instance"] == id && strings.Contains(e.Message, c.logged)
				}) {
					w.Errorf("no warning says %q", c.logged)
				}
			}, slowArrivals)
		})
	}
}

func TestSweepNamesWhatItDoesNotRepair(t *testing.T) {
	for _, c := range []struct {
		name    string
		play    func(w *world) (id string)
		says    string
		urgency record.Urgency
	}{
		{"an error without a known cause", func(w *world) string {
			id := w.failWith("active")
			w.evacuateUnseen(id)
			w.must(w.cloud.ResetState(id, "error", "req-operator"))
			return id
		}, "is in error on compute-2", record.ActionRequired},
		{"a reboot is lost after a failed evacuation from its new host", func(w *world) string {
			id := w.addInstance(novasim.Batch{FromImage: true})
			w.failWith("active")
			w.evacuateUnseen(id)
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
			w.must(w.cloud.SetService("compute-2", nova.Down("")))
			w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Fail: new("Image could not be found.")}))
			w.must(w.cloud.Evacuate(id, "compute-3", false, "req-other"))
			time.Sleep(time.Minute)
			w.must(w.cloud.Reboot(id, "req-user"))
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Queue: "purge"}))
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "on"}))
			time.Sleep(5 * time.Minute)
			w.must(w.cloud.SetService("compute-2", nova.ServiceChange{ForcedDown: new(false)}))
			return id
		}, "openstack port set", record.ActionRequired},
		{"a reboot is lost after a live migration from its new host", func(w *world) string {
			id := w.failWith("active")
			w.evacuateUnseen(id)
			w.must(w.cloud.LiveMigrateAndLose(id, "compute-3", "req-operator", nova.StatusError))
			time.Sleep(time.Minute)
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Compute: "stop"}))
			w.must(w.cloud.Reboot(id, "req-user"))
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Queue: "purge"}))
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Compute: "start"}))
			time.Sleep(5 * time.Minute)
			return id
		}, "On compute-3: virsh domstate", record.ActionRequired},
		{"a stopped instance is in error after its user's rebuild", func(w *world) string {
			id := w.failWith("stopped")
			w.evacuateUnseen(id)
			w.must(w.cloud.Rebuild(id, "req-user"))
			time.Sleep(time.Minute)
			w.must(w.cloud.ResetState(id, "error", ""))
			return id
		}, "openstack server stop", record.ActionRequired},
		{"another client has evacuated it stopped", func(w *world) string {
			id := w.failWith("active")
			w.must(w.cloud.EvacuateStopped(id, "compute-2", "req-operator"))
			time.Sleep(time.Minute)
			return id
		}, "ran when its host failed, and is stopped on compute-2", record.ActionRequired},
		{"it has been running unasked for hours", func(w *world) string {
			id := w.startUnasked()
			time.Sleep(2 * time.Hour)
			return id
		}, "although its user had stopped it", record.Deferred},
		{"a rebuild is lost long after the arrival", func(w *world) string {
			id := w.failWith("active")
			w.evacuateUnseen(id)
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Compute: "stop"}))
			w.must(w.cloud.ResetState(id, "error", ""))
			w.must(w.cloud.Rebuild(id, "req-user"))
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Queue: "purge"}))
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Compute: "start"}))
			time.Sleep(5 * time.Minute)
			return id
		}, "Its user can then repeat the rebuild", record.ActionRequired},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 0, func(w *world) {
				id := c.play(w)
				w.evacuateAndBoot()
				w.awaitDownInstanceText(c.says)
				before := w.instance(id)
				time.Sleep(time.Hour)
				if r := w.awaitDownInstanceText(id); r.Status.Urgency != c.urgency || !w.service().Enabled {
					w.Errorf("%s", r.Encode())
				}
				w.must(w.operator().Forget(w.Context(), "compute-1"))
				w.awaitReturn()
				if i := w.instance(id); i.VMState != before.VMState || i.TaskState != before.TaskState || !w.service().Enabled {
					w.Errorf("it was %+v, and is %+v", before, i)
				}
			})
		})
	}
}

// The advice for an error ends with a reboot, which must not start a guest beside the other one.
func TestSweepNamesTheSecondGuestOfAnInstanceInError(t *testing.T) {
	simulate(t, 0, func(w *world) {
		id := w.failWith("active")
		w.must(w.cloud.Evacuate(id, "compute-2", false, "req-owner"))
		w.awaitInstance(id, func(i novasim.InstanceState) bool { return i.TaskState == "rebuild_spawning" })
		w.must(w.cloud.ResetState(id, "error", ""))
		w.must(w.cloud.Evacuate(id, "compute-3", false, "req-masakari"))
		time.Sleep(time.Minute)
		w.must(w.cloud.ResetState(id, "error", ""))
		w.evacuateAndBoot()
		other := map[string]string{"compute-2": "compute-3", "compute-3": "compute-2"}[w.instance(id).Host]
		w.awaitDownInstanceText("On " + other + ": virsh destroy " + id)
	})
}

// The host resumes the guest, and no nova-compute ends the task. Only a proven time of the fencing shows that the step
// has not begun after the boot.
func TestSweepEndsAResizeThatTheOutageHasCutOff(t *testing.T) {
	for name, stampedBy := range map[string]string{"proven": "ctl1", "unproven": ""} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 0, func(w *world) {
				w.rules = rules.Set{LocalDisks: rules.Leave}
				ids, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2", FromImage: true})
				w.must(err)
				id := ids[0]
				w.options = func(o *fakes) { o.Machine = o.Owner }
				w.start("ctl1")
				w.must(w.cloud.Migrate(id, "compute-1", "req-user"))
				w.awaitInstance(id, func(i novasim.InstanceState) bool { return i.TaskState == "resize_finish" })
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				_, _, err = store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now(), By: stampedBy})
				w.must(err)
				w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
				w.bootHost()
				if stampedBy == "" {
					time.Sleep(time.Hour)
					w.awaitDownInstanceText("If that is dead: openstack server set --state active " + id)
					w.must(w.cloud.ResetState(id, "active", ""))
				}
				w.awaitReturn()
				if i := w.instance(id); i.TaskState != "" || i.Condition != "running" || w.requests(id) != "migrate" {
					w.Errorf("after %q: %+v", w.requests(id), i)
				}
			}, func(c *novasim.Config) { c.ResumeGuests = true })
		})
	}
}

func TestSweepLeavesASlowOperationAlone(t *testing.T) {
	simulate(t, 0, func(w *world) {
		id := w.failWith("active")
		w.evacuateUnseen(id)
		w.must(w.cloud.Migrate(id, "compute-3", "req-user"))
		time.Sleep(10 * time.Minute)
		returnToService(w)
		if i := w.instance(id); i.TaskState != "resize_migrating" {
			w.Errorf("%+v", i)
		}
	}, func(c *novasim.Config) { c.MoveTime = time.Hour })
}

// watchedNova counts the queries about single instances, and calls onServer before it shows one.
type watchedNova struct {
	supervisor.Nova
	queries  *atomic.Int64
	onServer func() error
}

func (n watchedNova) Server(ctx context.Context, id string) (nova.Server, error) {
	if n.queries.Add(1); n.onServer != nil {
		if err := n.onServer(); err != nil {
			return nova.Server{}, err
		}
	}
	return n.Nova.Server(ctx, id)
}

func (n watchedNova) Actions(ctx context.Context, id string) ([]nova.Action, error) {
	n.queries.Add(1)
	return n.Nova.Actions(ctx, id)
}

func (w *world) watchNova(onServer func() error) (queries *atomic.Int64) {
	queries = new(atomic.Int64)
	w.options = func(o *fakes) { o.Nova = watchedNova{o.Nova, queries, onServer} }
	return queries
}

func TestSweepIsNotRepeatedWhileARecordIsKept(t *testing.T) {
	const evacuated = 20
	simulate(t, evacuated, func(w *world) {
		queries := w.watchNova(nil)
		w.addInstance(novasim.Batch{VMState: "paused"})
		w.start("ctl1")
		w.fence()
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		queries.Store(0)
		w.bootHost()
		w.awaitDownInstanceText("was paused")
		time.Sleep(5 * time.Minute)
		// The return to service sweeps, and then the watch does. The paused instance takes one query a minute.
		if n := queries.Swap(0); n > 2*2*evacuated+10 {
			w.Errorf("the return has taken %d queries", n)
		}
		time.Sleep(time.Hour)
		if n := queries.Load(); n > 2*60 {
			w.Errorf("an hour has taken %d queries", n)
		}
	})
}

func TestSweepKeepsTheRecordWhileNovaDoesNotShowAnInstance(t *testing.T) {
	simulate(t, 1, func(w *world) {
		var fails atomic.Bool
		w.watchNova(func() error {
			if fails.Load() {
				return errors.New("HTTP 500")
			}
			return nil
		})
		w.fence()
		w.evacuateAndBoot()
		fails.Store(true)
		if r := w.awaitDownInstanceText("cannot check"); r.Status.Urgency != record.NoAction || !w.service().Enabled {
			w.Errorf("%s", r.Encode())
		}
		fails.Store(false)
		w.awaitReturn()
	})
}

// The user acts just before each of the sweep's reads of the instance, the last of which precedes the repair.
func TestSweepDoesNotOvertakeAUser(t *testing.T) {
	for read := range int64(3) {
		simulate(t, 0, func(w *world) {
			id := w.startUnasked()
			var reads atomic.Int64
			w.watchNova(func() error {
				if !w.service().ForcedDown && reads.Add(1) == read+1 {
					return w.cloud.Reboot(id, "req-user")
				}
				return nil
			})
			returnToService(w)
			if got := w.requests(id); got != "stop evacuate reboot" {
				w.Errorf("before read %d: %s", read, got)
			}
		})
	}
}
