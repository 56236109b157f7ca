package verify

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

func TestProofsSurviveTheStoreAndASupervisorThatDropsThem(t *testing.T) {
	ours := Verification{Host: "compute-1", Source: "compute-1", Since: time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)}
	for n, p := range disks.ProofOrder {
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
		want := disks.ProofOrder[r.Evacuation-1]
		if r.Proof != want || r.Disk != DiskAtRisk || r.WarnsOfDisk() == (r.Proof == disks.Proven) {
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

func TestTheRebuilderThatLacksTheMarkSurvivesTheStoreAndASupervisorThatDropsIt(t *testing.T) {
	missing := Result{Evacuation: 1, State: Working, Instance: "a", Host: "present", LackedOn: "first"}
	ours := Verification{Host: "compute-1", Source: "compute-1", Since: time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)}.
		with([]Result{missing.withProof(disks.ProofMissing)})
	stored, _ := Parse(ours.Host, ours.Encode())
	older, _ := Parse(ours.Host, strings.Replace(ours.Encode(), ",,first", "", 1)) // as release 0.9.0 writes it
	for name, v := range map[string]Verification{"stored": stored, "merged": ours.Merge(older)} {
		if why := v.Results[0].WhyUnproven("compute-1"); !strings.Contains(why, "not on first") || !v.Adds(older) {
			t.Errorf("%s: got %q, want it to name the first host, and to be stored again", name, why)
		}
	}
}
