package cib

import (
	"cmp"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// StartTimeout is the longest that the start of a remote node's connection should take. Pacemaker begins no other
	// recovery meanwhile. It is Pacemaker's default; pcs writes 60 s.
	StartTimeout = timing.OperationTimeout
	// startGap allows for the stop and the transition that follow a failed start, on a busy cluster.
	startGap = 10 * time.Second
)

// ReconnectRound is how Pacemaker gives up on a remote node whose monitor has not failed: one that has shut down, or
// has died with the controller that held its connection. It starts the connection on one member after another, and
// fences the node only when all of those failures count at the same time (get_remote_node_state). If the first one
// expires before the last one happens, the round never ends.
type ReconnectRound struct {
	// Members counts the full members, including those on which a constraint bans the connection.
	Members int
	// Start is the timeout of each start.
	Start time.Duration
	// Delay is the cluster's transition-delay, which precedes each start.
	Delay time.Duration
}

// ReconnectRound returns the round of a connection as it is configured.
func (c Config) ReconnectRound(connection Primitive) ReconnectRound {
	op, _ := connection.Operation("start")
	start, ok := Duration(cmp.Or(op.Timeout, c.OpDefaults["timeout"]))
	if !ok || start == 0 {
		start = StartTimeout
	}
	delay, _ := Duration(c.Property("transition-delay"))
	return ReconnectRound{Members: len(c.Members()), Start: start, Delay: delay}
}

// MigrationThreshold is the meta attribute with the number of failures that exclude a node. With 0, none do.
const MigrationThreshold = "migration-threshold"

// GivesUpAfterFailedStart reports whether one failed start of a connection excludes its member, so that the round goes
// on. A fatal failure counts as infinitely many.
func (c Config) GivesUpAfterFailedStart(connection Primitive) bool {
	threshold := cmp.Or(connection.Meta[MigrationThreshold], c.RscDefaults[MigrationThreshold])
	return threshold == "1" || threshold != "0" && IsTrue(c.Property("start-failure-is-fatal"))
}

// Length returns how long the round may take. A shorter failure-timeout may keep it from ending.
func (r ReconnectRound) Length() time.Duration {
	return time.Duration(r.Members) * (r.Delay + r.Start + startGap)
}

// FailureTimeout returns the recommended failure-timeout.
func (r ReconnectRound) FailureTimeout() time.Duration { return max(2*time.Minute, r.Length()) }

// IsSticky reports whether a resource has a positive stickiness: its own, its group's, or by default. Without one,
// Pacemaker moves it to balance the controllers whenever a host leaves. In a transition that moves a connection,
// Pacemaker 3 also tries to reconnect the host that has left, and fences it.
func (c Config) IsSticky(p Primitive) bool {
	return parseScore(cmp.Or(p.Meta[Stickiness], p.GroupMeta[Stickiness], c.RscDefaults[Stickiness])) > 0
}
