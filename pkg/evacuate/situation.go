package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/choice"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Policy is what an operator can choose about evacuations.
type Policy struct {
	// MaxInFlight is how many instances of one host may be under way at once. An
	// instance is under way from its request until Nova has finished its evacuation.
	MaxInFlight int
	// Total and PerDestination bound how many instances of all hosts may be under
	// way at once: altogether, and for each host that takes instances. 0: no bound.
	Total, PerDestination int
	// APITime is how long the cloud's API can hold a request that still
	// takes effect: the longest time limit of its proxies and workers.
	APITime time.Duration
	// RetryMin and RetryMax bound the pause before an instance that failed is sent
	// again; it doubles from failure to failure.
	RetryMin, RetryMax time.Duration
	// LeaveError leaves the instances on the host that were in error when the
	// host died. By default nova-evac evacuates them, and they run afterwards.
	LeaveError bool
	// ResetStates are vm_states that Nova does not evacuate. nova-evac resets an instance in such
	// a state to error first. It is then booted on another host, and its old state is forgotten.
	ResetStates []string
	// Choice says which instances are evacuated at all, and in which order.
	Choice choice.Rules
	// TierDelay is the least time from the return of a tier's last instance to the first
	// request for the next tier. Meanwhile the services in the returned instances start.
	TierDelay time.Duration
}

// DefaultPolicy suits a cloud whose proxies cut a request off after a minute.
var DefaultPolicy = Policy{
	MaxInFlight:    16,
	Total:          256,
	PerDestination: 10,
	APITime:        time.Minute,
	RetryMin:       5 * time.Second,
	RetryMax:       5 * time.Minute,
}

// Pause is the pause after the given number of failures, 1 and up.
func (p Policy) Pause(failures int) time.Duration {
	return min(p.RetryMin<<min(failures-1, 20), p.RetryMax)
}

// Attempt is what this process knows of its requests for one instance. If the
// process dies that is lost, and the next owner waits (see Situation.Doubt).
type Attempt struct {
	// Pending is true while the request has no answer.
	Pending bool
	// Answered is when this process noticed the last answer, or its loss.
	Answered time.Time
	// Lost is not zero if the answer was lost and the request may still take effect.
	Lost history.Late
	// LastRecord is the highest id among the instance's evacuation records when
	// the request was sent. A record with a higher id belongs to the request.
	LastRecord int
	// GuestOn is the host on which a hypervisor has found a guest of the instance that Nova does not know
	// of. Nova may forget that: a host that takes up an old message overwrites the instance's fault.
	GuestOn string
	// NoGuest is the evacuation whose destination has looked for a guest of the instance,
	// and has found none. Nor is there one of an earlier evacuation to that host.
	NoGuest history.Evacuation
	// Stop is true if the instance has to be stopped once it has arrived.
	Stop bool
	// Over is true once what came of the request is known.
	Over bool
	// Failures counts failed attempts that are over.
	Failures int
	// NotBefore is when the instance may be sent again.
	NotBefore time.Time
	// Refused is true if the last answer was anything but a yes, and Err is that answer,
	// in Nova's words. Declined is true if Nova has understood the request and said no.
	Refused, Declined bool
	Err               string
	// Unfit are the hosts that requests have named as the destination and that Nova did not take.
	Unfit []string
}

// Situation is all that a decision rests on.
type Situation struct {
	// Now is the present. This and every other time.Time here is by this machine's clock.
	Now time.Time
	// Doubt stands for requests of a dead owner that Nova does not show yet. While they
	// are possible, nova-evac only follows the evacuations that Nova shows as under way.
	Doubt history.Late
	// Continued is true if the host was claimed before. Sent holds all instances that this evacuation has sent.
	Continued bool
	Sent      map[string]bool
	// Writes tells whether Nova's database takes writes.
	Writes history.Writes
	// DisabledReason is the disabled_reason that names this owner's claim.
	DisabledReason string
	// WasDown is true once this run has read forced_down and DisabledReason back from Nova.
	WasDown bool
	// Heartbeat is what the heartbeats of the host's nova-compute
	// say. Source is what all signs together say of the host's power.
	Heartbeat history.Sign
	Source    Source
	// Given is how many of the host's slots other hosts have for now (see Engine.Slots).
	Given int
	// NoAnswer has, by instance, the error of a question that was not answered. The instance waits, and the
	// others of its tier do not wait for it. Questions about aggregates and images have keys of their own.
	NoAnswer map[string]error
	// Mute holds the keys of NoAnswer that have been there for so
	// long that later tiers do not wait for them any more.
	Mute map[string]bool
	// TiersBegun holds the tiers that have had their turn in this run.
	TiersBegun map[int]bool
	// GoesHome is true if the host can be powered on after its evacuation: an instance that no
	// other host takes runs there again. RoomSince is when a compute host last became usable.
	GoesHome  bool
	RoomSince time.Time
	// WantedBack is true if an operator wants the host back with the instances
	// that are still on it. Only those leave that cannot run there again.
	WantedBack bool
	// MachineOff is true if the host's machine was asked and does not answer.
	MachineOff bool
	// NeverOff is true if the host may have run on, with its instances, although it was fenced.
	NeverOff bool
	// NoEvacuation names the host's kind of hypervisor if Nova evacuates nothing from that kind.
	NoEvacuation string
	// On has the facts about the host by which instances are chosen.
	On choice.Host
	// History is what a look at Nova means. Attempts are this process's own requests, by instance.
	History  history.History
	Attempts map[string]Attempt
}

// guest returns where an instance may have a guest that Nova does not know of. What
// Nova shows now counts first, then what it has shown of this process's attempts.
func (s Situation) guest(of history.Instance) history.Guest {
	a, guest := s.Attempts[of.Server.ID], of.Guest
	if !guest.Exists && guest.Host == a.NoGuest.Dest && !guest.Written.After(a.NoGuest.Updated) {
		guest = history.Guest{}
	}
	on := a.GuestOn
	if guest.State != history.NoGuest || on == "" {
		return guest
	}
	g := history.Guest{State: history.GuestOutOfReach, Host: on, Exists: true}
	switch service, listed := s.History.ServiceOf(on); {
	case !listed, service.ForcedDown:
		g.State = history.GuestDead
	case history.Usable(service):
		g.State = history.GuestInReach
	}
	return g
}

// Verdict says what is to become of one instance.
type Verdict struct {
	ID, Name string
	State    State
	Reason   Reason
	// Tier is the instance's tier. Awaited is true if later tiers wait for the instance.
	Tier    int
	Awaited bool
	// GuestAt is an unusable host on which a guest of the instance may run. The instance is Failed for that reason.
	GuestAt string
	// Dest is the host on which Nova rebuilds the instance, if known.
	Dest string
	// Reset is true if the vm_state has to be reset before the instance is sent.
	Reset bool
	// Choice is what the operator has chosen for the instance.
	Choice choice.Choice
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
	// Sending is true if more may be sent as slots become free.
	Sending bool
	// Slots is how many instances of the host may be under way at once now.
	Slots int
	// Send holds the evacuations to send now, in order.
	Send []Send
	// Keep names the instances that stay on the host although a live migration may have switched their guests over
	// to another one. nova-evac sets them to error in Nova. Otherwise, with resume_guests_state_on_host_boot, the
	// host starts them a second time (nova/compute/manager.py, _init_instance).
	Keep []string
	// Unseen is true until it is known whether the host was off, and so whether there is anything to Keep.
	Unseen bool
	// Tier is the tier whose turn it is: later ones wait.
	// TierBegins is when its first instance may be sent; zero: now.
	Tier       int
	TierBegins time.Time
	// Instances are the verdicts on the instances of the history, in the same order.
	Instances []Verdict
	// Settled is true when nothing is left to do.
	Settled bool
	// Returned is true if the host was on again before Nova was told that it is down, or
	// if somebody has let it in. Nova has it as not forced down, and nothing is sent.
	Returned bool
	// LetIn is true if a returned host only has to be enabled.
	LetIn bool
	// Held counts the instances that are not sent because they may run on the host.
	Held int
	// Until is when the plan changes by itself at the earliest; zero: only Nova can change it.
	Until time.Time
}

// Send is one evacuation to be sent.
type Send struct {
	ID string
	// Dest is the host to send the instance to; empty: the scheduler chooses.
	Dest string
	// Former are the hosts to which the instance may have been sent before, whatever Nova's records say. If Dest is
	// empty, and placement has set room aside for the instance on one of them, the instance is sent there.
	Former []string
	// Again is true if the instance may have been stopped before an earlier evacuation (see mayHaveBeenStopped).
	// Nova would start it: if its actions say that it was stopped, it is stopped after its arrival.
	Again bool
	// Reset is true if the vm_state has to be reset first: to
	// active if the instance is to be Stopped, otherwise to error.
	Reset bool
	// Stopped is true if Nova is to stop the instance at its destination. Stop is true
	// if nova-evac has to do that after the arrival, because Nova would start it.
	Stopped, Stop bool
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
