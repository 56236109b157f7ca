package lifecycle

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

// Each message tells an operator what is wrong, what happens next, and what to do.
func TestMessages(t *testing.T) {
	window := record.Disarmed{Host: "compute-1", At: t0, Until: t0.Add(2 * time.Hour), By: "ctl1", Reason: "new PSU"}
	burnt := record.Record{Host: "compute-1", Phase: record.Returning, Skipped: 2}
	var c wording.Catalog
	c.Add("diedDisarmed", Resumable(diedDisarmed(window), "compute-1"))
	c.Add("diedDisarmed", Resumable(diedDisarmed(record.Disarmed{Reason: "new PSU"}), "compute-1"))
	c.Add("diedDisarmed", Resumable(diedDisarmed(record.NewTrial(window.Until, "ctl1")), "compute-1"))
	c.Add("SameHost", SameHost("compute-1", "compute-1.example.org"))
	c.Add("manualPowerOn", manualPowerOn("compute-1", "compute-1"))
	c.Add("purgePending", purgePending("compute-1"))
	c.Add("retriedRebuildIsQueued", retriedRebuildIsQueued("compute-1", "compute-1"))
	c.Add("notListed", notListed("compute-1"))
	c.Add("cellDown", cellDown("compute-1"))
	c.Add("notMember", notMember("compute-1", true))
	c.Add("notMember, a full member", notMember("ctl2", false))
	c.Add("NotStarted", NotStarted("compute-1"))
	c.Add("MountIsMissing", MountIsMissing("compute-1", "/var/lib/nova/instances"))
	c.Add("evacuationsOpen", evacuationsOpen("compute-1", record.PowerOn, []string{"a", "b", "c"}))
	c.Add("evacuationsOpen", evacuationsOpen("compute-1", record.ComputeRunning, []string{"a", "b", "c", "d"}))
	c.Add("evacuationsRepeated", evacuationsRepeated("compute-1", []string{"a", "b"}))
	c.Add("restarting", restarting("compute-1"))
	c.Add("notRestarted", notRestarted(burnt, permit.Standby))
	c.Add("notRestarted", notRestarted(record.Record{Host: "compute-1"}, permit.Disarmed))
	c.Add("manualAdmit", manualAdmit("compute-1"))
	c.Add("flaps", flaps("compute-1", 3, 24*time.Hour))
	c.Add("awaitsHealth", awaitsHealth("compute-1", "storage"))
	c.Add("healthyDelayPending", healthyDelayPending("compute-1", 5*time.Minute))
	c.Add("wasShutDown", wasShutDown(record.Record{Host: "compute-1"}, false))
	c.Add("wasShutDown", wasShutDown(burnt, false))
	c.Add("FencedAtColdStart", record.FencedAtColdStart("compute-1"))
	c.Add("notPoweredOn", notPoweredOn(burnt, permit.Standby))
	c.Add("notPoweredOn", notPoweredOn(burnt, permit.Disarmed))
	c.Add("notPoweredOn", notPoweredOn(record.Record{Host: "compute-1"}, permit.ClusterMaintenance))
	c.Add("OnWithoutNova", record.OnWithoutNova("ctl3"))
	c.Add("offUntilNovaAnswers", offUntilNovaAnswers("compute-1", false))
	c.Add("offUntilNovaAnswers", offUntilNovaAnswers("ctl3", true))
	c.Add("keptOffWithoutNova", keptOffWithoutNova(burnt, permit.Disarmed, true))
	c.Add("keptOffWithoutNova", keptOffWithoutNova(burnt, permit.ShutDown, true))
	c.Add("keptOffWithoutNova", keptOffWithoutNova(burnt, permit.KeepOff, false))
	c.Add("leftAlone", leftAlone(burnt, permit.ConnectionStopped))
	late := record.NewlyFenced("compute-1", "", record.Stamp{}).ColdStarted(2, record.Status{}, time.Time{})
	late.Late = true
	c.Add("awaitsCompute", awaitsCompute(record.Record{}, "compute-1"))
	c.Add("awaitsCompute, at a cold start", awaitsCompute(late, "compute-1"))
	c.Add("wasShutDown, at a cold start", wasShutDown(late, false))
	c.Add("wasShutDown, with disks that may be shared", wasShutDown(burnt, true))
	c.Add("waitForDisks", waitForDisks(burnt.Returned("", t0), evacuate.Stranded{KeepDisks: 2}))
	c.Add("waitForDisks, which may be shared",
		waitForDisks(burnt.Returned("", t0), evacuate.Stranded{KeepDisks: 2, MayBeShared: true}))
	c.Add("InstancesWait", InstancesWait(burnt))
	c.Add("awaitsBoot", awaitsBoot(record.Record{Host: "compute-1"}, 15*time.Minute))
	c.Add("awaitsBoot, at a cold start", awaitsBoot(late, time.Hour))
	c.Add("leftToTechnician", leftToTechnician(record.Record{Host: "compute-1"}))
	c.Add("leftToTechnician, after a boot", leftToTechnician(record.Record{Host: "compute-1", Power: record.PowerOn}))
	c.Add("fencingForNoBoot", fencingForNoBoot("compute-1"))
	for _, proof := range []disks.Proof{disks.ProofAwaited, disks.ProofUnanswered, disks.ProofMissing} {
		web := verify.Result{Instance: "3f2b8c1e-5d4a-4b6f-9c7e-1a2b3c4d5e6f", Name: "web",
			Host: "compute-2", Proof: proof}
		c.Add("disksUnproven, "+string(proof), disksUnproven(burnt, []verify.Result{web, web}))
	}
	c.Add("disksUnproven", disksUnproven(burnt, []verify.Result{{Evacuation: 7, Proof: disks.ProofMissing}}))
	c.Check(t, "Resumable", "vetoed")
}

func TestAHostThatBootsInAWindowStillShowsIt(t *testing.T) {
	for _, inMaintenance := range []bool{false, true} { // status itself adds a maintenance, and admit refuses it
		step, _ := decided(State{
			Record: record.NewlyRebooted("ctl3", "", record.Outage{From: t0, To: t0}, 6, record.Stamp{At: t0}),
			Now:    t0, Ownership: Ownership{State: Claimable}, Match: hostname.Match{State: hostname.Unique},
			Disarmed: []record.Disarmed{{Host: "ctl3", Reason: "new PSU", Parks: inMaintenance}},
		}, nil)
		for _, text := range []string{"(new PSU)", "nova-evac arm ctl3", "nova-evac admit ctl3"} {
			if s := step.Next.Status; strings.Contains(s.String(), text) == inMaintenance || s.Urgency != record.Deferred {
				t.Errorf("%v: %q, want %q only without a maintenance", s.Urgency, s, text)
			}
		}
	}
}
