package verifier

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// quorate is the state of a supervisor that may always write, and notices every change of the store.
type quorate struct {
	State
	store *store.Memory
}

func (q quorate) Reads() int                       { return q.store.Changes() }
func (quorate) EnsureQuorum(context.Context) error { return nil }
func (quorate) ReserveWrite() bool                 { return true }

func TestSaveBoundsTheFindingsOfAllHosts(t *testing.T) {
	const hosts, findings = 10, 200
	recordStore, now := &store.Memory{}, time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	v := New(Options{State: quorate{store: recordStore}, Store: recordStore, Prover: &verify.Prover{},
		Now: func() time.Time { return now }})
	// settle runs rounds until one writes nothing, and returns the size of the stored values.
	settle := func() (size int) {
		t.Helper()
		for round, changes := 0, -1; round < 3 || changes != recordStore.Changes(); round++ {
			changes = recordStore.Changes()
			err := v.load(t.Context())
			if now = now.Add(writeInterval); err == nil {
				err = v.save(t.Context())
			}
			if err != nil || round > 3 {
				t.Fatalf("round %d: %v", round, err)
			}
		}
		for _, value := range recordStore.CopyVerifications() {
			size += len(value)
		}
		return size
	}
	for host := range hosts { // one after the other, so that each takes more room than it can keep
		one := verify.Verification{Host: fmt.Sprint("compute-", host), Source: "compute", Since: now}
		for n := range findings {
			one.Results = append(one.Results, verify.Result{Evacuation: host*findings + n, State: verify.NeedsLook,
				Cause: verify.NoWrites, Instance: fmt.Sprintf("%036d", n), Host: "compute-100"})
		}
		v.tracker.Track(one)
		v.host(one.Host)
		if size := settle(); size > 80<<10 {
			t.Fatalf("%d hosts take %d bytes", host+1, size)
		}
	}
	stored, _ := verify.Load(t.Context(), recordStore)
	for _, one := range stored {
		if n := one.Count(verify.NeedsLook); n != findings || len(stored) != hosts {
			t.Fatalf("%s, one of %d hosts, has %d findings", one.Host, len(stored), n)
		}
	}
}

func TestOnlyAFailedProofIsStoredOutOfTurn(t *testing.T) {
	for proof, want := range map[disks.Proof]int{disks.ProofMissing: 1, disks.ProofAwaited: 0} {
		recordStore := &store.Memory{}
		v := New(Options{State: quorate{store: recordStore}, Store: recordStore, Prover: &verify.Prover{}, Now: time.Now})
		v.turns.Rank = 2
		v.tracker.Track(verify.Verification{Host: "c1", Source: "c1", Since: time.Now(),
			Results: []verify.Result{{Evacuation: 1, State: verify.Starting, Proof: proof, Disk: verify.DiskAtRisk}}})
		v.host("c1")
		if err := v.save(t.Context()); err != nil || len(recordStore.CopyVerifications()) != want {
			t.Errorf("%s: got %v (%v), want %d stored", proof, recordStore.CopyVerifications(), err, want)
		}
	}
}
