package evacuate

// State is the verdict on one instance.
type State string

// The states of an instance. An instance has left the host only when Nova does not list it
// there any more. Neither the status of an evacuation record nor a missing task proves it.
const (
	// Waiting: to be sent as soon as a slot is free.
	Waiting State = "waiting"
	// Sent: its request has no answer yet, or Nova does not show it yet.
	Sent State = "sent"
	// Rebuilding: Nova is working on it.
	Rebuilding State = "rebuilding"
	// Doubtful: a request for it may be under way that Nova does not show.
	Doubtful State = "doubtful"
	// Failed: it cannot be sent now. It is sent as soon as it can be.
	Failed State = "failed"
	// Skipped: it stays on the host.
	Skipped State = "skipped"
)

// meaning is what a state means for the host, and for other instances.
type meaning struct {
	// slot: it takes one of the host's slots.
	slot bool
	// leaves: it has still to leave the host. Later tiers and the end of the evacuation wait for it.
	leaves bool
	// here: Nova does not show it on its way to another host. If its own host is on, it may run there.
	here bool
}

// states has a row for each state. Nothing else says what a state means.
var states = map[State]meaning{
	Waiting:    {leaves: true, here: true},
	Sent:       {leaves: true, slot: true},
	Rebuilding: {leaves: true, slot: true},
	Doubtful:   {leaves: true, slot: true, here: true},
	Failed:     {leaves: true, here: true},
	Skipped:    {},
}

// Reason is why an instance is in its state, if there is something to say.
type Reason string

const (
	// NoReason: there is nothing to say.
	NoReason Reason = ""

	// RequestFailed: the answer to its last request was not a yes.
	RequestFailed Reason = "request failed"
	// RebuildFailed: its last evacuation has failed.
	RebuildFailed Reason = "rebuild failed"
	// GivenUp: Nova's conductor has given up its last evacuation.
	GivenUp Reason = "given up"
	// Lost: the destination of its last evacuation has lost it.
	Lost Reason = "lost"
	// NoEnd: an evacuation of it has no end in Nova, and may have left a guest.
	NoEnd Reason = "no end"
	// NoPeer: its disk is shared, and no host that shares it is usable, or takes it.
	NoPeer Reason = "no peer"

	// NotTold: a question about it has no answer yet, from Nova or placement.
	NotTold Reason = "not told"
	// NotShown: the host's hypervisor names it, and Nova neither lists nor shows it.
	NotShown Reason = "not shown"
	// ChoiceNotTold: whether or where it is evacuated depends on aggregates,
	// its image or its volumes, and Nova or Glance has not told them.
	ChoiceNotTold Reason = "choice not told"

	// AnswerLost: the answer to its request was lost.
	AnswerLost Reason = "answer lost"
	// SentBefore: an earlier owner may have sent it.
	SentBefore Reason = "sent before"

	// CameSince: it has come to the host after the host was fenced.
	CameSince Reason = "came since"
	// LeftInError: it was in error, and stays by Policy.LeaveError.
	LeftInError Reason = "left in error"
	// NotEvacuable: Nova does not evacuate an instance in its vm_state.
	NotEvacuable Reason = "not evacuable"
	// BeingDeleted: its user has asked for its deletion.
	BeingDeleted Reason = "being deleted"
	// LocalDisk: its disk is on the host, and an evacuation would destroy it.
	LocalDisk Reason = "local disk"
	// NoRoom: no other host takes it, again and again.
	NoRoom Reason = "no room"
	// FailsEverywhere: its rebuild fails on one host after the other.
	FailsEverywhere Reason = "fails everywhere"
	// RefusedForGood: Nova refuses to evacuate it, again and again.
	RefusedForGood Reason = "refused for good"
	// NoSuchEvacuation: Nova evacuates nothing from the host's kind of hypervisor.
	NoSuchEvacuation Reason = "no such evacuation"
	// HostWantedBack: the host returns to service with the instance.
	HostWantedBack Reason = "host wanted back"
	// LeftByRule: a rule of the operator says that it stays.
	LeftByRule Reason = "left by rule"
	// CannotStop: a rule wants it evacuated and stopped, and this version of Nova would start it.
	CannotStop Reason = "cannot stop"
)

// reasons has the state that follows from each reason. With Failed and Doubtful the evacuation of the host goes
// on until the reason is gone. With Skipped it ends without the instance, which runs again when its host is back.
var reasons = map[Reason]State{
	// These instances are sent again when their pause is over.
	RequestFailed: Failed, RebuildFailed: Failed, GivenUp: Failed, Lost: Failed, NoEnd: Failed, NoPeer: Failed,
	NotTold: Failed, NotShown: Failed, ChoiceNotTold: Failed,
	AnswerLost: Doubtful, SentBefore: Doubtful,
	CameSince: Skipped, LeftInError: Skipped, NotEvacuable: Skipped, BeingDeleted: Skipped, LocalDisk: Skipped,
	NoRoom: Skipped, RefusedForGood: Skipped, NoSuchEvacuation: Skipped, HostWantedBack: Skipped, LeftByRule: Skipped,
	CannotStop: Skipped, FailsEverywhere: Skipped,
}
