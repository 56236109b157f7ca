package supervisor_test

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/gate"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// markingNova counts the writes of a release, and fails the first few.
type markingNova struct {
	supervisor.Nova
	writes   *atomic.Int32
	failures int32
}

func (n markingNova) Disable(ctx context.Context, s nova.Service, reason string) error {
	if n.writes.Add(1) <= n.failures {
		return errors.New("no response")
	}
	return n.Nova.Disable(ctx, s, reason)
}

func (w *world) countReleaseMarks(failures int32) *atomic.Int32 {
	writes := new(atomic.Int32)
	w.options = func(o *fakes) { o.Nova = markingNova{o.Nova, writes, failures} }
	return writes
}

// purgeAfterEvacuation configures an after_evacuation that purges the host's queue.
func (w *world) purgeAfterEvacuation() {
	w.commands.After = func(_ context.Context, about supervisor.CommandHost) ([]string, error) {
		return []string{supervisor.QueuePurged}, w.cloud.ChangeHost(about.Host, novasim.HostChange{Queue: "purge"})
	}
}

// novaGateOpens reports whether the gate of compute-1 opens within limit, if it reaches only Nova.
func (w *world) novaGateOpens(limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(w.Context(), limit)
	defer cancel()
	g := gate.Gate{Host: "compute-1", Records: &store.Memory{}, Members: &members{err: exec.ErrNotFound},
		Nova: novasim.Direct{Cloud: w.cloud}, PollInterval: 2 * time.Second, Notify: func(string) {}}
	return g.Wait(ctx) == nil
}

func (w *world) awaitEndOfEvacuation() {
	w.awaitRecord("evacuated", func(r record.Record) bool { return r.Host != "" && !r.Unfinished() })
}

// confirmPurge has an operator admit compute-1, and not wait for its return.
func (w *world) confirmPurge() {
	ctx, cancel := context.WithTimeout(w.Context(), 10*time.Second)
	defer cancel()
	operator := w.operator()
	operator.PurgeConfirmed = map[string]bool{"compute-1": true}
	if err := operator.Admit(ctx, "compute-1"); ctx.Err() == nil {
		w.Fatalf("admit has ended before nova-compute started: %v", err)
	}
}

func TestReleaseReachesAGateThatSeesOnlyNova(t *testing.T) {
	for _, c := range []struct {
		name     string
		failures int32
		release  func(w *world)
	}{
		{"a supervisor", 0, func(w *world) {
			w.purgeAfterEvacuation()
			w.start("ctl1")
			w.start("ctl2")
			w.dieWithQueuedRequests()
			w.awaitEndOfEvacuation()
		}},
		{"failed writes", 2, func(w *world) {
			w.purgeAfterEvacuation()
			w.start("ctl1")
			w.dieWithQueuedRequests()
			w.awaitEndOfEvacuation()
		}},
		{"an operator's purge", 0, func(w *world) {
			w.start("ctl1")
			w.dieWithQueuedRequests()
			w.awaitEndOfEvacuation()
			if w.novaGateOpens(time.Hour) {
				w.Fatal("the gate has opened before the purge")
			}
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Queue: "purge"}))
			w.confirmPurge()
		}},
		{"a command in a shell", 0, func(w *world) {
			w.purgeAfterEvacuation()
			w.only = func(record.Record) bool { return true }
			w.dieWithQueuedRequests()
			shell := w.start("ctl1")
			w.awaitEndOfEvacuation()
			shell.stop()
			<-shell.ended
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithPower(t, 3, func(w *world, h *fakePower) {
				h.computeAtPowerOn = "held"
				writes := w.countReleaseMarks(c.failures)
				c.release(w)
				if !w.novaGateOpens(2 * time.Minute) {
					w.Fatalf("the gate stays closed: %s; %s", w.service().DisabledReason, w.record().Encode())
				}
				time.Sleep(time.Minute)
				if n := writes.Load(); n != c.failures+1 {
					w.Errorf("%d writes", n)
				}
				if w.only == nil {
					w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "start"}))
					w.awaitReturn()
					w.requireNoViolations()
				}
			})
		})
	}
}

func TestReleaseIsMarkedOnlyIfAGateNeedsIt(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		h.computeAtPowerOn = "held"
		writes := w.countReleaseMarks(0)
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("released", func(r record.Record) bool { return r.Host != "" && !r.HoldsGate() })
		time.Sleep(time.Minute)
		if !w.novaGateOpens(time.Second) || writes.Load() > 0 {
			w.Errorf("%d writes: %s", writes.Load(), w.service().DisabledReason)
		}
	})
}

func TestReleaseKeepsAnOperatorsReason(t *testing.T) {
	for name, fits := range map[string]bool{"with room": true, "without room": false} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 3, func(w *world, h *fakePower) {
				h.computeAtPowerOn, w.keepOff = "held", true
				w.purgeAfterEvacuation()
				w.start("ctl1")
				w.dieWithQueuedRequests()
				w.awaitEndOfEvacuation()
				marker, reason := w.service().DisabledReason, "new disks"
				full, _ := record.AppendMarker(reason, marker)
				if !fits {
					reason += strings.Repeat("!", 255-len(full))
					full, _ = record.AppendMarker(reason, marker)
				}
				w.must(w.cloud.SetService("compute-1", nova.Disabled(full)))
				w.confirmPurge()
				opens := w.novaGateOpens(time.Minute)
				if s := w.service(); opens != fits || s.OperatorReason() != reason || !s.Marked() {
					w.Errorf("the gate opens: %v; %s", opens, s.DisabledReason)
				}
			})
		})
	}
}

func TestANewClaimWithdrawsTheRelease(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		h.computeAtPowerOn = "held"
		w.purgeAfterEvacuation()
		first := w.start("ctl1")
		w.dieWithQueuedRequests()
		w.awaitEndOfEvacuation()
		if !w.novaGateOpens(time.Minute) {
			w.Fatal("the gate stays closed")
		}
		first.stop()
		<-first.ended
		w.commands.After, w.keepOff = nil, true
		_, _, err := store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
			return r.Reopened(time.Now()), true
		})
		w.must(err)
		w.start("ctl1")
		w.awaitEndOfEvacuation()
		if w.novaGateOpens(time.Minute) {
			w.Errorf("the gate opens: %s; %s", w.service().DisabledReason, w.record().Encode())
		}
	})
}
