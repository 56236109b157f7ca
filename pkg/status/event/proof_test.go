package event

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

func TestAFailedProofCallsAnOperatorAndAProofIsOnlyJournaled(t *testing.T) {
	v := verify.Verification{Host: "compute-1", Source: "compute-1"}
	unanswered := verify.Result{Evacuation: 7, Instance: "a", Disk: verify.DiskAtRisk, Proof: disks.ProofUnanswered}
	missing, proven := unanswered, unanswered
	missing.Proof, proven.Proof = disks.ProofMissing, disks.Proven
	if !hasDiskNews(unanswered, missing) || !hasDiskNews(unanswered, proven) || hasDiskNews(missing, missing) {
		t.Error("each change of the proof needs one event")
	}
	first, _ := notificationOf(diskEvent(v, unanswered))
	second, isNotified := notificationOf(diskEvent(v, missing))
	if !isNotified || second.Urgency != record.ActionRequired || second.Instance != "a" || second.ID == first.ID ||
		!strings.Contains(second.Reason, "copy its old disk") {
		t.Errorf("missing: %+v", second)
	}
	if n, isNotified := notificationOf(diskEvent(v, proven)); isNotified {
		t.Errorf("proven: %+v", n)
	}
}
