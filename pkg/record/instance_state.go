package record

// This file has the words in which status lists the instances of a host. No record stores them.

// InstanceState is the evacuation state of an instance that is still on the host.
type InstanceState string

// The states of an instance. An instance has moved only when Nova no longer lists it on the host. Neither the status of
// an evacuation record nor a cleared task proves it.
const (
	// InstanceWaiting: it is submitted as soon as a slot is free.
	InstanceWaiting InstanceState = "waiting"
	// InstanceSent: its request has no response yet, or Nova does not show it yet.
	InstanceSent InstanceState = "sent"
	// InstanceRebuilding: Nova is evacuating it.
	InstanceRebuilding InstanceState = "rebuilding"
	// InstanceUnconfirmed: a request that Nova does not show may be in flight.
	InstanceUnconfirmed InstanceState = "doubtful"
	// InstanceFailed: it cannot be submitted now, and is retried as soon as possible.
	InstanceFailed InstanceState = "failed"
	// InstanceSkipped: it remains on the host.
	InstanceSkipped InstanceState = "skipped"
)

// InstanceCause says in a word or two why an instance is in its state. Scripts may rely on the values that are declared here.
type InstanceCause string

// The stable causes.
const (
	// CauseLeftoverGuest: a failed rebuild has left a guest, and each retry fails until an operator has removed it.
	CauseLeftoverGuest InstanceCause = "leftover_guest"
	// CauseHealing: nova-evac removes such a guest itself, and has the instance rebuilt.
	CauseHealing InstanceCause = "healing"
	// CauseOverdue: its rebuild has taken too long, and may be dead.
	CauseOverdue InstanceCause = "overdue"
	// CauseNotBegun: its request is overdue, and no destination has begun it.
	CauseNotBegun InstanceCause = "not_begun"
)

// Removal says whether an operator may remove a host's leftover guests. It is empty if there is nothing to say.
type Removal string

// The values of Removal. They are stable.
const (
	// RemovalNeedsHold: the owner may retry any instance at any moment.
	RemovalNeedsHold Removal = "needs_hold"
	// RemovalWaits: the evacuation is held, and its last requests have yet to end.
	RemovalWaits Removal = "wait"
	// RemovalUnconfirmed: a request that Nova does not show may still take effect. Only an owner waits for that.
	RemovalUnconfirmed Removal = "unconfirmed"
	// RemovalSafe: none of the guests can be replaced before the hold ends.
	RemovalSafe Removal = "safe"
)
