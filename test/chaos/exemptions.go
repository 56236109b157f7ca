package chaos

import (
	"slices"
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
