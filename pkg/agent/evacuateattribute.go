package agent

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/hostname"
)

// EvacuateAttribute is the node attribute by which the older agents, fence_compute and NovaEvacuate, told one another
// what becomes of a host. nova-compute-wait, scripts and people still read and write it:
//
//	yes          the host was fenced, and is to be evacuated
//	NODE@TIME    the agent on NODE began to evacuate the host at TIME, in seconds since 1970
//	no           nothing is evacuated from the host
//
// The attribute has Nova's name of the host. nova-evac itself goes by the record alone.
const EvacuateAttribute cluster.Attribute = "evacuate"

const (
	valueWanted   = "yes"
	valueFinished = "no"
)

const (
	// refreshAfter is how often we refresh our TIME. An older agent believes that the agent on NODE is dead if TIME is
	// more than 60 seconds ago. It would evacuate the host a second time.
	refreshAfter = 20 * time.Second
	// longestWork is how long an older agent can work on one host. It works in its monitor, which has a time limit
	// of 600 seconds.
	longestWork = 10 * time.Minute
)

// attributeAction is what to do about one host and its attribute.
type attributeAction int

const (
	// doNothing: there is nothing to do.
	doNothing attributeAction = iota
	// sayBegun: write that this node evacuates the host.
	sayBegun
	// sayFinished: write that nothing is evacuated from the host.
	sayFinished
	// recordHost: record the host. The attribute asks for its evacuation, or an older agent that has begun it is gone.
	recordHost
	// awaitAgent: wait for the older agent that evacuates the host.
	awaitAgent
)

// mirrored is what is known of a host.
type mirrored struct {
	// value is its attribute.
	value string
	// recorded is true if the host has a record, and unfinished while instances are to be evacuated.
	recorded, unfinished bool
	// letIn is true if the host had a record at the last look, and has none now.
	letIn bool
}

// mirrorAction says what to do about a host. me is the node of this process. No older agent runs there, because
// nova-evac has its place.
func mirrorAction(h mirrored, me string, view cluster.View, now time.Time) attributeAction {
	node, began, begun := parseBegun(h.value)
	switch {
	case h.recorded && h.unfinished && begun && now.Sub(began).Abs() < refreshAfter:
		return doNothing
	case h.recorded && h.unfinished:
		return sayBegun
	case h.value == valueWanted:
		return recordHost
	case h.recorded && h.value != valueFinished, h.letIn && begun:
		return sayFinished
	case h.recorded, !begun:
		return doNothing
	case agentGone(node, began, me, view, now):
		return recordHost
	}
	return awaitAgent
}

// agentGone reports whether the older agent on a node can no longer be at work.
func agentGone(node string, began time.Time, me string, view cluster.View, now time.Time) bool {
	member := hostname.NodeOf(slices.Collect(maps.Keys(view.Nodes)), node) // the agent wrote what uname says
	if member == "" {
		return now.Sub(began) > longestWork
	}
	return member == me || view.Owner(member).Gone()
}

// parseBegun reads NODE@TIME.
func parseBegun(value string) (node string, at time.Time, ok bool) {
	node, text, found := strings.Cut(value, "@")
	seconds, err := strconv.ParseInt(text, 10, 64)
	return node, time.Unix(seconds, 0), found && err == nil
}

// begunValue is the value that says that a node evacuates the host.
func begunValue(node string, now time.Time) string { return fmt.Sprintf("%s@%d", node, now.Unix()) }

// asksForWork is true if a value says that a host is to be evacuated, or is being evacuated.
func asksForWork(value string) bool {
	_, _, begun := parseBegun(value)
	return begun || value == valueWanted
}
