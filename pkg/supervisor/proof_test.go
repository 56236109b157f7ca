package supervisor_test

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// changeDestinations changes all hosts but compute-1.
func (w *world) changeDestinations(change novasim.HostChange) {
	for _, host := range computeHosts[1:] {
		w.must(w.cloud.ChangeHost(host, change))
	}
}

// evacuateWhile fences compute-1 with one instance on an image, under two supervisors. It applies a change to the
// destinations while the instance is being rebuilt, and returns when it has arrived.
func (w *world) evacuateWhile(change novasim.HostChange, beforeArrival ...func()) (id string) {
	w.Helper()
	id = w.addInstance(novasim.Batch{FromImage: true})
	w.start("ctl1")
	w.start("ctl2")
	time.Sleep(2 * time.Minute)
	w.changeDestinations(novasim.HostChange{Hang: new(true)})
	w.must(w.fakePower.fenceHost("compute-1"))
	w.awaitRecord("under way", func(record.Record) bool { return w.instance(id).Accepted > 0 })
	time.Sleep(10 * time.Second)
	w.changeDestinations(change)
	for _, step := range beforeArrival {
		step()
	}
	w.changeDestinations(novasim.HostChange{Hang: new(false)})
	w.requireGoneWithin(id, 5*time.Minute)
	return id
}

var (
	unmounted = novasim.HostChange{Mounted: new(false)}
	mounted   = novasim.HostChange{Mounted: new(true)}
	silenced  = novasim.HostChange{Monitor: novasim.MonitorUnreachable}
)

// storedStatus returns what status shows of compute-1 from the store alone.
func (w *world) storedStatus() status.Host {
	stored, err := verify.Load(w.Context(), w.records)
	w.must(err)
	var hosts []status.Host
	if r := w.record(); r.Host != "" {
		hosts = append(hosts, status.OfRecord(r, nil))
	}
	return append(status.WithVerifications(hosts, stored), status.Host{})[0]
}

// requireAlert fails unless status calls an operator for an instance's disk.
func (w *world) requireAlert(id string) {
	w.Helper()
	c := w.storedStatus().ConcernAt(time.Now())
	if c.Reason != record.ReasonDiskUnproven || c.Urgency != record.ActionRequired || !strings.Contains(c.Text, id) {
		w.Errorf("no critical alert names the instance: %+v", c)
	}
}

// requireDiskKept waits for ten minutes. It fails unless compute-1 is neither powered on nor released, and an alert
// says so.
func (w *world) requireDiskKept(id string) {
	w.Helper()
	time.Sleep(10 * time.Minute)
	w.requirePoweredOn(0)
	if r, deleted := w.record(), w.cloud.DeletedDisks(); r.Host == "" || !r.HoldsGate() || len(deleted) > 0 {
		w.Fatalf("deleted disks: %v; record: %s", deleted, r.Encode())
	}
	w.requireAlert(id)
}

// requireQuietReturn fails unless compute-1 returns to service, and no warning remains.
func (w *world) requireQuietReturn() {
	w.Helper()
	w.awaitRecord("deleted", func(r record.Record) bool { return r.Host == "" })
	time.Sleep(time.Minute)
	if h := w.storedStatus(); h.Arrivals.DiskWarnings() > 0 {
		w.Errorf("a warning remains: %+v", h.Arrivals)
	}
}

func (w *world) commandsOfOperator() operator.Commands {
	return operator.Commands{Records: w.records, Members: w.members, Nova: novasim.Direct{Cloud: w.cloud},
		Now: time.Now}
}

// request writes an operator's request as release 0.8.0 does, which knows of no proof.
func (w *world) request(request record.OperatorRequest) {
	_, _, err := store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
		return r.WithRequest(request, time.Now()), true
	})
	w.must(err)
}

func TestAProvenDiskDelaysNoPowerOnAndGetsNoWarning(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"with verification": 3 * time.Minute, "without": 0} {
		t.Run(name, func(t *testing.T) {
			simulateWithStorage(t, instancemonitor.Files, func(w *world, h *fakePower) {
				options := w.options
				w.options = func(o *fakes) { options(o); o.VerifyTimeout = timeout }
				w.evacuateWhile(mounted)
				arrived := time.Now()
				w.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn })
				// The owner and the watch each need a poll.
				if took := h.callTimes()[0].Sub(arrived); took > 7*time.Second {
					w.Errorf("the power-on has begun %v after the arrival", took)
				}
				stored, _ := verify.Load(w.Context(), w.records)
				if len(stored) != 1 || stored[0].Results[0].Proof != disks.Proven {
					w.Errorf("stored: %+v", stored)
				}
				w.requireQuietReturn()
				time.Sleep(10 * time.Minute)
				if stored, _ := verify.Load(w.Context(), w.records); len(stored) > 0 {
					w.Errorf("it stays in the store: %s", stored[0].Encode())
				}
			})
		})
	}
}

func TestTheOldDiskSurvivesAMountThatVanishesBeforeTheRebuild(t *testing.T) {
	restartAll := func(w *world) {
		w.killController("ctl1")
		w.killController("ctl2")
		w.start("ctl3")
	}
	for name, c := range map[string]struct{ before, after func(w *world) }{
		"as it is":                   {},
		"if the owner dies":          {before: func(w *world) { w.killController(w.record().Owner) }},
		"if all supervisors restart": {before: restartAll},
		"if the mount is put back": {after: func(w *world) {
			time.Sleep(2 * time.Second)
			w.changeDestinations(mounted)
			restartAll(w)
		}},
		"if the store loses the answer": {after: func(w *world) {
			time.Sleep(time.Minute)
			restartAll(w)
			w.must(w.records.DeleteVerification(w.Context(), "compute-1"))
		}},
		"if the host is fenced again": {after: func(w *world) {
			time.Sleep(5 * time.Minute)
			w.must(w.fakePower.fenceHost("compute-1"))
		}},
		"if its button is pressed": {after: func(w *world) {
			time.Sleep(time.Minute)
			w.fakePower.set(func() { w.fakePower.gate, w.fakePower.computeAtPowerOn = cluster.GateHolds, "held" })
			w.powerOnManually()
		}},
		"if the alert is dismissed": {after: func(w *world) {
			time.Sleep(time.Minute)
			_, err := w.commandsOfOperator().Dismiss(w.Context(), w.records, "compute-1")
			w.must(err)
		}},
		"if an admit has listed nothing": {before: func(w *world) { w.request(record.RequestAdmit) }},
		"if the host is to be forgotten": {after: func(w *world) {
			time.Sleep(time.Minute)
			if err := w.commandsOfOperator().Forget(w.Context(), "compute-1"); err == nil || w.record().Request != "" {
				w.Errorf("forget: got %v, want a refusal", err)
			}
			w.request(record.RequestForget)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithStorage(t, instancemonitor.Files, func(w *world, _ *fakePower) {
				w.rules = rules.Set{LocalDisks: rules.Evacuate} // it gives up no disk that a host has seen
				id := w.evacuateWhile(unmounted, func() {
					if c.before != nil {
						c.before(w)
					}
				})
				if !w.instance(id).Blank {
					w.Fatal("the instance has its old disk")
				}
				if c.after != nil {
					c.after(w)
				}
				w.requireDiskKept(id)
			})
		})
	}
}

func TestACopyBeneathAVanishedMountProvesNothing(t *testing.T) {
	simulateWithStorage(t, instancemonitor.Files, func(w *world, _ *fakePower) {
		w.requireDiskKept(w.evacuateWhile(unmounted, func() {
			for _, host := range computeHosts[1:] {
				w.must(w.cloud.LeaveStaleCopy("compute-1", host, 24*time.Hour))
			}
		}))
	})
}

func TestAMountThatVanishesDuringTheBootKeepsTheGateClosed(t *testing.T) {
	simulateWithStorage(t, instancemonitor.Files, func(w *world, h *fakePower) {
		h.computeAtPowerOn = "held"
		id := w.evacuateWhile(mounted)
		w.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn && r.Owner == "" })
		w.changeDestinations(unmounted)
		h.set(func() { h.gate = cluster.GateHolds })
		time.Sleep(10 * time.Minute)
		if r := w.record(); !r.HoldsGate() {
			w.Errorf("the gate is open: %s", r.Encode())
		}
		w.requireAlert(id)
	})
}

func TestTheWaitForAProofEnds(t *testing.T) {
	for name, c := range map[string]struct {
		change novasim.HostChange
		end    func(w *world, id string)
	}{
		"by a late answer": {silenced, func(w *world, _ string) {
			w.changeDestinations(novasim.HostChange{Monitor: novasim.MonitorRuns})
		}},
		"by the answer of the instance's next host": {silenced, func(w *world, id string) {
			dest := w.instance(id).Host
			for _, host := range computeHosts[1:] {
				if host != dest {
					w.must(w.cloud.ChangeHost(host, novasim.HostChange{Monitor: novasim.MonitorRuns}))
				}
			}
			w.must(w.fakePower.fenceHost(dest))
		}},
		"by the deletion of the instance": {unmounted, func(w *world, id string) { w.must(w.cloud.Delete(id)) }},
		"by an admit that has listed the instance": {unmounted, func(w *world, id string) {
			o := w.commandsOfOperator()
			stored, _ := verify.Load(w.Context(), w.records)
			hosts, err := o.Find(w.Context(), "compute-1")
			w.must(err)
			o.DisksAtStake = operator.UnprovenDisks(stored, hosts)
			if len(o.DisksAtStake) != 1 || o.DisksAtStake[0].Results[0].Instance != id {
				w.Fatalf("listed: %+v", o.DisksAtStake)
			}
			w.must(o.Admit(w.Context(), "compute-1"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithStorage(t, instancemonitor.Files, func(w *world, _ *fakePower) {
				id := w.evacuateWhile(c.change)
				w.requireDiskKept(id)
				c.end(w, id)
				w.requireQuietReturn()
			})
		})
	}
}

func TestASilentDestinationCallsAnOperatorAfterTwoMinutes(t *testing.T) {
	for _, kind := range []instancemonitor.StorageKind{instancemonitor.Files, instancemonitor.Ceph} {
		t.Run(string(kind), func(t *testing.T) {
			simulateWithStorage(t, kind, func(w *world, _ *fakePower) {
				id := w.evacuateWhile(silenced)
				time.Sleep(verify.ProofTimeout - 10*time.Second)
				if h := w.storedStatus(); h.Host != "" && h.NeedsOperator(time.Now()) {
					w.Errorf("too early: %+v", h)
				}
				time.Sleep(30 * time.Second)
				w.requireAlert(id)
				w.requirePoweredOn(map[instancemonitor.StorageKind]int{instancemonitor.Ceph: 1}[kind])
			})
		})
	}
}

// awayNova fails the requests with which a poll of the arrivals begins.
type awayNova struct {
	supervisor.Nova
	isAway *atomic.Bool
}

func (n awayNova) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	if n.isAway.Load() {
		return nil, nova.Refusal("list the evacuations", http.StatusServiceUnavailable, nil)
	}
	return n.Nova.Evacuations(ctx, host, since)
}

func (n awayNova) Services(ctx context.Context) ([]nova.Service, error) {
	if n.isAway.Load() {
		return nil, nova.Refusal("list the services", http.StatusServiceUnavailable, nil)
	}
	return n.Nova.Services(ctx)
}

// simulateAwayNova is simulateWithStorage with a switch for Nova's API.
func simulateAwayNova(t *testing.T, test func(w *world, isAway *atomic.Bool)) {
	simulateWithStorage(t, instancemonitor.Files, func(w *world, _ *fakePower) {
		isAway, options := new(atomic.Bool), w.options
		w.options = func(o *fakes) { options(o); o.Nova = awayNova{o.Nova, isAway} }
		test(w, isAway)
	})
}

func TestTheAlertForAnUnprovenDiskDoesNotWaitForNova(t *testing.T) {
	simulateAwayNova(t, func(w *world, isAway *atomic.Bool) {
		id := w.evacuateWhile(silenced)
		time.Sleep(verify.ProofTimeout / 4)
		isAway.Store(true)
		time.Sleep(verify.ProofTimeout)
		w.requireAlert(id)
	})
}

func TestASupervisorThatStartsWithoutNovaCountsThatTimeTowardsAProof(t *testing.T) {
	simulateAwayNova(t, func(w *world, isAway *atomic.Bool) {
		id := w.evacuateWhile(silenced, func() {
			isAway.Store(true)
			for _, node := range []string{"ctl1", "ctl2"} {
				w.killController(node)
				w.start(node)
			}
		})
		time.Sleep(verify.ProofTimeout)
		isAway.Store(false)
		time.Sleep(verify.ProofTimeout * 3 / 4)
		w.requireAlert(id)
	})
}

func TestADiskThatWasGivenUpHoldsNoHost(t *testing.T) {
	for name, giveUp := range map[string]func(w *world){
		"by local_disks": func(w *world) {
			w.rules = rules.Set{LocalDisks: rules.Evacuate}
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Storage: "its own"}))
		},
		"by an operator": func(w *world) {
			w.rules, w.delay = rules.Set{LocalDisks: rules.Leave}, 20*time.Second
			time.AfterFunc(2*time.Minute+5*time.Second, func() { w.giveUpDisks() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithStorage(t, instancemonitor.Files, func(w *world, _ *fakePower) {
				w.changeDestinations(unmounted)
				giveUp(w)
				w.evacuateWhile(unmounted)
				w.awaitRecord("deleted", func(r record.Record) bool { return r.Host == "" })
				if h := w.storedStatus(); h.Arrivals.NeedsOperator() {
					w.Errorf("it raises the alert: %+v", h.Arrivals)
				}
			})
		})
	}
}

func TestAGateThatReachesOnlyNovaWaitsForTheProof(t *testing.T) {
	simulateWithStorage(t, instancemonitor.Files, func(w *world, h *fakePower) {
		h.computeAtPowerOn = "held"
		id := w.evacuateWhile(unmounted)
		isClosed := func() bool {
			direct := novasim.Direct{Cloud: w.cloud}
			services, err := direct.Services(context.Background())
			w.must(err)
			marker, _ := record.ParseMarker(services[0].DisabledReason)
			hazard, err := nova.CheckStart(w.Context(), direct, services[0], services)
			w.must(err)
			return hazard.OldDisks && !marker.Released
		}
		time.Sleep(15 * time.Second)
		if !isClosed() {
			w.Error("the gate would open")
		}
		w.must(w.cloud.Delete(id))
		time.Sleep(time.Minute)
		if isClosed() {
			w.Error("the gate would stay closed")
		}
	})
}

func TestACommandInAShellReleasesNoHostWithoutTheProof(t *testing.T) {
	simulateWithStorage(t, instancemonitor.Files, func(w *world, _ *fakePower) {
		w.only = func(record.Record) bool { return true }
		w.evacuateWhile(unmounted)
		r := w.awaitRecord("evacuated", func(r record.Record) bool { return !r.Unfinished() })
		if !r.HoldsGate() {
			w.Errorf("its gate is open: %s", r.Encode())
		}
	})
}
