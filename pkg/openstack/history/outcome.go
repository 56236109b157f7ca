package history

// Outcome is the state or result of one evacuation, as far as Nova's API reveals it.
type Outcome int

// The outcomes of an evacuation of an instance that Nova still has on the host.
const (
	// Unknown: Nova reports nothing about it, or a status that evacuations do not have.
	Unknown Outcome = iota

	// WithConductor: the conductor has the request, and no destination is known yet.
	WithConductor
	// Queued: it was dispatched to a destination, or its request named one, and that host has not started it yet.
	Queued
	// QueuedOnDownHost: it is Queued, and the destination is forced down. It counts as in progress for a while, because
	// a host that is powered on consumes its queued messages.
	QueuedOnDownHost
	// Rebuilding: the destination is rebuilding the instance.
	Rebuilding
	// StartedAfterFencing: the destination started it after being fenced itself. So the destination is powered on and
	// rebuilding the instance, although it is forced down.
	StartedAfterFencing
	// Arriving: the rebuild is done, and Nova has still to change the instance's host, or has
	// changed it since the instances were listed.
	Arriving

	// Failed: its record has the status error or failed.
	Failed
	// InError: the instance is in error and has no task. The rebuild failed, or an operator declared it stuck with
	// os-resetState.
	InError
	// Abandoned: the conductor gave up because the scheduler did not respond. Only an event shows this (seen on Nova
	// 26.2).
	Abandoned
	// MessageLost: the destination lost the RPC message.
	MessageLost
	// DiedWithController: its request was lost when a controller died, and no living service can hold it.
	DiedWithController
	// DestinationDead: every possible destination is forced down. Nova never ends such an evacuation (seen on Nova
	// 26.2: the record remains pre-migrating forever).
	DestinationDead
	// Stale: its record is accepted, but its destination has
	// finished with it, and its instance has no task any more.
	Stale
	// Obsolete: it began before the fencing and is not in progress. Some records remain accepted or pre-migrating
	// forever (seen on Nova 26.2). It may still have left a guest behind.
	Obsolete

	// Arrived: it brought the instance to the host before the host was fenced.
	Arrived
	// ArrivedAfterFencing: it brought the instance to the host after the host was fenced. The host is powered on, and
	// the guest runs there.
	ArrivedAfterFencing
	// BetweenOtherHosts: it was an evacuation between other hosts.
	BetweenOtherHosts
)

// InProgress reports whether an evacuation with this outcome may still succeed.
func (o Outcome) InProgress() bool { return o >= WithConductor && o <= Arriving }
