package evacuate

import "github.com/nova-evac/nova-evac/pkg/record"

// stateTraits is what a state implies for the host and for other instances.
type stateTraits struct {
	// holdsSlot: the instance occupies one of the host's slots.
	holdsSlot bool
	// mustMove: it still has to move off the host. Later tiers and the end of the evacuation wait for it.
	mustMove bool
	// mayRunOnSource: Nova does not show it as moving to another host. If its own host is on, it may run there.
	mayRunOnSource bool
}

// states is the only definition of each state's traits.
var states = map[record.InstanceState]stateTraits{
	record.InstanceWaiting:     {mustMove: true, mayRunOnSource: true},
	record.InstanceSent:        {mustMove: true, holdsSlot: true},
	record.InstanceRebuilding:  {mustMove: true, holdsSlot: true},
	record.InstanceUnconfirmed: {mustMove: true, holdsSlot: true, mayRunOnSource: true},
	record.InstanceFailed:      {mustMove: true, mayRunOnSource: true},
	record.InstanceSkipped:     {},
}

// Reason explains why an instance is in its state.
type Reason string

const (
	// NoReason: the state needs no explanation.
	NoReason Reason = ""

	// RequestFailed: its last request returned an error.
	RequestFailed Reason = "request failed"
	// RebuildFailed: its last evacuation has failed.
	RebuildFailed Reason = "rebuild failed"
	// Abandoned: Nova's conductor gave up its last evacuation.
	Abandoned Reason = "given up"
	// MessageLost: the destination of its last evacuation lost the RPC message.
	MessageLost Reason = "lost"
	// DiedWithController: its last request was lost when a controller died.
	DiedWithController Reason = "died with a controller"
	// Collided: two of its requests have reached destinations. It waits for 'nova-evac retry'.
	Collided Reason = "collided"
	// NoResult: Nova shows no result for one of its evacuations, which may have left a guest behind.
	NoResult Reason = "no end"
	// SecondGuest: an instance monitor reports a guest of it, beside which an evacuation would start another.
	SecondGuest Reason = "second guest"
	// Obstructed: one of its volumes or a service shows that an attempt would fail now.
	Obstructed Reason = "obstructed"
	// NoPeer: its disk is shared, and no host that shares it is usable or accepts the instance.
	NoPeer Reason = "no peer"

	// DiskInDoubt: a host may yet say that it has its disk.
	DiskInDoubt Reason = "disk in doubt"
	// DiskAtRisk is like DiskUnseen, but its own host would delete that disk when it returns. Or it is bound to a host
	// that may lack the disk.
	DiskAtRisk Reason = "disk at risk"

	// QueryFailed: a query about it to Nova or placement has not succeeded yet.
	QueryFailed Reason = "not told"
	// NotListed: the host's hypervisor names it, and Nova neither lists nor shows it.
	NotListed Reason = "not shown"
	// RuleInputMissing: whether or where it is evacuated depends on aggregates, its image or its volumes, which Nova or
	// Glance has not returned.
	RuleInputMissing Reason = "choice not told"

	// AnswerLost: the response to its request was lost.
	AnswerLost Reason = "answer lost"
	// MayBeInFlight: an earlier owner may have submitted it.
	MayBeInFlight Reason = "sent before"
	// StaleRequest: a booting host may be about to execute a request from its previous evacuation.
	StaleRequest Reason = "stale request"

	// ArrivedAfterFencing: it arrived on the host after the host was fenced.
	ArrivedAfterFencing Reason = "came since"
	// SkippedInError: it was in error, and Policy.LeaveError is set.
	SkippedInError Reason = "left in error"
	// NotEvacuable: Nova does not evacuate an instance in its vm_state.
	NotEvacuable Reason = "not evacuable"
	// NeverRan: its build has not succeeded, so Nova does not evacuate it, and it has served nobody.
	NeverRan Reason = "never ran"
	// BeingDeleted: its user has requested its deletion.
	BeingDeleted Reason = "being deleted"
	// LocalDisk: its disk is on the host, and an evacuation would destroy it.
	LocalDisk Reason = "local disk"
	// OffWithDisk: the same may be true of it, and its guest was off before the host failed.
	OffWithDisk Reason = "off with a local disk"
	// DiskUnseen: its disk may be shared, but no host says yes, and the scheduler must not choose.
	DiskUnseen Reason = "disk unseen"
	// NoCapacity: repeated attempts have found no host that accepts it.
	NoCapacity Reason = "no room"
	// VolumeInError: Cinder attaches one of its volumes nowhere, because that is in an error state.
	VolumeInError Reason = "volume in error"
	// KeepsFailing: its evacuation has been failing for ten minutes, for a cause that may be temporary.
	KeepsFailing Reason = "keeps failing"
	// FailsEverywhere: its rebuild fails on one host after the other, for a permanent cause.
	FailsEverywhere Reason = "fails everywhere"
	// AlwaysRefused: Nova has repeatedly refused to evacuate it.
	AlwaysRefused Reason = "refused for good"
	// UnsupportedHypervisor: Nova cannot evacuate from the host's hypervisor type.
	UnsupportedHypervisor Reason = "no such evacuation"
	// HostAdmitted: the host returns to service with the instance.
	HostAdmitted Reason = "host wanted back"
	// SkippedByRule: one of the operator's rules skips it.
	SkippedByRule Reason = "left by rule"
	// CannotStop: a rule wants it evacuated and stopped, and this version of Nova would start it.
	CannotStop Reason = "cannot stop"
	// Amphora: it is a load balancer of Octavia, and no rule matches it.
	Amphora Reason = "amphora"
)

// reasons maps each reason to its state. With Failed and Unconfirmed, the host's evacuation continues until the reason
// is gone. With Skipped it ends without the instance, which runs again when its host returns to service.
var reasons = map[Reason]record.InstanceState{
	// These instances are retried after their backoff.
	RequestFailed:      record.InstanceFailed,
	RebuildFailed:      record.InstanceFailed,
	Abandoned:          record.InstanceFailed,
	MessageLost:        record.InstanceFailed,
	NoResult:           record.InstanceFailed,
	NoPeer:             record.InstanceFailed,
	Obstructed:         record.InstanceFailed,
	QueryFailed:        record.InstanceFailed,
	NotListed:          record.InstanceFailed,
	RuleInputMissing:   record.InstanceFailed,
	DiedWithController: record.InstanceFailed,
	DiskAtRisk:         record.InstanceFailed,
	SecondGuest:        record.InstanceFailed,
	// This one is not.
	Collided: record.InstanceFailed,
	// Nothing has failed for this one.
	DiskInDoubt: record.InstanceWaiting,

	AnswerLost:            record.InstanceUnconfirmed,
	MayBeInFlight:         record.InstanceUnconfirmed,
	StaleRequest:          record.InstanceUnconfirmed,
	ArrivedAfterFencing:   record.InstanceSkipped,
	SkippedInError:        record.InstanceSkipped,
	NotEvacuable:          record.InstanceSkipped,
	BeingDeleted:          record.InstanceSkipped,
	LocalDisk:             record.InstanceSkipped,
	NoCapacity:            record.InstanceSkipped,
	AlwaysRefused:         record.InstanceSkipped,
	UnsupportedHypervisor: record.InstanceSkipped,
	HostAdmitted:          record.InstanceSkipped,
	SkippedByRule:         record.InstanceSkipped,
	CannotStop:            record.InstanceSkipped,
	FailsEverywhere:       record.InstanceSkipped,
	VolumeInError:         record.InstanceSkipped,
	KeepsFailing:          record.InstanceSkipped,
	OffWithDisk:           record.InstanceSkipped,
	DiskUnseen:            record.InstanceSkipped,
	NeverRan:              record.InstanceSkipped,
	Amphora:               record.InstanceSkipped,
}
