package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// Verdict says what is to become of one instance.
type Verdict struct {
	ID, Name string
	State    State
	Reason   Reason
	// Tier is the instance's tier. Awaited is true if later tiers wait for the instance.
	Tier             int
	BlocksLaterTiers bool
	// GuestAt is an unusable host on which a guest of the instance may run. The instance is Failed for that reason.
	GuestAt string
	// Dest is the host on which Nova rebuilds the instance, if known.
	Dest string
	// Reset is the vm_state to which the instance has to be reset before it is sent; empty: it needs no reset.
	Reset string
	// SharedDisk is true if the instance has a disk that only some hosts reach. It is sent to one of them by name.
	SharedDisk bool
	// Decision is what the operator has chosen for the instance.
	Decision rules.Decision
	// Began is when the current evacuation began, by Nova's clock; zero: none is under way.
	Began history.Time
}

// Plan is what to do now. It holds no sentence: Words puts it in words.
type Plan struct {
	// ForceDown is true if Nova has to be told first that the host
	// is down. Nothing is sent until that was read back.
	ForceDown bool
	// Disable is the disabled_reason to set at the same time; empty: an operator has disabled the service.
	Disable string
	// Service is the host's nova-compute, as read.
	Service nova.Service
	// MaySend is true if more may be sent as slots become free.
	MaySend bool
	// Slots is how many instances of the host may be under way at once now.
	Slots int
	// Send holds the evacuations to send now, in order.
	Send []Send
	// MarkError names the instances that stay on the host although a live migration may have switched their guests over
	// to another one. nova-evac sets them to error in Nova. Otherwise, with resume_guests_state_on_host_boot, the
	// host starts them a second time (nova/compute/manager.py, _init_instance).
	MarkError []string
	// PowerUnknown is true until it is known whether the host was off, and so whether there is anything to Keep.
	PowerUnknown bool
	// Tier is the tier whose turn it is: later ones wait.
	// TierBegins is when its first instance may be sent; zero: now.
	Tier       int
	TierBegins time.Time
	// Instances are the verdicts on the instances of the history, in the same order.
	Instances []Verdict
	// Finished is true when nothing is left to do.
	Finished bool
	// Returned is true if the host was on again before Nova was told that it is down, or
	// if somebody has let it in. Nova has it as not forced down, and nothing is sent.
	Returned bool
	// ReadyToEnable is true if a returned host only has to be enabled.
	ReadyToEnable bool
	// Held counts the instances that are not sent because they may run on the host.
	Held int
	// ChangesAt is when the plan changes by itself at the earliest; zero: only Nova can change it.
	ChangesAt time.Time
}

// Send is one evacuation to be sent.
type Send struct {
	ID string
	// Dest is the host to send the instance to; empty: the scheduler chooses.
	Dest string
	// PreviousHosts are the hosts to which the instance may have been sent before, whatever Nova's records say. If placement
	// has set room aside for the instance on one of them, the instance is sent there, whatever Dest is.
	PreviousHosts []string
	// CheckStopped is true if the instance may have been stopped before an earlier evacuation (see mayHaveBeenStopped).
	// Nova would start it: if its actions say that it was stopped, it is stopped after its arrival.
	CheckStopped bool
	// CheckCrashStop is true if the instance is stopped, and Nova's power sync may have done that (see history.Power). If its
	// actions say so, it is reset to active first, and runs on its new host.
	CheckCrashStop bool
	// Reset is as in Verdict. A reset also ends the instance's task.
	Reset string
	// Stopped is true if Nova is to stop the instance at its destination. Stop is true
	// if nova-evac has to do that after the arrival, because Nova would start it.
	Stopped, Stop bool
}

// withPower returns the request of an instance with Again or Revive, given what its actions say.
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
func (p Plan) Count(states ...State) int {
	n := 0
	for _, i := range p.Instances {
		if slices.Contains(states, i.State) {
			n++
		}
	}
	return n
}

// count returns how many instances are in a state with the given meaning.
func (p Plan) count(such func(stateTraits) bool) int {
	n := 0
	for _, i := range p.Instances {
		if such(states[i.State]) {
			n++
		}
	}
	return n
}

// laterTierCount counts the waiting instances whose tier has not had its turn yet.
func (p Plan) laterTierCount() int {
	n := 0
	for _, i := range p.Instances {
		if i.State == Waiting && !p.hasTurn(i) {
			n++
		}
	}
	return n
}

// hasTurn reports whether an instance's tier lets it be sent now.
func (p Plan) hasTurn(i Verdict) bool {
	return i.Tier < p.Tier || i.Tier == p.Tier && p.TierBegins.IsZero()
}

// countNoCapacity counts the instances that are still to be sent and for which the scheduler found no host the last time.
func countNoCapacity(plan Plan, h history.History) int {
	n := 0
	for at, i := range plan.Instances {
		if i.Reason == NoPeer || (i.State == Waiting || i.State == Failed) && h.Instances[at].NoValidHost() {
			n++
		}
	}
	return n
}
