package supervisor_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/rules"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// loggingBroker is the simulated broker, with a log of the confirmed deletions.
type loggingBroker struct {
	w *world

	mu      sync.Mutex
	deleted []deletion
}

// deletion is a deletion of a host's queues. accepted is how many evacuations Nova had accepted by then.
type deletion struct {
	host     string
	accepted int
}

func (b *loggingBroker) DeleteQueues(ctx context.Context, host, known string) (string, error) {
	broker, err := b.w.cloud.DeleteQueues(ctx, host, known)
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.deleted = append(b.deleted, deletion{host, b.w.accepted()})
	}
	return broker, err
}

func (b *loggingBroker) deletions() []deletion {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.deleted)
}

// withBroker gives the supervisors access to the broker.
func (w *world) withBroker() *loggingBroker {
	b := &loggingBroker{w: w}
	w.options = func(o *supervisor.Options) { o.Broker = b }
	return b
}

// dieWithQueuedRequests cuts the power of compute-1. Before it is fenced, users start one of its instances and stop
// another.
func (w *world) dieWithQueuedRequests() {
	instances := w.cloud.State().Instances
	w.must(w.cloud.Stop(instances[0].ID, "req-earlier"))
	time.Sleep(10 * time.Second)
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	w.must(w.cloud.Start(instances[0].ID, "req-start"))
	w.must(w.cloud.Stop(instances[1].ID, "req-stop"))
	w.must(w.fakePower.fenceHost("compute-1"))
}

// bootBehindGate powers a host on manually. Its gate starts nova-compute once the host's record allows that.
func (w *world) bootBehindGate(host string) {
	w.must(w.cloud.ChangeHost(host, novasim.HostChange{Power: "on", Compute: "held"}))
	w.fakePower.set(func() { w.fakePower.gate = cluster.GateHolds })
	var poll func()
	poll = func() {
		all, _ := w.records.Query(context.Background())
		if slices.ContainsFunc(all, func(r cib.Stored) bool { return r.NodeName() == host && r.HoldsGate() }) {
			if w.Context().Err() == nil {
				time.AfterFunc(2*time.Second, poll)
			}
			return
		}
		w.fakePower.set(func() { w.fakePower.gate = cluster.NoGate })
		w.must(w.cloud.ChangeHost(host, novasim.HostChange{Compute: "start"}))
	}
	poll()
}

func (w *world) requireNoViolations() {
	w.Helper()
	for _, b := range w.cloud.Report().Breaches {
		w.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
	}
}

func deadConnection(c *novasim.Config) { c.DeadConnectionTime = 3 * time.Minute }

func isFinished(r record.Record) bool { return r.Host != "" && !r.Unfinished() }

// However the host returns, it executes none of its users' requests, and needs no operator.
func TestQueueIsDeleted(t *testing.T) {
	for name, returns := range map[string]func(w *world){
		"nova-evac powers the host on": func(w *world) {
			w.start("ctl1")
			w.dieWithQueuedRequests()
		},
		"a manual power-on, without a gate": func(w *world) {
			w.keepOff = true
			w.start("ctl1")
			w.dieWithQueuedRequests()
			w.awaitRecord("evacuated", isFinished)
			w.fakePower.pressButton("compute-1")
		},
		"an early boot behind the gate": func(w *world) {
			w.refence, w.keepOff = false, true
			w.start("ctl1")
			w.dieWithQueuedRequests()
			w.bootBehindGate("compute-1")
		},
		"admit, once the instances with requests have moved": func(w *world) {
			w.refence, w.keepOff = false, true
			w.start("ctl1")
			w.dieWithQueuedRequests()
			w.bootBehindGate("compute-1")
			w.awaitRecord("some done", func(r record.Record) bool { return r.Done > 0 })
			w.must(w.operator().Admit(w.Context(), "compute-1"))
		},
		"a failover": func(w *world) {
			w.start("ctl1")
			w.dieWithQueuedRequests()
			w.awaitOwner()
			w.killController("ctl1")
			w.start("ctl2")
		},
		"a broker that returns after the evacuation": func(w *world) {
			w.cloud.SetBrokerAccess(novasim.BrokerUnreachable)
			w.start("ctl1")
			w.dieWithQueuedRequests()
			w.awaitRecord("waiting for a purge", func(r record.Record) bool { return r.Status.Reason == record.ReasonQueuedRPC })
			w.cloud.SetBrokerAccess(novasim.BrokerReachable)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 12, func(w *world, _ *fakePower) {
				w.withBroker()
				returns(w)
				w.awaitReturn()
				time.Sleep(15 * time.Minute) // Nova's power sync ends a guest that a stale request has marked as stopped
				w.requireNoViolations()
				if running := w.cloud.Report().Running; running != 12 {
					w.Errorf("%d of 12 instances run", running)
				}
			}, deadConnection)
		})
	}
}

func TestQueueIsDeletedBeforeTheFirstRequestAndAtTheRelease(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		broker := w.withBroker()
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitReturn()
		if got, want := broker.deletions(), []deletion{{"compute-1", 0}, {"compute-1", 3}}; !slices.Equal(got, want) {
			w.Errorf("deletions: %v, want %v", got, want)
		}
	})
}

func TestQueueIsKept(t *testing.T) {
	t.Run("no instance leaves", func(t *testing.T) {
		simulateWithPower(t, 0, func(w *world, h *fakePower) {
			broker := w.withBroker()
			w.rules = rules.Set{LocalDisks: rules.Leave}
			w.addInstance(novasim.Batch{Host: "compute-1", FromImage: true})
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			w.awaitReturn()
			if got := broker.deletions(); len(got) > 0 {
				w.Errorf("deletions: %v", got)
			}
		})
	})
	t.Run("an operator resumes a host that is on", func(t *testing.T) {
		simulateWithPower(t, 3, func(w *world, h *fakePower) {
			broker := w.withBroker()
			w.refence, h.computeAtPowerOn = false, "held"
			w.must(h.fenceHost("compute-1"))
			w.powerOnManually()
			w.start("ctl1")
			w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldBySource })
			w.must(w.operator().Resume(w.Context(), "compute-1"))
			w.awaitRecord("evacuated", isFinished)
			time.Sleep(time.Minute)
			if got := broker.deletions(); len(got) > 0 {
				w.Errorf("deletions: %v", got)
			}
		})
	})
}

func TestHangingBrokerDelaysTheFirstRequestByLessThanASecond(t *testing.T) {
	took := map[novasim.BrokerAccess]time.Duration{}
	for _, access := range []novasim.BrokerAccess{novasim.BrokerReachable, novasim.BrokerHanging} {
		simulateWithPower(t, 3, func(w *world, h *fakePower) {
			w.withBroker()
			w.cloud.SetBrokerAccess(access)
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			began := time.Now()
			w.awaitRecord("begun", func(record.Record) bool { return w.accepted() > 0 })
			took[access] = time.Since(began)
			w.awaitReturn()
		})
	}
	if delay := took[novasim.BrokerHanging] - took[novasim.BrokerReachable]; delay <= 0 || delay > time.Second {
		t.Errorf("the broker delayed the first request by %v of simulated time", delay)
	}
}

func TestGateWaitsForAPurge(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, _ *fakePower) {
		w.refence = false
		w.start("ctl1")
		w.dieWithQueuedRequests()
		w.bootBehindGate("compute-1")
		time.Sleep(time.Hour)
		if r := w.record(); !r.HoldsGate() || r.Status.Reason != record.ReasonQueuedRPC {
			w.Fatalf("%s", r.Encode())
		}
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Queue: "purge"}))
		operator := w.operator()
		operator.PurgeConfirmed = map[string]bool{"compute-1": true}
		w.must(operator.Admit(w.Context(), "compute-1"))
		w.awaitReturn()
		w.requireNoViolations()
	})
}

func TestGateIgnoresThePolicyOfPowerOn(t *testing.T) {
	for name, policy := range map[string]func(w *world){
		"power_on=never":   func(w *world) {},
		"maintenance mode": func(w *world) { w.members.set(func(v *cluster.View) { v.Maintenance = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 2, func(w *world, h *fakePower) {
				w.keepOff = true
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitRecord("evacuated", isFinished)
				policy(w)
				time.Sleep(time.Hour)
				if !w.record().HoldsGate() {
					w.Error("the host is released long before it boots")
				}
				w.bootBehindGate("compute-1")
				w.awaitRecord("released", func(r record.Record) bool { return !r.HoldsGate() })
			})
		})
	}
}

// The cluster may power the destination on at any time, so its queue makes a retry wait for minutes, unless it is deleted
// or a gate holds its nova-compute.
func TestQueuedRebuildIsRetried(t *testing.T) {
	const quick, slow = 30 * time.Second, 3 * time.Minute
	for _, c := range []struct {
		name         string
		broker       bool
		access       novasim.BrokerAccess
		gate         bool
		olderVersion bool
		quick        bool
	}{
		{name: "the queue is deleted", broker: true, quick: true},
		{name: "the broker is unreachable", broker: true, access: novasim.BrokerUnreachable},
		{name: "the gate holds", gate: true, quick: true},
		{name: "the gate holds, and an older supervisor may open it", gate: true, olderVersion: true},
		{name: "the same, and the queue is deleted", broker: true, gate: true, olderVersion: true, quick: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithPower(t, 1, func(w *world, h *fakePower) {
				w.refence = false
				w.cloud.SetBrokerAccess(c.access)
				w.options = func(o *supervisor.Options) {
					if c.broker {
						o.Broker = w.cloud
					}
					if c.olderVersion {
						o.Versions = func(context.Context) (map[string]string, error) { return map[string]string{"ctl1": "new"}, nil }
					}
				}
				w.members.set(func(v *cluster.View) { v.Supervisors["ctl2"] = c.olderVersion })
				w.start("ctl1")
				w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Compute: "kill"}))
				w.must(h.fenceHost("compute-1"))
				w.awaitRecord("queued", func(record.Record) bool { return w.sentTo("compute-2") > 0 })
				w.must(h.fenceHost("compute-2"))
				fenced := time.Now()
				if c.gate {
					_, _, err := cib.NotePowerOn(w.Context(), w.records, "compute-2", "", time.Now())
					w.must(err)
					w.bootBehindGate("compute-2")
				}
				for w.accepted() < 2 && time.Since(fenced) < 20*time.Minute {
					time.Sleep(time.Second)
				}
				if took := time.Since(fenced); c.quick && took > quick || !c.quick && took < slow {
					w.Errorf("the retry followed %v after the fencing", took)
				}
				if !c.quick {
					return
				}
				for !w.cloud.Up("compute-2") && time.Since(fenced) < 20*time.Minute { // it has read its queue
					time.Sleep(time.Second)
				}
				w.requireNoViolations()
				if !w.cloud.Up("compute-2") || w.cloud.Report().Running != 1 {
					w.Errorf("%+v", w.cloud.Report())
				}
			})
		})
	}
}

// No supervisor may follow a command in a shell, so it releases the host itself unless a request is queued.
func TestShellReleasesTheGate(t *testing.T) {
	for name, queued := range map[string]bool{"the queue is empty": false, "a request is queued": true} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 3, func(w *world, h *fakePower) {
				w.only = func(record.Record) bool { return true }
				w.start("ctl1")
				if queued {
					w.dieWithQueuedRequests()
				} else {
					w.must(h.fenceHost("compute-1"))
				}
				if r := w.awaitRecord("evacuated", isFinished); r.HoldsGate() != queued {
					w.Errorf("%s", r.Encode())
				}
			})
		})
	}
}

func TestGateOfAHostWithTwoRecordsOpens(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, _ *fakePower) {
		w.keepOff = true
		w.cutPower("compute-1")
		w.runOlderHook("compute-1", "")
		w.runOlderHook("COMPUTE-1", "compute-1")
		w.start("ctl1")
		w.awaitAllEvacuated()
		w.bootBehindGate("compute-1")
		w.awaitReturn()
	})
}

// The guest already runs on the migration's destination, and its local disk keeps the instance on the host.
func TestQueuedRebootOfALiveMigratedInstanceIsNotExecuted(t *testing.T) {
	for name, broker := range map[string]bool{"the queue is deleted": true, "the host stays off": false} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 0, func(w *world, h *fakePower) {
				if w.rules = (rules.Set{LocalDisks: rules.Leave}); broker {
					w.withBroker()
				}
				id := w.addInstance(novasim.Batch{Host: "compute-1", FromImage: true})
				w.start("ctl1")
				w.must(w.cloud.LiveMigrate(id, "compute-2", "req-operator"))
				time.Sleep(10500 * time.Millisecond)
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				w.must(w.cloud.ResetState(id, "active", "req-reset"))
				w.must(w.cloud.Reboot(id, "req-user"))
				w.must(h.fenceHost("compute-1"))
				time.Sleep(20 * time.Minute)
				w.requireNoViolations()
				if w.cloud.Powered("compute-1") != broker {
					w.Errorf("%s", w.record().Encode())
				}
			})
		})
	}
}

// Nova casts a request to the old host if it comes between the end of the rebuild and the change of the instance's host.
func TestRequestThatIsLostOnArrivalIsRepaired(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		w.withBroker()
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		id := w.cloud.State().Instances[0].ID
		w.awaitRecord("arriving", func(record.Record) bool {
			i := w.instance(id)
			return i.Host == "compute-1" && len(i.GuestsOn) > 0 && i.TaskState == ""
		})
		w.must(w.cloud.Pause(id, "req-user"))
		w.awaitRecord("deleted", func(r record.Record) bool { return r.Host == "" })
		if i := w.instance(id); i.TaskState != "" || i.Condition != "running" {
			w.Errorf("%+v", i)
		}
	}, func(c *novasim.Config) { c.SettleTime = time.Second })
}

func TestGateThatDoesNotReportIsReleased(t *testing.T) {
	simulateWithPower(t, 2, func(w *world, h *fakePower) {
		w.keepOff = true
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("evacuated", isFinished)
		w.bootBehindGate("compute-1")
		h.set(func() { h.gate = cluster.NoGate })
		w.awaitReturn()
	})
}
