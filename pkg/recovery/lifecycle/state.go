package lifecycle

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// State is the input of Decide: a host's record, the cluster and Nova as of one poll, what the supervisor remembers
// of the host, and the results of the queries run so far in this poll.
type State struct {
	record.Record
	Now time.Time

	// Self is the name under which this supervisor claims records.
	Self     string
	Settings settings.Settings
	// HasPower is true if it can control the power of the cluster's nodes.
	HasPower bool
	// HasClaim is true if this supervisor has a claim on the host. Ownership describes whether another one has.
	HasClaim  bool
	Ownership Ownership
	// Tried is when it last acted on the host.
	Tried Attempts
	// RecordedOnAt is when the record was written in which it first found the host on, since this fencing.
	RecordedOnAt time.Time

	View cluster.View
	// Fresh is true if View was just queried. Only then is a host powered on or returned to service.
	Fresh bool
	// Services are all compute services in Nova, and Match is the host among them.
	Services []nova.Service
	Match    hostname.Match
	// NovaUnavailable is true if Nova does not answer. Services, Match and Guard are then unknown.
	NovaUnavailable bool
	// Guard is what blocks all new evacuations, if anything. It is needed only for a host that the guard holds.
	Guard record.Message
	// Disarmed are the maintenance windows.
	Disarmed []record.Disarmed

	// DuplicateOf names another record of the same host that must be finished before this one, or is empty.
	DuplicateOf      string
	ComputeAlive     bool      // its nova-compute runs
	ComputeProven    bool      // the same, by several heartbeats; under admit, one suffices for ComputeAlive
	ComputeSilent    bool      // Nova has received no heartbeat from it lately
	UnreachableSince time.Time // zero if its machine is reachable, or is not being probed
	FencedAt         time.Time // the earliest moment at which it can have been fenced
	BootedAt         time.Time // the latest moment at which it can have booted, if its record is that of a reboot
	// AwaitedAttribute is a health attribute that must be good before the host returns to service, or empty.
	AwaitedAttribute string
	// OtherVetoes are the vetoes that the fields above do not show.
	OtherVetoes permit.Vetoes

	// Results are those of the queries that Decide has requested so far.
	Results map[Query]Result
	// pendingQuery is the first query whose result the decision needs and Results lacks.
	pendingQuery Query
}

// Attempts holds when this supervisor last tried each action for a host; zero if never.
type Attempts struct {
	PowerOn time.Time
	// ForceUp is the clearing of forced_down for a nova-compute without heartbeats.
	ForceUp time.Time
	// MovableCheck is QueryMovableInstances. ArrivalCheck is the last QueryLateArrivals that found none.
	MovableCheck, ArrivalCheck time.Time
}

// Ownership describes whether a supervisor may claim a record on which it has no claim.
type Ownership struct {
	State ClaimState
	// Unconfirmed is true if the previous owner may have submitted requests that Nova does not show yet.
	Unconfirmed bool
	// Owner is the state of the record's owner according to the cluster.
	Owner cluster.OwnerState
	// Why explains, for the log, why the previous owner counts as gone.
	Why string
}

// ClaimState is what the owner and the hold of a record allow.
type ClaimState int

// The claim states.
const (
	Busy      ClaimState = iota // the record's owner is alive, or may be
	OnHold                      // the evacuation is held
	Orphaned                    // its evacuation is held, and the record still names an owner that is dead
	Claimable                   // the record has no live owner
)

// admitRequested reports whether an operator has requested the host's return to service.
func (h *State) admitRequested() bool { return h.Request == record.RequestAdmit }

// isNode reports whether the host is a node of the cluster.
func (h *State) isNode() bool {
	_, known := h.View.Nodes[h.NodeName()]
	return known
}

// isSwitchable reports whether this supervisor can power the host on and off, and query its gate.
func (h *State) isSwitchable() bool { return h.HasPower && h.isNode() }

// isLive reports whether the host's node is online in the cluster.
func (h *State) isLive() bool { return h.View.Nodes[h.NodeName()].Live() }
