package resource

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// EvacuateAttribute is the node attribute through which the older agents, fence_compute and NovaEvacuate, shared the
// state of a host. nova-compute-wait, scripts and operators still read and write it:
//
//	yes          the host was fenced, and needs to be evacuated
//	NODE@TIME    the agent on NODE started to evacuate the host at TIME, in Unix seconds
//	no           no evacuation is pending or in progress
//
// The attribute is stored under the host's name in Nova. nova-evac itself relies only on the record.
const EvacuateAttribute cluster.Attribute = "evacuate"

const (
	valueRequested = "yes"
	valueFinished  = "no"
)

const (
	// refreshInterval is how often TIME is refreshed. If TIME is more than 60 seconds old, an older agent presumes the
	// agent on NODE dead, and evacuates the host a second time.
	refreshInterval = 20 * time.Second
	// olderAgentTimeout is the longest that an older agent can spend on one host. It evacuates in its monitor action,
	// which times out after 600 seconds.
	olderAgentTimeout = 10 * time.Minute
)

// attributeAction is the step that brings a host's attribute and its record into agreement.
type attributeAction int

const (
	doNothing attributeAction = iota
	// writeInProgress announces that this node is evacuating the host.
	writeInProgress
	// writeFinished announces that no evacuation is pending or in progress.
	writeFinished
	// recordHost creates a record, because the attribute requests an evacuation, or the older agent that started one is
	// gone.
	recordHost
	// awaitAgent waits for the older agent that is evacuating the host.
	awaitAgent
)

// mirroredHost is the input of mirrorAction for one host.
type mirroredHost struct {
	// value is the host's EvacuateAttribute.
	value string
	// recorded is true if the host has a record, and unfinished while instances remain to be evacuated.
	recorded, unfinished bool
	// returned is true if the host had a record at the previous poll, and has none now.
	returned bool
}

// mirrorAction decides what to do about a host. self is the local node, where no older agent can be running, because
// nova-evac has replaced it.
func mirrorAction(h mirroredHost, self string, view cluster.View, now time.Time) attributeAction {
	node, since, inProgress := parseInProgress(h.value)
	switch {
	case h.recorded && h.unfinished && inProgress && now.Sub(since).Abs() < refreshInterval:
		return doNothing
	case h.recorded && h.unfinished:
		return writeInProgress
	case h.value == valueRequested:
		return recordHost
	case h.recorded && h.value != valueFinished, h.returned && inProgress:
		return writeFinished
	case h.recorded, !inProgress:
		return doNothing
	case olderAgentGone(node, since, self, view, now):
		return recordHost
	}
	return awaitAgent
}

// olderAgentGone reports whether the older agent on node can no longer be evacuating.
func olderAgentGone(node string, since time.Time, self string, view cluster.View, now time.Time) bool {
	member := hostname.NodeOf(slices.Collect(maps.Keys(view.Nodes)), node) // the agent wrote its uname
	if member == "" {
		return now.Sub(since) > olderAgentTimeout
	}
	return member == self || view.Owner(member).Gone()
}

// parseInProgress parses a value of the form NODE@TIME.
func parseInProgress(value string) (node string, at time.Time, ok bool) {
	node, text, found := strings.Cut(value, "@")
	seconds, err := strconv.ParseInt(text, 10, 64)
	return node, time.Unix(seconds, 0), found && err == nil
}

// inProgressValue returns the value which announces that node is evacuating the host.
func inProgressValue(node string, now time.Time) string {
	return fmt.Sprintf("%s@%d", node, now.Unix())
}

// needsEvacuation reports whether value denotes an evacuation that is requested or in progress.
func needsEvacuation(value string) bool {
	_, _, inProgress := parseInProgress(value)
	return inProgress || value == valueRequested
}
