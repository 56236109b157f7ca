package record

import (
	"fmt"
	"slices"
)

// Urgency says whether an operator has to act. The zero value is the most urgent one, so that a message which says
// nothing about it pages somebody.
type Urgency int

const (
	// ActionRequired means that the matter does not end without an operator.
	ActionRequired Urgency = iota
	// Deferred means that nova-evac waits because an operator or a user has chosen so. That may take any time. A
	// warning about an unprotected host has this urgency, too.
	Deferred
	// NoAction means that the matter is in progress, and ends automatically.
	NoAction
)

var urgencyNames = []string{"action_required", "deferred", "none"}

// String returns the name that records, JSON and metrics use.
func (u Urgency) String() string { return urgencyNames[u] }

// MarshalText returns String.
func (u Urgency) MarshalText() ([]byte, error) { return fmt.Append(nil, u), nil }

// UnmarshalText never fails: an urgency of a later version counts as ActionRequired.
func (u *Urgency) UnmarshalText(text []byte) error {
	*u = Urgency(max(slices.Index(urgencyNames, string(text)), 0))
	return nil
}

// Reason says what a host is waiting for. Records, JSON and metrics have its value, which never changes.
type Reason string

// The reasons, in the order of a host's outage. docs/reference/reasons.md is generated from their comments.
const (
	// ReasonUnprotected: the host might not be evacuated if it died, or its nova-compute is down.
	ReasonUnprotected Reason = "unprotected"
	// ReasonUnhealthy: a health attribute of the host is bad, or is not good yet after a fencing.
	ReasonUnhealthy Reason = "unhealthy"
	// ReasonGracePeriod: a fence agent is waiting for the unreachable host before its power is cut.
	ReasonGracePeriod Reason = "grace_period"
	// ReasonFencingFailed: no fence device could power the host off.
	ReasonFencingFailed Reason = "fencing_failed"
	// ReasonNotRecorded: the host is down or was fenced, and it has no record.
	ReasonNotRecorded Reason = "not_recorded"
	// ReasonMalformed: the record cannot be parsed.
	ReasonMalformed Reason = "malformed"
	// ReasonAwaitingOwner: no supervisor has claimed the record yet.
	ReasonAwaitingOwner Reason = "awaiting_owner"
	// ReasonOwnerUnreachable: the owner's controller may have failed, and is not known to be off.
	ReasonOwnerUnreachable Reason = "owner_unreachable"
	// ReasonHostUnknown: the record matches no host in Nova, several, or a stale one.
	ReasonHostUnknown Reason = "host_unknown"
	// ReasonDuplicateRecord: the host is also recorded under another name, and that record is processed first.
	ReasonDuplicateRecord Reason = "duplicate_record"
	// ReasonOperatorHold: an operator has run `nova-evac hold`, or has to confirm a record that was restored from an
	// old note in Nova.
	ReasonOperatorHold Reason = "operator_hold"
	// ReasonMaintenance: the host is disarmed, or it or the cluster is in maintenance mode.
	ReasonMaintenance Reason = "maintenance"
	// ReasonDraining: `nova-evac maintenance --migrate` has disabled the host, and its maintenance has not begun.
	ReasonDraining Reason = "draining"
	// ReasonStorm: too many hosts are down, `storm_delay` is not over, or nova-evac is checking whether more
	// have failed.
	ReasonStorm Reason = "storm"
	// ReasonDelay: `evacuate_delay`, `tier_delay` or `healthy_delay` is not over.
	ReasonDelay Reason = "delay"
	// ReasonCommand: the command of `before_evacuation` or `after_evacuation` is running, or fails.
	ReasonCommand Reason = "command"
	// ReasonClusterUnavailable: the owner's partition has no quorum, or Pacemaker does not answer.
	ReasonClusterUnavailable Reason = "cluster_unavailable"
	// ReasonNovaUnavailable: Keystone, a Nova service or its database is down, fails, or refuses nova-evac.
	ReasonNovaUnavailable Reason = "nova_unavailable"
	// ReasonNotForcedDown: Nova does not have the host as forced down.
	ReasonNotForcedDown Reason = "not_forced_down"
	// ReasonHostPoweredOn: the host is on, or may be, and instances have not moved yet.
	ReasonHostPoweredOn Reason = "host_powered_on"
	// ReasonDestinationLost: the cluster has lost another host, on which Nova would still start instances.
	ReasonDestinationLost Reason = "destination_lost"
	// ReasonControllerLost: the cluster has lost a controller, and Nova's messaging has not recovered yet.
	ReasonControllerLost Reason = "controller_lost"
	// ReasonInProgress: instances are being evacuated.
	ReasonInProgress Reason = "in_progress"
	// ReasonUnconfirmed: requests may be in flight that Nova does not show yet.
	ReasonUnconfirmed Reason = "unconfirmed"
	// ReasonRebuildOverdue: a rebuild has not ended in the expected time.
	ReasonRebuildOverdue Reason = "rebuild_overdue"
	// ReasonInstancesFailed: evacuations have failed, and are retried.
	ReasonInstancesFailed Reason = "instances_failed"
	// ReasonInstancesSkipped: instances remain on the host, and wait for its return.
	ReasonInstancesSkipped Reason = "instances_skipped"
	// ReasonDiskUnproven: an evacuated instance's new host has not shown the old host's storage. The instance may run
	// on a blank disk, and the old host keeps its files.
	ReasonDiskUnproven Reason = "disk_unproven"
	// ReasonPurgePending: RabbitMQ has yet to confirm that the host's RPC queues are empty.
	ReasonPurgePending Reason = "purge_pending"
	// ReasonQueuedRPC: a user's RPC message is queued for the host, and an operator has to purge the queue.
	ReasonQueuedRPC Reason = "queued_rpc"
	// ReasonInboundInstance: an evacuation or a migration to the host has to end first.
	ReasonInboundInstance Reason = "inbound_instance"
	// ReasonPowerOn: an operator has to power the host on, because the cluster has not switched it off, or because of
	// `power_on=never`, standby, a stopped connection or a failing fence device.
	ReasonPowerOn Reason = "power_on"
	// ReasonBooting: the host has not joined the cluster yet, or its nova-compute does not run.
	ReasonBooting Reason = "booting"
	// ReasonEvacuationsOpen: nova-compute has to be restarted, by the host or by an operator, so that Nova completes
	// the host's evacuations.
	ReasonEvacuationsOpen Reason = "evacuations_open"
	// ReasonAwaitingAdmit: the host returns to service only by `nova-evac admit`.
	ReasonAwaitingAdmit Reason = "awaiting_admit"
	// ReasonNoNetwork: the host's network agent is dead. After a fencing, the host stays disabled until it is alive.
	ReasonNoNetwork Reason = "no_network"
	// ReasonInstancesDown: the host is in service, and instances on it do not run.
	ReasonInstancesDown Reason = "instances_down"
	// ReasonVerifying: evacuated instances have started, and show no sign of life yet.
	ReasonVerifying Reason = "verifying"
	// ReasonInstanceSuspect: an evacuated or restarted guest is not running, has disk errors, or lacks disk writes or
	// traffic after `verify_timeout`.
	ReasonInstanceSuspect Reason = "instance_suspect"
	// ReasonInstanceBroken: such an instance is in error, or has a faulty port or volume attachment.
	ReasonInstanceBroken Reason = "instance_broken"
	// ReasonDiskReplaced: an evacuated instance has a local disk, which Nova may have replaced by a blank one.
	ReasonDiskReplaced Reason = "disk_replaced"
	// ReasonNotVerified: Nova, Neutron or Cinder did not show whether an evacuated instance works, or another
	// operation on it did not end. Only events have this reason.
	ReasonNotVerified Reason = "not_verified"
	// ReasonSecondGuest: an instance has a guest on a host where Nova does not have it.
	ReasonSecondGuest Reason = "second_guest"
	// ReasonIOError: guests are paused for an I/O error.
	ReasonIOError Reason = "io_error"
	// ReasonGuestPaused: a guest is paused, and Nova has it as active.
	ReasonGuestPaused Reason = "guest_paused"
	// ReasonGuestCrashed: a guest has crashed on a host that has not failed.
	ReasonGuestCrashed Reason = "guest_crashed"
	// ReasonGuestHung: a guest runs, and does not answer.
	ReasonGuestHung Reason = "guest_hung"
	// ReasonUnknown: the record was written by an older version, which has no reason codes.
	ReasonUnknown Reason = "unknown"
)
