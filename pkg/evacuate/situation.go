package evacuate

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// Situation is all that a decision rests on.
type Situation struct {
	// Now is the present. This and every other time.Time here is by this machine's clock.
	Now time.Time
	// InFlight stands for requests of a dead owner that Nova does not show yet. While they
	// are possible, nova-evac only follows the evacuations that Nova shows as under way.
	InFlight history.InFlightWindow
	// TakenOver is true if the host was claimed before. Sent holds all instances that this evacuation has sent.
	TakenOver bool
	Sent      map[string]bool
	// Writes tells whether Nova's database takes writes.
	Writes history.WriteTracker
	// DisabledReason is the disabled_reason that names this owner's claim.
	DisabledReason string
	// ForcedDownConfirmed is true once this run has read forced_down and DisabledReason back from Nova.
	ForcedDownConfirmed bool
	// Heartbeat is what the heartbeats of the host's nova-compute
	// say. Source is what all signs together say of the host's power.
	Heartbeat history.Liveness
	Source    SourceState
	// SlotsLent is how many of the host's slots other hosts have for now (see Engine.Slots).
	SlotsLent int
	// QueryErrors has, by instance, the error of a question that was not answered. The instance waits, and the
	// others of its tier do not wait for it. Questions about aggregates and images have keys of their own.
	QueryErrors map[string]error
	// QueryTimedOut holds the keys of QueryErrors that have been there for so
	// long that later tiers do not wait for them any more.
	QueryTimedOut map[string]bool
	// TiersBegun holds the tiers that have had their turn in this run.
	TiersBegun map[int]bool
	// CanReturn is true if the host can be powered on after its evacuation: an instance that no
	// other host takes runs there again. CapacitySince is when this run began, or a compute
	// host last became usable: only the failures since then count for that.
	CanReturn     bool
	CapacitySince time.Time
	// AdmitRequested is true if an operator wants the host back with the instances
	// that are still on it. Only those leave that cannot run there again.
	AdmitRequested bool
	// MachineOff is true if the host's machine was asked and does not answer.
	MachineOff bool
	// NeverOff is true if the host may have run on, with its instances, although it was fenced.
	NeverOff bool
	// UnsupportedHypervisor names the host's kind of hypervisor if Nova evacuates nothing from that kind.
	UnsupportedHypervisor string
	// Facts has the facts about the host by which instances are chosen.
	Facts rules.HostFacts
	// History is what a look at Nova means. Attempts are this process's own requests, by instance.
	History  history.History
	Attempts map[string]Attempt
}
