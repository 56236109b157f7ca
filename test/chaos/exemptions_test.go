package chaos

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the one table of harm that does not fail a schedule

// exemption is an entry of docs/limits.md or docs/reference/known-problems.md. Adding or widening one is a decision
// about the product.
type exemption struct {
	id string // the entry's anchor
	// ceiling is in how many of 1,000 schedules it may be needed.
	ceiling int
	covers  func(h harm) bool
}

// queuedRebuildTimeout is how long supervisors wait for a rebuild that is queued for a failed host, before they send it
// again.
const queuedRebuildTimeout = 210 * time.Second

// exemptions are tried in order. Each looks only at the events that diagnose has tied to the harm.
//
// The first three cannot apply to the recommended configuration, which has monitors and no other evacuator.
var exemptions = []exemption{
	{"unnamed-second-guest", 25, func(h harm) bool { return h.is(leftTwoGuests) && h.afterKnownLimit }},
	{"other-evacuator", 50, func(h harm) bool { return h.by(otherEvacuator) && !h.is(unreported, leftTwoGuests) }},
	{"own-request-collides", 25, func(h harm) bool {
		return h.by(metEvacuator, overdueMetEvacuator) &&
			h.is(novasim.DoubleSend, novasim.SplitBrain, novasim.DeletedEarly, novasim.Lost, leftInError, leftInTask)
	}},
	{"forget-opens-gate", 10, func(h harm) bool {
		return h.by(queuedRequest, queuedRebuild, earlyBoot) && h.start.forgotten && !h.is(unreported, leftStopped)
	}},
	{"lost-record-opens-gate", 2, func(h harm) bool {
		opened := h.start.config.gate && h.start.recordLost
		return h.by(queuedRequest, queuedRebuild, earlyBoot) && opened && !h.is(unreported, leftStopped)
	}},
	{"queued-request", 20, func(h harm) bool {
		return h.by(queuedRequest) && h.start.unsupervised() && !h.is(unreported)
	}},
	{"queued-rebuild-power-on", 10, func(h harm) bool {
		// Supervisors have to notice a power-on that came earlier, and to expect one if the cluster reboots hosts.
		unnoticed := h.start.unsupervised() && h.start.staysOff && h.start.poweredOn.After(h.other.Accepted.Add(-15*time.Second))
		return h.by(queuedRebuild) && h.is(novasim.DoubleSend, novasim.SplitBrain) && (unnoticed || h.start.admitted)
	}},
	{"queued-rebuild-old", 5, func(h harm) bool {
		return h.by(queuedRebuild) && h.is(novasim.DoubleSend, novasim.SplitBrain) && h.event.Started.Sub(h.event.Queued) > queuedRebuildTimeout
	}},
	{"queued-rebuild-shelved", 2, func(h harm) bool { return h.by(queuedRebuild) && h.is(leftInError) && h.loggedAsShelved }},
	{"live-migration-early-boot", 10, func(h harm) bool {
		return h.by(earlyBoot) && h.is(novasim.SplitBrain) && h.start.unsupervised() && h.other.Action == "live-migration"
	}},
	{"live-migration-remains", 3, func(h harm) bool {
		return h.by(userRequest) && h.is(novasim.SplitBrain) && h.other.Action == "live-migration"
	}},
	{"user-start-early-boot", 2, func(h harm) bool {
		return h.by(userRequest) && h.is(novasim.SplitBrain) && h.other.Action == "evacuate" &&
			h.executedAfter.unsupervised() && h.executedAfter.at.After(h.other.Accepted)
	}},
	{"early-boot-deletes-disk", 60, func(h harm) bool {
		return h.by(earlyBoot) && h.is(novasim.DeletedEarly, novasim.Lost) && h.start.unsupervised()
	}},
	{"refence-after-boot", 15, func(h harm) bool { return h.by(earlyBoot) && h.is(guestsFenced) && h.start.unsupervised() }},
	{"rollback-during-boot", 2, func(h harm) bool { return h.by(lostPowerOn) && h.is(guestsFenced) }},
	{"boot-during-request", 3, func(h harm) bool { return h.by(bootInFlight) }},
	{"request-outlives-timeout", 15, func(h harm) bool { return h.by(overdueRequest) && !h.is(novasim.DoubleSend) }},
	{"retry-slow-rebuild", 10, func(h harm) bool { return h.by(operatorRetry) }},
	{"dropped-revert", 5, func(h harm) bool { return h.by(droppedRevert) }},
	{"dropped-request", 5, func(h harm) bool {
		return h.by(droppedRequest) && h.is(leftInTask) && (h.event.Action == "resize" || h.event.Action == "migrate")
	}},
	{"stopped-compute", 10, func(h harm) bool { return h.by(noFailover) && h.is(leftInError, leftInTask) }},
	{"second-reboot", 5, func(h harm) bool { return h.by(justStarted) && h.is(guestRebooted) }},
	{"stays-stopped", 10, func(h harm) bool { return h.by(newRecord, userRebuild) && h.is(leftStopped, unreported) }},
	{"stopped-instance-runs", 5, func(h harm) bool {
		return h.by(newRecord, stopInterrupted, userRebuild) && h.is(leftRunning)
	}},
}

// exemptionOf returns the exemption that covers harm, or nil. None covers the removal of a guest that Nova has adopted.
// In the recommended configuration, none covers a host's deletion of an instance with a disk that is no volume.
func exemptionOf(h harm) *exemption {
	if h.breaksGuarantee() || h.is(novasim.AdoptedGuestEnded) || (h.isOfGuardedDisk && classOf(h.kind) == lostDisk) {
		return nil
	}
	for n := range exemptions {
		if exemptions[n].covers(h) {
			return &exemptions[n]
		}
	}
	return nil
}

// breaksGuarantee reports whether harm is one that broker access and the gate rule out. No exemption covers it.
func (h harm) breaksGuarantee() bool {
	return h.start.config.recommended() && !h.start.forgotten && !h.start.recordLost && h.by(queuedRequest, queuedRebuild, earlyBoot) &&
		h.is(novasim.SplitBrain, novasim.Stopped, novasim.Lost, novasim.DeletedEarly)
}

func (h harm) is(kinds ...string) bool { return slices.Contains(kinds, h.kind) }
func (h harm) by(causes ...cause) bool { return slices.Contains(causes, h.cause) }

func TestEachExemptionIsADocumentedLimit(t *testing.T) {
	var limits []byte
	for _, page := range []string{"docs/limits.md", "docs/reference/known-problems.md"} {
		text, err := os.ReadFile("../../" + page)
		if err != nil {
			t.Fatal(err)
		}
		limits = append(limits, text...)
	}
	seen := map[string]bool{}
	for _, e := range exemptions {
		if !strings.Contains(string(limits), fmt.Sprintf("<a id=%q>", e.id)) {
			t.Errorf("neither the limits nor the known problems have the anchor %s", e.id)
		}
		if seen[e.id] || e.ceiling <= 0 {
			t.Errorf("%s is in the table twice, or has no ceiling", e.id)
		}
		seen[e.id] = true
	}
}

func TestAnExemptionDependsOnTheEventThatDidTheHarm(t *testing.T) {
	began := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	staleStart := novasim.Cause{Action: "start", Request: "req-user", Host: "compute-1", Queued: began, Started: began.Add(time.Hour)}
	ours := novasim.Cause{Action: "evacuate", Request: "req-ours", Accepted: began.Add(time.Minute)}
	later := novasim.Cause{Action: "evacuate", Request: "req-later", Accepted: began.Add(2 * time.Hour)}
	boot := novasim.Cause{Action: novasim.ComputeStart, Host: "compute-1", Started: staleStart.Started}
	inFlight := novasim.Cause{Action: "evacuate", Request: "req-slow", Accepted: began.Add(time.Hour + 15*time.Second)}
	recommended := config{broker: true, gate: true}
	for _, c := range []struct {
		name   string
		start  computeStart
		events []novasim.Cause
		want   string
	}{
		{"a manual power-on without the gate", computeStart{by: byOperator}, []novasim.Cause{staleStart, ours}, "queued-request"},
		{"nova-evac's own power-on", computeStart{by: byNovaEvac}, []novasim.Cause{staleStart, ours}, ""},
		{"a manual power-on behind the gate", computeStart{by: byOperator, config: config{gate: true}}, []novasim.Cause{staleStart, ours}, ""},
		{"admit with the broker and the gate", computeStart{by: byOperator, config: recommended, admitted: true},
			[]novasim.Cause{{Action: "evacuate", Host: "compute-1", Queued: began, Started: began.Add(time.Hour)}, ours}, ""},
		{"forget with the broker and the gate", computeStart{by: byOperator, config: recommended, forgotten: true},
			[]novasim.Cause{staleStart, ours}, "forget-opens-gate"},
		{"the gate finds no record", computeStart{by: byOperator, config: recommended, unrecorded: true},
			[]novasim.Cause{staleStart, ours}, ""},
		{"because the CIB has just lost it", computeStart{by: byOperator, config: recommended, recordLost: true},
			[]novasim.Cause{staleStart, ours}, "lost-record-opens-gate"},
		{"two evacuations after a manual power-on", computeStart{by: byOperator}, []novasim.Cause{later, ours}, ""},
		{"a boot during a request", computeStart{by: byOperator, poweredOn: began.Add(time.Hour - 25*time.Second)},
			[]novasim.Cause{inFlight, boot}, "boot-during-request"},
		{"a boot before it", computeStart{by: byOperator, poweredOn: began.Add(58 * time.Minute)}, []novasim.Cause{inFlight, boot}, ""},
		{"an evacuation long after a stale start", computeStart{by: byOperator}, []novasim.Cause{later, staleStart}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &surroundings{ledger: newLedger()}
			c.start.host, c.start.at = "compute-1", staleStart.Started
			s.ledger.requests[inFlight.Request] = request{cluster: &world{}, inFlight: 45 * time.Second}
			s.ledger.starts = []computeStart{c.start}
			got := ""
			if e := exemptionOf(s.diagnose(novasim.SplitBrain, "vm", "", c.events...)); e != nil {
				got = e.id
			}
			if got != c.want {
				t.Errorf("the exemption is %q, want %q", got, c.want)
			}
		})
	}
}

func TestNoExemptionCoversALostDiskInTheRecommendedConfiguration(t *testing.T) {
	for _, kind := range []string{novasim.Lost, novasim.DeletedEarly} {
		h := harm{kind: kind, cause: earlyBoot, start: computeStart{config: recommendedConfig, forgotten: true}}
		if exemptionOf(h) == nil {
			t.Errorf("%s of an instance on volumes is not covered", kind)
		}
		h.isOfGuardedDisk = true
		if e := exemptionOf(h); e != nil {
			t.Errorf("%s covers %s", e.id, kind)
		}
	}
}

func TestAnExemptionHasACeiling(t *testing.T) {
	for needed, want := range map[int]int{1: 0, 100: 1} {
		r := newReport()
		for n := range 100 {
			var o outcome
			if n < needed {
				o.harms = []harm{{kind: novasim.SplitBrain, cause: otherEvacuator}}
			}
			r.add(uint64(n), o)
		}
		if got := r.exceeded(); len(got) != want {
			t.Errorf("needed in %d of 100 schedules: %q", needed, got)
		}
	}
}
