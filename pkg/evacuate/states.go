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
	// Unconfirmed: a request for it may be under way that Nova does not show.
	Unconfirmed State = "doubtful"
	// Failed: it cannot be sent now. It is sent as soon as it can be.
	Failed State = "failed"
	// Skipped: it stays on the host.
	Skipped State = "skipped"
)

// stateTraits is what a state means for the host, and for other instances.
type stateTraits struct {
	// holdsSlot: it takes one of the host's slots.
	holdsSlot bool
	// mustMove: it has still to leave the host. Later tiers and the end of the evacuation wait for it.
	mustMove bool
	// mayRunOnSource: Nova does not show it on its way to another host. If its own host is on, it may run there.
	mayRunOnSource bool
}

// states has a row for each state. Nothing else says what a state means.
var states = map[State]stateTraits{
	Waiting:     {mustMove: true, mayRunOnSource: true},
	Sent:        {mustMove: true, holdsSlot: true},
	Rebuilding:  {mustMove: true, holdsSlot: true},
	Unconfirmed: {mustMove: true, holdsSlot: true, mayRunOnSource: true},
	Failed:      {mustMove: true, mayRunOnSource: true},
	Skipped:     {},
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
	// Abandoned: Nova's conductor has given up its last evacuation.
	Abandoned Reason = "given up"
	// MessageLost: the destination of its last evacuation has lost it.
	MessageLost Reason = "lost"
	// NoResult: an evacuation of it has no end in Nova, and may have left a guest.
	NoResult Reason = "no end"
	// NoPeer: its disk is shared, and no host that shares it is usable, or takes it.
	NoPeer Reason = "no peer"

	// QueryFailed: a question about it has no answer yet, from Nova or placement.
	QueryFailed Reason = "not told"
	// NotListed: the host's hypervisor names it, and Nova neither lists nor shows it.
	NotListed Reason = "not shown"
	// RuleInputMissing: whether or where it is evacuated depends on aggregates,
	// its image or its volumes, and Nova or Glance has not told them.
	RuleInputMissing Reason = "choice not told"

	// AnswerLost: the answer to its request was lost.
	AnswerLost Reason = "answer lost"
	// MayBeInFlight: an earlier owner may have sent it.
	MayBeInFlight Reason = "sent before"

	// ArrivedAfterFencing: it has come to the host after the host was fenced.
	ArrivedAfterFencing Reason = "came since"
	// SkippedInError: it was in error, and stays by Policy.LeaveError.
	SkippedInError Reason = "left in error"
	// NotEvacuable: Nova does not evacuate an instance in its vm_state.
	NotEvacuable Reason = "not evacuable"
	// BeingDeleted: its user has asked for its deletion.
	BeingDeleted Reason = "being deleted"
	// LocalDisk: its disk is on the host, and an evacuation would destroy it.
	LocalDisk Reason = "local disk"
	// NoCapacity: no other host takes it, again and again.
	NoCapacity Reason = "no room"
	// FailsEverywhere: its rebuild fails on one host after the other.
	FailsEverywhere Reason = "fails everywhere"
	// AlwaysRefused: Nova refuses to evacuate it, again and again.
	AlwaysRefused Reason = "refused for good"
	// UnsupportedHypervisor: Nova evacuates nothing from the host's kind of hypervisor.
	UnsupportedHypervisor Reason = "no such evacuation"
	// HostAdmitted: the host returns to service with the instance.
	HostAdmitted Reason = "host wanted back"
	// SkippedByRule: a rule of the operator says that it stays.
	SkippedByRule Reason = "left by rule"
	// CannotStop: a rule wants it evacuated and stopped, and this version of Nova would start it.
	CannotStop Reason = "cannot stop"
)

// reasons has the state that follows from each reason. With Failed and Doubtful the evacuation of the host goes
// on until the reason is gone. With Skipped it ends without the instance, which runs again when its host is back.
var reasons = map[Reason]State{
	// These instances are sent again when their pause is over.
	RequestFailed: Failed, RebuildFailed: Failed, Abandoned: Failed, MessageLost: Failed, NoResult: Failed, NoPeer: Failed,
	QueryFailed: Failed, NotListed: Failed, RuleInputMissing: Failed,
	AnswerLost: Unconfirmed, MayBeInFlight: Unconfirmed,
	ArrivedAfterFencing: Skipped, SkippedInError: Skipped, NotEvacuable: Skipped, BeingDeleted: Skipped, LocalDisk: Skipped,
	NoCapacity: Skipped, AlwaysRefused: Skipped, UnsupportedHypervisor: Skipped, HostAdmitted: Skipped, SkippedByRule: Skipped,
	CannotStop: Skipped, FailsEverywhere: Skipped,
}
