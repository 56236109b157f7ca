package history

// Outcome is what has become of one evacuation, as far as Nova's answers tell.
type Outcome int

// The outcomes of an evacuation of an instance that Nova still has on the host.
const (
	// Unknown: Nova tells nothing of it, or shows a status that it does not give to evacuations.
	Unknown Outcome = iota

	// WithConductor: no destination is known yet.
	WithConductor
	// Queued: it was sent to its destination, or its request named the destination, which has not taken it yet.
	Queued
	// QueuedOnDownHost: it is Queued, and the destination is forced down. It is left to the destination
	// for a while, because a host that is powered on takes the messages that waited for it.
	QueuedOnDownHost
	// Rebuilding: its destination rebuilds the instance.
	Rebuilding
	// StartedAfterFencing: its destination has taken it after that destination's own fencing. So
	// the destination is on again and rebuilds the instance, although it is forced down.
	StartedAfterFencing
	// Arriving: the rebuild is done, and Nova has still to change the instance's host, or has
	// changed it since the instances were listed.
	Arriving

	// Failed: its record says that it failed.
	Failed
	// InError: its instance is in error and has no task. The rebuild has
	// failed, or an operator has said, by os-resetState, that it is stuck.
	InError
	// Abandoned: the conductor has given it up because the scheduler
	// did not answer. Only an event says so (seen on Nova 26.2).
	Abandoned
	// MessageLost: its destination has lost the message.
	MessageLost
	// DestinationDead: every destination that it can have is forced down. Nova
	// never ends it (seen on Nova 26.2: the record stays pre-migrating for ever).
	DestinationDead
	// Stale: its record is accepted, but its destination has
	// finished with it, and its instance has no task any more.
	Stale
	// Obsolete: it began before the fencing, and is not under way. Some records stay accepted
	// or pre-migrating for ever (seen on Nova 26.2). It may have left a guest all the same.
	Obsolete

	// Arrived: it brought the instance to the host before the host was fenced.
	Arrived
	// ArrivedAfterFencing: it brought the instance to the host after the host
	// was fenced. The host is on again, and the guest runs there.
	ArrivedAfterFencing
	// BetweenOtherHosts: it was an evacuation between other hosts.
	BetweenOtherHosts
)

// InProgress reports whether an evacuation with this outcome may still succeed.
func (o Outcome) InProgress() bool { return o >= WithConductor && o <= Arriving }
