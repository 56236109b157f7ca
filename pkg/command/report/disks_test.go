package report

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

func TestOnlyAProofEndsTheWarningAboutADisk(t *testing.T) {
	for name, c := range map[string]struct {
		journal []event.Name
		stored  verify.Result
		want    bool
	}{
		"proven in the store, late": {[]event.Name{event.DiskReplaced},
			verify.Result{Proof: disks.Proven, Disk: verify.DiskAtRisk}, false},
		"proven in the journal, late": {[]event.Name{event.DiskReplaced, event.DiskProven}, verify.Result{}, false},
		"missing for another supervisor": {[]event.Name{event.DiskProven},
			verify.Result{Proof: disks.ProofMissing}, true},
		"declared, and awaited": {nil, verify.Result{Proof: disks.ProofAwaited, Disk: verify.DiskKept}, true},
	} {
		f := Facts{Migrations: []nova.Migration{{ID: 7, Instance: "a", Evacuation: true, Status: nova.StatusDone}}}
		for _, e := range c.journal {
			f.Fencing.Verifications = append(f.Fencing.Verifications, event.Event{Name: e, Evacuation: 7})
		}
		c.stored.Evacuation = 7
		Verifier{Stored: []verify.Verification{{Results: []verify.Result{c.stored}}}}.JudgeDisks(t.Context(), &f, nil)
		if f.ReplacedDisks["a"] != c.want {
			t.Errorf("%s: warning: got %v, want %v", name, !c.want, c.want)
		}
	}
}
