package cibconfig

import (
	"cmp"
	"time"
)

const (
	// StartTimeout is the longest that the start of a remote node's connection should take. Pacemaker begins no other
	// recovery meanwhile. It is Pacemaker's default; pcs writes 60 s.
	StartTimeout = 20 * time.Second
	// betweenStarts allows for the stop and the transition after a failed start, on a busy cluster.
	betweenStarts = 10 * time.Second
)

// Round is how Pacemaker gives up on a remote node whose monitor has not failed: one that has shut down, or has died
// with the controller that held its connection. It starts the connection on one member after another, and fences the
// node only when all of those failures count at once (get_remote_node_state). If the first one expires before the
// last one happens, the round never ends.
type Round struct {
	// Members counts the full members, including those on which a constraint bans the connection.
	Members int
	// Start is the timeout of each start.
	Start time.Duration
}

// Round returns the round of a connection as it is configured.
func (c Config) Round(connection Primitive) Round {
	op, _ := connection.Operation("start")
	start, known := Duration(cmp.Or(op.Timeout, c.OpDefaults["timeout"]))
	if !known || start == 0 {
		start = StartTimeout
	}
	return Round{Members: len(c.Members()), Start: start}
}

// Length is how long the round may take. A shorter failure-timeout may keep it from ending.
func (r Round) Length() time.Duration { return time.Duration(r.Members) * (r.Start + betweenStarts) }

// FailureTimeout is the failure-timeout to recommend.
func (r Round) FailureTimeout() time.Duration { return max(2*time.Minute, r.Length()) }
