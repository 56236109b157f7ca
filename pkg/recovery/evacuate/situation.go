package evacuate

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Situation is the complete input of Decide, apart from the Policy.
type Situation struct {
	// Now is the current time. Every time.Time here is on this machine's clock.
	Now time.Time
	// InFlight covers a dead owner's requests that Nova does not show yet. While it is open, nova-evac only follows the
	// evacuations that Nova shows as in progress.
	InFlight history.InFlightWindow
	// TakenOver is true if the host was claimed before. Sent holds all instances that this evacuation has submitted.
	TakenOver bool
	Sent      map[string]bool
	// Writes tracks whether Nova's database accepts writes.
	Writes history.WriteTracker
	// DisabledReason is the disabled_reason that names this owner's claim.
	DisabledReason string
	// ForcedDownConfirmed is true once this run has read forced_down and DisabledReason back from Nova.
	ForcedDownConfirmed bool
	// Heartbeat is the liveness of the host's nova-compute. Source is the host's power state, from all evidence
	// combined.
	Heartbeat history.Liveness
	Source    SourceState
	// LostHosts are the hosts that the cluster has lost and to which Nova's scheduler would still send instances.
	// Nothing is submitted while there are any: such a request would wait in a dead host's queue.
	LostHosts []string
	// Gap is the state of Nova's messaging after a controller's loss. Nothing is submitted while it is open.
	Gap history.Gap
	// Unhealthy are the hosts with a bad health attribute, or whose libvirt does not answer. They get an instance only
	// if no other host takes it.
	Unhealthy []string
	// SlotsLent is how many of the host's slots are currently assigned to other hosts, and BurstLent how much of Burst
	// (see Owner.Share).
	SlotsLent, BurstLent int
	// Width is how many of the host's evacuations may be under way because rebuilds have failed, or 0 for no such limit
	// (see Throttle).
	Width int
	// QueryErrors holds, by instance, the error of a failed query. The instance waits without blocking the rest of its
	// tier. Queries for aggregates and images have keys of their own.
	QueryErrors map[string]error
	// QueryTimedOut marks the keys of QueryErrors that have been failing for so long that later tiers no longer wait
	// for them.
	QueryTimedOut map[string]bool
	// TiersBegun holds the tiers that have had their turn in this run.
	TiersBegun map[int]bool
	// CanReturn is true if the host can be powered on after its evacuation, so that an instance that no other host
	// accepts can run there again. CapacitySince is when this run began or a compute host last became usable; only
	// failures since then count toward giving up on an instance.
	CanReturn     bool
	CapacitySince time.Time
	// Obstacles holds, by instance, what shows that its next attempt would fail. PlacementFailedAt is when placement last
	// failed to give allocation candidates, or zero.
	Obstacles         map[string]Obstacle
	PlacementFailedAt time.Time
	// AdmitRequested is true if an operator wants the host returned to service with its remaining instances. Only those
	// that cannot run there are evacuated.
	AdmitRequested bool
	// MachineOff is true if the host's machine was probed and is unreachable.
	MachineOff bool
	// NeverOff is true if the host and its instances may have kept running despite the fencing.
	NeverOff bool
	// UnsupportedHypervisor is the host's hypervisor type if Nova cannot evacuate from it, and empty otherwise.
	UnsupportedHypervisor string
	// Facts are the facts about the host that the rules need.
	Facts rules.HostFacts
	// AwaitsLooks is true while a host's first answer about the disks is awaited. Facts has the answers so far.
	AwaitsLooks bool
	// Silences has the instances that are in a silence, each with its beginning. That is zero if it has lasted for long.
	// WasSilent is true while one goes on for which an earlier owner has called an operator.
	Silences  map[string]time.Time
	WasSilent bool
	// IsFullMember is true if the host is a full member of the cluster.
	IsFullMember bool
	// Forecast orders the destinations that requests name. It may be nil.
	Forecast Forecast
	// Powers holds the power states by their actions of the instances for which judgeKeptDisk needs that.
	Powers map[string]history.Power
	// Leftovers is what the monitors have said about leftover guests.
	Leftovers Leftovers
	// Resizes holds the last resize of each instance whose resize may be confirmed.
	Resizes map[string]nova.Resize
	// History is the interpreted snapshot of Nova. Attempts are this process's own requests, by instance.
	History  history.History
	Attempts map[string]Attempt
}
