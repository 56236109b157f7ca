package verify

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// declaring is a cloud in which compute-1 may be declared to share its disks.
type declaring struct {
	DiskAPI
	isDeclared bool
}

func (d declaring) Aggregates(context.Context) ([]nova.Aggregate, error) {
	if !d.isDeclared {
		return nil, nil
	}
	return []nova.Aggregate{{Hosts: []string{"compute-1"}, Metadata: map[string]string{rules.SharedDisks: "true"}}}, nil
}

func (declaring) RootOnVolume(context.Context, nova.Server) (bool, error) {
	return false, errors.New("it is not needed")
}

func TestProofOfAnArrival(t *testing.T) {
	type facts struct {
		was                                                  Proof
		said                                                 look
		rules                                                rules.Set
		isDeclared, isShared, isOutside, isVolume, isDeleted bool
		hasNoRecord                                          bool
	}
	lastMark := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	mark, noMark := look{true, lastMark.Add(-disks.MarkLifetime)}, look{hasAnswered: true}
	oldMark := look{true, mark.mark.Add(-time.Second)}
	evacuates, waived := rules.Set{LocalDisks: rules.Evacuate}, rules.Set{GivesUpDisks: true}
	for name, c := range map[string]struct {
		facts
		want Proof
	}{
		"the mark":                          {facts{said: mark}, Proven},
		"the mark, late":                    {facts{was: ProofUnanswered, said: mark}, Proven},
		"the mark, after the record":        {facts{was: ProofUnanswered, said: mark, hasNoRecord: true}, Proven},
		"an old mark, after the record":     {facts{was: ProofUnanswered, said: oldMark, hasNoRecord: true}, ProofMissing},
		"the mark, of a disk given up":      {facts{said: mark, rules: waived}, Proven},
		"the mark, after it was missing":    {facts{was: ProofMissing, said: mark}, ProofMissing},
		"an old mark":                       {facts{said: oldMark}, ProofMissing},
		"an old mark, on a declaration":     {facts{said: oldMark, isDeclared: true}, Proven},
		"an old mark, beside a fresh one":   {facts{said: oldMark, isDeclared: true, isShared: true}, ProofMissing},
		"no mark, after the proof":          {facts{was: Proven, said: noMark, rules: evacuates}, ProofMissing},
		"silence, after the proof":          {facts{was: Proven}, Proven},
		"no mark":                           {facts{said: noMark}, ProofMissing},
		"no mark, on a declaration":         {facts{said: noMark, rules: evacuates, isDeclared: true}, ProofMissing},
		"no mark, after a host had it":      {facts{said: noMark, rules: evacuates, isShared: true}, ProofMissing},
		"no mark, outside the cluster":      {facts{said: noMark, isDeclared: true, isOutside: true}, ProofMissing},
		"no mark, and only volumes":         {facts{said: noMark, isVolume: true}, ProofNeedless},
		"no mark, by local_disks":           {facts{said: noMark, rules: evacuates}, ProofNeedless},
		"no mark, by a waiver":              {facts{said: noMark, rules: waived, isDeclared: true}, ProofNeedless},
		"no mark, before a waiver":          {facts{was: ProofAwaited, said: noMark, rules: waived}, ProofMissing},
		"silence":                           {facts{}, ProofAwaited},
		"silence, on a declaration":         {facts{isDeclared: true}, ProofAwaited},
		"silence, outside on a declaration": {facts{isDeclared: true, isOutside: true}, ProofNeedless},
		"silence, outside after a yes":      {facts{isShared: true, isOutside: true}, ProofAwaited},
		"silence, by local_disks":           {facts{rules: evacuates}, ProofNeedless},
		"a deletion":                        {facts{was: ProofMissing, isDeleted: true}, ProofWaived},
	} {
		p := &Prover{Now: time.Now, IsOutside: func(string) bool { return c.isOutside }}
		s := Subject{Source: "compute-1",
			Storage: record.Storage{LastMark: lastMark, Kind: "files", IsShared: c.isShared},
			Rules:   c.rules}
		if c.hasNoRecord {
			s.Storage, s.Since = record.Storage{}, lastMark
		}
		server := nova.Server{ID: "a", Host: "compute-2", FromImage: !c.isVolume}
		a := arrival{Proof: c.was, server: server, isDeleted: c.isDeleted}
		got, err := p.proofOf(t.Context(), s, a, c.said, &DiskJudge{API: declaring{isDeclared: c.isDeclared}})
		if err != nil || got.Proof != c.want {
			t.Errorf("%s: got %q (%v), want %q", name, got.Proof, err, c.want)
		}
	}
}

func TestAMigrationHidesNoBlankDisk(t *testing.T) {
	mark, noMark := look{true, time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)}, look{hasAnswered: true}
	for name, c := range map[string]struct {
		was         Proof
		first, want look
	}{
		"the first host lacks the mark":        {ProofAwaited, noMark, noMark},
		"it has died since":                    {ProofAwaited, look{}, mark},
		"it has lost the mark after the proof": {Proven, noMark, mark},
	} {
		a := arrival{Evacuation: 7, Proof: c.was, server: nova.Server{Host: "present"}}
		a.rebuiltOn = destinationOf(a.Result, []nova.Migration{{ID: 7, Dest: "first"}})
		if got := a.decisiveLook(map[string]look{"first": c.first, "present": mark}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestProofsSurviveTheStoreAndASupervisorThatDropsThem(t *testing.T) {
	ours := Verification{Host: "compute-1", Source: "compute-1", Since: time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)}
	for n, p := range proofOrder {
		ours = ours.with([]Result{Result{Evacuation: n + 1, State: Working}.withProof(p)})
	}
	stored, err := Parse(ours.Host, ours.Encode())
	if err != nil || !stored.Equal(ours) {
		t.Fatalf("%s\ngot %+v (%v)", ours.Encode(), stored, err)
	}
	// Release 0.8.0 writes no proofs, and finds each undeclared disk at risk.
	head, _, _ := strings.Cut(ours.Encode(), " "+proofKey)
	older, _ := Parse(ours.Host, head+" disk,at_risk=1,1,1,1,1,1,1")
	merged := ours.Merge(older)
	for _, r := range merged.Results {
		// A lower Disk would make that release write again, for ever.
		if r.Proof != proofOrder[r.Evacuation-1] || r.Disk != DiskAtRisk || r.WarnsOfDisk() == (r.Proof == Proven) {
			t.Errorf("merged: %+v", r)
		}
	}
	if !merged.Adds(older) {
		t.Error("the proofs are not stored again")
	}
}

func TestAnOpenEvacuationThatALaterOneHasReplacedIsNoArrival(t *testing.T) {
	for _, status := range []nova.Status{nova.StatusDone, nova.StatusCompleted} {
		evacuations := []nova.Migration{{ID: 2, Instance: "a", Status: status}, {ID: 1, Instance: "a", Status: nova.StatusAccepted}}
		if _, isArrival := (Verification{}).withArrivals(evacuations, true).Find(1); isArrival {
			t.Errorf("after one that is %s, the open evacuation counts as an arrival", status)
		}
	}
}
