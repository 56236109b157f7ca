package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Verdict is the decision about one instance on the host.
type Verdict struct {
	ID, Name string
	Project  string // its ID
	State    record.InstanceState
	Reason   Reason
	// RequestError is Nova's message if the instance's last request has failed.
	RequestError string
	// Tier is the instance's tier. BlocksLaterTiers is true if later tiers wait for the instance.
	Tier             int
	BlocksLaterTiers bool
	// GuestAt is an unusable host on which a guest of the instance may run. The instance is Failed for that reason.
	GuestAt string
	// Dest is the host on which Nova rebuilds the instance, if known.
	Dest string
	// Reset is the vm_state to which the instance must be reset before its evacuation, or empty for no reset.
	Reset string
	// Unconfirmable is why a resized instance is NotEvacuable although reset_states lists that state.
	Unconfirmable ResizeBlocker
	// SharedDisk is true if the instance has a disk that its requests must keep: one that is declared as shared, or that
	// another host has found. NeedsPeer is true if the scheduler must not choose, so that a request names a host that has it.
	SharedDisk, NeedsPeer bool
	// Decision is the result of the operator's rules for the instance.
	Decision rules.Decision
	// Began is when the current evacuation began, on Nova's clock, or zero if none is in progress.
	Began history.Time
	// Overdue is true if that evacuation has taken longer than Plan.OverdueAfter. NotBegun is true if no destination has
	// begun it, and the limit is then history.MinOverdue.
	Overdue, NotBegun bool
	// IsInLine is true if Dest still works on other rebuilds, behind which a request that it has not begun may wait. Only
	// Observation.Overdue sets it.
	IsInLine bool
	// HealsOn is the host on which nova-evac replaces a leftover guest of the instance, so that no operator is needed.
	// IsInterrupted is true from the request to remove such a guest until the instance has been rebuilt.
	HealsOn       string
	IsInterrupted bool
	// Kept is why its leftover guest is not removed.
	Kept Keep
}

// isReady reports whether the instance lacks only a slot and its turn.
func (i Verdict) isReady() bool { return i.State == record.InstanceWaiting && i.Reason != DiskInDoubt }

func (i Verdict) isRefused() bool { return i.Reason == RequestFailed || i.Reason == AlwaysRefused }

// isOnlyHealing reports whether its leftover guest is all that there is to say about a failed instance.
func (i Verdict) isOnlyHealing() bool {
	return i.HealsOn != "" && i.State == record.InstanceFailed && (i.Reason == RebuildFailed || i.Reason == NoResult)
}

// Plan is the result of Decide: what to do for a host now. It contains no prose; Messages renders it.
type Plan struct {
	// ForceDown is true if forced_down must be set in Nova first. Nothing is submitted until it has been read back.
	ForceDown bool
	// Disable is the disabled_reason to set with it. It is empty if the service has it already.
	Disable string
	// Service is the host's nova-compute, as read.
	Service nova.Service
	// MaySend is true if more instances may be submitted as slots become free.
	MaySend bool
	// Paused is true if instances wait only for Nova to learn of Situation.LostHosts, or for Situation.Gap.
	Paused bool
	// Slots is the current limit on concurrent evacuations from the host.
	Slots int
	// Burst is the host's current share of the constant Burst, and PerDestination is as in Policy.
	Burst, PerDestination int
	// Width is as in Situation.
	Width int
	// Pace is what allows fewer requests than there are free slots.
	Pace Pace
	// OverdueAfter is the age at which a rebuild gives up its slot, and an operator is asked to look at it.
	OverdueAfter time.Duration
	// Send holds the evacuations to request now, in order.
	Send []Send
	// Remove holds the leftover guests to remove now. Hasten lists the instances whose backoff is to be the shortest: their
	// guest is gone, or a retry has to find it first.
	Remove []Removal
	Hasten []string
	// Postpone lists the instances whose leftover guests only wait for their turn. Their retries could only fail, and
	// would load Nova while the user of a removed guest waits for it.
	Postpone []string
	// MarkError lists the skipped instances whose guests a live migration may have switched over to another host.
	// nova-evac sets them to error in Nova. Otherwise, with resume_guests_state_on_host_boot, the host would start a
	// second copy (nova/compute/manager.py, _init_instance).
	MarkError []string
	// PowerUnknown is true until it is known whether the host was off, which decides whether MarkError applies, and
	// while its mark may advance.
	PowerUnknown bool
	// Tier is the current tier; later ones wait. TierBegins is when its first instance may be submitted, or zero for
	// now.
	Tier       int
	TierBegins time.Time
	// Instances are the verdicts on the instances of the history, in the same order.
	Instances []Verdict
	// Finished is true when nothing remains to be done.
	Finished bool
	// Returned is true if the host came back up before forced_down was set, or if somebody has returned it to service.
	// It is not forced down, and nothing is submitted.
	Returned bool
	// ReadyToEnable is true if a returned host only has to be enabled.
	ReadyToEnable bool
	// Held counts the instances that are not submitted because they may be running on the host.
	Held int
	// ChangesAt is the earliest time at which a timer changes the plan, or zero if only Nova can change it.
	ChangesAt time.Time
}

// Pace is what holds requests back although slots are free. It only chooses a message.
type Pace int

// The values of Pace. wave.go has the rules for destinations and Cinder, and throttle.go that for failures.
const (
	NotPaced Pace = iota
	PacedByDestinations
	PacedByCinder
	PacedByFailures
)

// Send describes one evacuation request to submit.
type Send struct {
	ID string
	// Dest is the destination host, or empty to let the scheduler choose.
	Dest string
	// PreviousHosts are the hosts to which the instance may have been evacuated before, whatever Nova's records show.
	// If it has an allocation in placement on one of them, that host overrides Dest.
	PreviousHosts []string
	// FailedHosts are the other hosts on which a rebuild of the instance has failed. If one has a domain of it, the request
	// is not sent, and the retries go only there.
	FailedHosts []string
	// OldDomains is as in history.Instance. Those domains do not count while they are shut off.
	OldDomains []string
	// Retry is not nil if the request replaces a lost one.
	Retry *Retry
	// CheckStopped is true if the instance may have been stopped before an earlier evacuation (see mayHaveBeenStopped).
	// Nova would start it, so if its actions show that it was stopped, it is stopped after its arrival.
	CheckStopped bool
	// CheckCrashStop is true if the instance is stopped, possibly by Nova's power sync (see history.Power). If its
	// actions confirm that, it is reset to active first, and runs on its new host.
	CheckCrashStop bool
	// Reset is as in Verdict. A reset also ends the instance's task.
	Reset string
	// Resize is the status of the instance's resize if that has yet to be confirmed, and otherwise empty.
	Resize nova.Status
	// Stopped is true if Nova is to stop the instance at its destination. Stop is true
	// if nova-evac has to do that after the arrival, because Nova would start it.
	Stopped, Stop bool
	// KeepsDisk is true if the destination must have the instance's disk.
	KeepsDisk bool
	// IsBound is true if no host but Dest may get the request, because that one may have a guest or an earlier request.
	IsBound bool
}

// HasDiskCheck reports whether a destination that does not see the disk is to refuse. Nova takes that flag only at a
// microversion in which a named host is forced.
func (s Send) HasDiskCheck() bool { return s.KeepsDisk && s.Dest == "" }

// withPower resolves CheckStopped or CheckCrashStop, given the power state from the instance's actions.
func (s Send) withPower(power history.Power) Send {
	switch {
	case s.CheckStopped:
		s.Stop = power.StaysStopped()
	case power.StoppedByCrash && power.Wanted != history.Paused:
		s.Reset, s.Stop = "active", false
	}
	return s
}

// Count returns how many instances are in one of the given states.
func (p Plan) Count(states ...record.InstanceState) int {
	n := 0
	for _, i := range p.Instances {
		if slices.Contains(states, i.State) {
			n++
		}
	}
	return n
}

// countFor returns how many instances have a reason.
func (p Plan) countFor(reason Reason) (n int) {
	for _, i := range p.Instances {
		if i.Reason == reason {
			n++
		}
	}
	return n
}

// count returns how many instances are in a state whose traits satisfy match.
func (p Plan) count(match func(stateTraits) bool) int {
	n := 0
	for _, i := range p.Instances {
		if match(states[i.State]) {
			n++
		}
	}
	return n
}

// laterTierCount counts the waiting instances whose tier has not had its turn yet.
func (p Plan) laterTierCount() int {
	n := 0
	for _, i := range p.Instances {
		if i.isReady() && !p.hasTurn(i) {
			n++
		}
	}
	return n
}

// hasTurn reports whether an instance's tier may be submitted now.
func (p Plan) hasTurn(i Verdict) bool {
	return i.Tier < p.Tier || i.Tier == p.Tier && p.TierBegins.IsZero()
}

// countNoCapacity counts the instances that still have to move and for which no host was found at the last attempt.
func countNoCapacity(plan Plan, h history.History) int {
	n := 0
	for at, i := range plan.Instances {
		if i.Reason == NoPeer ||
			(i.State == record.InstanceWaiting || i.State == record.InstanceFailed) && i.Reason != Obstructed &&
				h.Instances[at].NoValidHost() {
			n++
		}
	}
	return n
}
