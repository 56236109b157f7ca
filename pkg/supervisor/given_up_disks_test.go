package supervisor_test

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// giveUpDisks runs 'resume --give-up-disks compute-1'.
func (w *world) giveUpDisks() operator.Resumption {
	w.Helper()
	o := operator.Commands{Records: w.records, Members: w.members, Now: time.Now}
	preview, err := o.PreviewResume(w.Context(), "compute-1", true)
	w.must(err)
	done, err := o.ResumeAsShown(w.Context(), preview)
	w.must(err)
	return done
}

// addWaitingInstance adds an instance that waits for its disk.
func (w *world) addWaitingInstance() string {
	w.rules = rules.Set{LocalDisks: rules.Leave}
	return w.addInstance(novasim.Batch{FromImage: true})
}

func (w *world) requireGoneWithin(id string, limit time.Duration) {
	w.Helper()
	for end := time.Now().Add(limit); w.instance(id).Host == "compute-1"; time.Sleep(time.Second) {
		if time.Now().After(end) {
			w.Fatalf("the instance still waits after %v: %s", limit, w.record().Encode())
		}
	}
}

func TestGivenUpDisksAreEvacuated(t *testing.T) {
	for name, giveUp := range map[string]func(w *world){
		"during the evacuation": func(w *world) {
			w.awaitRecord("under way", func(r record.Record) bool { return r.Total > 0 })
			w.giveUpDisks()
		},
		"after the evacuation": func(w *world) {
			w.awaitRecord("evacuated", record.Record.InstancesWait)
			w.giveUpDisks()
		},
		"by the next owner": func(w *world) {
			owner := w.awaitOwner()
			w.giveUpDisks()
			w.killController(owner)
		},
		"if an owner had the record, as for a power-on that fails": func(w *world) {
			w.awaitRecord("evacuated", record.Record.InstancesWait)
			onlyTheKey := func(r record.Stored, _ bool) (record.Record, bool) { return r.GivingUpDisks(), true }
			_, _, err := store.Modify(w.Context(), w.records, "compute-1", onlyTheKey)
			w.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 12, func(w *world, h *fakePower) {
				w.keepOff = true
				id := w.addWaitingInstance()
				w.start("ctl1")
				w.start("ctl2")
				w.must(h.fenceHost("compute-1"))
				giveUp(w)
				w.requireGoneWithin(id, 5*time.Minute)
			})
		})
	}
}

func TestGivenUpDisksOfAHostThatDoesNotBootMoveOnlyAfterAnotherFencing(t *testing.T) {
	for name, fence := range map[string]func(*fakePower) error{
		"by the operator":    func(h *fakePower) error { return h.Off(context.Background(), "compute-1") },
		"by the supervisors": func(*fakePower) error { time.Sleep(15 * time.Minute); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			simulateNoBoot(t, 1, func(w *world, h *fakePower) {
				id := w.addWaitingInstance()
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn })
				if done := w.giveUpDisks(); !done.AwaitsFencing() {
					w.Errorf("the operator is not told to fence the host: %s", done.After.Encode())
				}
				time.Sleep(3 * time.Minute)
				if w.instance(id).Accepted > 0 {
					w.Fatal("an instance was evacuated from a host that counts as on")
				}
				w.must(fence(h))
				w.requireGoneWithin(id, 3*time.Minute)
			})
		})
	}
}

func TestGivenUpDisksAreKeptIfTheHostBoots(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		w.manualReturn = true
		id := w.addWaitingInstance()
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn })
		w.giveUpDisks()
		time.Sleep(10 * time.Minute)
		w.must(h.fenceHost("compute-1")) // another outage, before an operator has admitted the host
		time.Sleep(10 * time.Minute)
		if i := w.instance(id); i.Accepted > 0 {
			w.Errorf("the instance was evacuated: %s", w.record().Encode())
		}
	})
}

func TestAReplacedDiskIsReportedForADayAndDelaysNoReturn(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"with verification": 3 * time.Minute, "without": 0} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 1, func(w *world, h *fakePower) {
				w.options = func(o *fakes) { o.VerifyTimeout, o.judgesDisks = timeout, true }
				id := w.addInstance(novasim.Batch{FromImage: true})
				w.must(h.fenceHost("compute-1"))
				w.giveUpDisks()
				w.start("ctl1")
				time.Sleep(10 * time.Minute)
				if records, _ := w.records.Query(w.Context()); len(records) > 0 {
					w.Fatalf("the host is not back: %s", records[0].Encode())
				}
				w.killController("ctl1")
				w.start("ctl2")
				time.Sleep(10 * time.Minute)
				stored, _ := verify.Load(w.Context(), w.records)
				hosts := status.WithVerifications(nil, stored)
				if len(hosts) != 1 || hosts[0].Arrivals.DiskWarnings() != 1 ||
					hosts[0].Arrivals.ReplacedDisks[0].ID != id || hosts[0].NeedsOperator(time.Now()) {
					w.Fatalf("status: %+v", hosts)
				}
				time.Sleep(24 * time.Hour)
				if stored, _ := verify.Load(w.Context(), w.records); len(stored) > 0 {
					w.Errorf("after a day: %s", stored[0].Encode())
				}
			})
		})
	}
}
