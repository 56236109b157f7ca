package lifecycle

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// Query names an input that Decide requests only when it needs it, because the result costs a request or starts a
// timer. The caller answers QueryCluster with a new State, and any other by adding to State.Results.
type Query string

// The queries.
const (
	QueryTurn                Query = "turn"                 // whether it is this supervisor's turn to act
	QueryCluster             Query = "cluster"              // a fresh view of the cluster
	QueryVetoes              Query = "vetoes"               // the vetoes in the cluster's configuration, read afresh
	QueryNameConflict        Query = "name conflict"        // why the record matches no single host in Nova
	QueryMovableInstances    Query = "movable instances"    // whether a skipped instance can be evacuated now
	QueryGate                Query = "gate"                 // whether the host's gate waits for its release
	QueryQueuedRebuilds      Query = "queued rebuilds"      // another host's evacuation in the host's RPC queue
	QueryRetriedRebuilds     Query = "retried rebuilds"     // the same, while its instance is being rebuilt elsewhere
	QueryForeignEvacuations  Query = "foreign evacuations"  // whether a third party evacuates skipped instances
	QueryLateArrivals        Query = "late arrivals"        // whether instances have arrived since the host's evacuation
	QueryInboundMigrations   Query = "inbound migrations"   // a migration to the host that its death interrupted
	QueryPurge               Query = "purge"                // how far the purge of the host's RPC queue has got
	QueryQueuedRPCs          Query = "queued RPCs"          // a user's request in the host's RPC queue
	QueryEvacuations         Query = "evacuations"          // all evacuations from and to the host
	QueryInboundEvacuations  Query = "inbound evacuations"  // another host's open evacuation that targets the host
	QueryHealthyDelay        Query = "healthy delay"        // whether the host has been ready for less than healthy_delay
	QueryOutboundEvacuations Query = "outbound evacuations" // the evacuations from the host that are in progress
	QueryDownInstances       Query = "down instances"       // the instances that do not run although the host is in service
	QueryComputeSilent       Query = "compute silent"       // whether nova-compute has no heartbeats long after admit
	QueryComputeOverdue      Query = "compute overdue"      // the same, long after the host has joined the cluster
	QueryStranded            Query = "stranded"             // the instances that wait for the host, and whether they could move
	QueryConnected           Query = "connected"            // whether the cluster's connection to a remote node is established
	QueryBootOverdue         Query = "boot overdue"         // whether the host has shown no sign of life for its whole boot time
	QueryColdStart           Query = "cold start"           // whether a held host can be powered on with all its instances
	QueryGatedMember         Query = "gated member"         // whether the host, a full member, had a gate when it last ran
	QueryNoBootBlocker       Query = "no-boot blocker"      // why such a host must not be fenced again
	QueryRestartWatch        Query = "restart watch"        // whether the host would execute a request to restart nova-compute
	QueryRestartOverdue      Query = "restart overdue"      // whether such a request has long had no effect
	QueryRestartRecent       Query = "restart recent"       // whether it has had its effect only just now
	QueryMissingMount        Query = "missing mount"        // the mount for which the host's gate waits
	QueryUnprovenDisks       Query = "unproven disks"       // whether the host awaits proofs, and which
	QueryLapsedProofs        Query = "lapsed proofs"        // the same, after the proven hosts were asked again
)

// Result is the result of a query. Each query sets only some of the fields; see its accessor in this file.
type Result struct {
	// Blocker is what the query has found in the host's way; zero if nothing.
	Blocker record.Message
	// OK is the answer to a query that asks whether something holds.
	OK bool
	// Count is a number of instances, and NewestID the ID of an evacuation.
	Count, NewestID int
	Evacuations     []nova.Migration
	Purge           Purge
	Vetoes          permit.Vetoes
	Stranded        evacuate.Stranded
	Unproven        []verify.Result
}

// resultOf returns the result of q. If q has not run yet, it returns the zero result and marks q as pending, so that
// Decide returns the query instead of a step.
func (h *State) resultOf(q Query) Result {
	res, known := h.Results[q]
	if !known && h.pendingQuery == "" {
		h.pendingQuery = q
	}
	return res
}

// The accessors of the results. A query runs only if a decision reaches its accessor, so their order in a condition
// matters.

func (h *State) isOurTurn() bool             { return h.resultOf(QueryTurn).OK }
func (h *State) hasMovableInstances() bool   { return h.resultOf(QueryMovableInstances).OK }
func (h *State) gateWaits() bool             { return h.resultOf(QueryGate).OK }
func (h *State) hasForeignEvacuations() bool { return h.resultOf(QueryForeignEvacuations).OK }
func (h *State) hasLateArrivals() bool       { return h.resultOf(QueryLateArrivals).OK }
func (h *State) healthyDelayPending() bool   { return h.resultOf(QueryHealthyDelay).OK }
func (h *State) isSilentAfterAdmit() bool    { return h.resultOf(QueryComputeSilent).OK }
func (h *State) isComputeOverdue() bool      { return h.resultOf(QueryComputeOverdue).OK }
func (h *State) isConnected() bool           { return h.resultOf(QueryConnected).OK }
func (h *State) isBootOverdue() bool         { return h.resultOf(QueryBootOverdue).OK }
func (h *State) canKeepInstances() bool      { return h.resultOf(QueryColdStart).OK }
func (h *State) isGatedMember() bool         { return h.resultOf(QueryGatedMember).OK }
func (h *State) hasRestartWatch() bool       { return h.resultOf(QueryRestartWatch).OK }
func (h *State) isRestartOverdue() bool      { return h.resultOf(QueryRestartOverdue).OK }
func (h *State) isRetriedRebuildSlow() bool  { return h.resultOf(QueryRetriedRebuilds).OK }
func (h *State) isRestartRecent() bool       { return h.resultOf(QueryRestartRecent).OK }

func (h *State) nameConflict() blocker       { return h.resultOf(QueryNameConflict).Blocker }
func (h *State) queuedRebuild() blocker      { return h.resultOf(QueryQueuedRebuilds).Blocker }
func (h *State) retriedRebuild() blocker     { return h.resultOf(QueryRetriedRebuilds).Blocker }
func (h *State) queuedRPC() blocker          { return h.resultOf(QueryQueuedRPCs).Blocker }
func (h *State) inboundEvacuation() blocker  { return h.resultOf(QueryInboundEvacuations).Blocker }
func (h *State) outboundEvacuation() blocker { return h.resultOf(QueryOutboundEvacuations).Blocker }
func (h *State) noBootBlocker() blocker      { return h.resultOf(QueryNoBootBlocker).Blocker }
func (h *State) missingMount() blocker       { return h.resultOf(QueryMissingMount).Blocker }

func (h *State) purge() Purge                  { return h.resultOf(QueryPurge).Purge }
func (h *State) stranded() evacuate.Stranded   { return h.resultOf(QueryStranded).Stranded }
func (h *State) keptCount() int                { return h.resultOf(QueryColdStart).Count }
func (h *State) newestForeignID() int          { return h.resultOf(QueryForeignEvacuations).NewestID }
func (h *State) evacuations() []nova.Migration { return h.resultOf(QueryEvacuations).Evacuations }
