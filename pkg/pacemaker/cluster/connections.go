package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// Connection describes how the cluster monitors a node: by a remote node's connection resource, or as a full member.
type Connection struct {
	// Stopped and Unmanaged are true if an operator has stopped or unmanaged the connection resource. Banned is true
	// while the constraint of BanRemote exists.
	Stopped, Unmanaged, Banned bool
	// Began is when the cluster last connected to the node, or the member joined, by the clock of a controller. It is
	// zero if the CIB's status has no trace of that. A cleanup can make it later.
	Began time.Time

	// The following fields apply only to a remote node.

	// Parked says whether the node is parked, and why. Shielded is true while Pacemaker ignores failed starts.
	Parked   Departure
	Shielded bool
	// State is what the resource's last actions on the controllers came to.
	State ConnectionState
	// Revision changes with each of those actions, whatever the controllers' clocks show.
	Revision int
	// StartFailed is true if a controller remembers a failed start. DroppedAt is the time of the last other failure that
	// one remembers, by its clock: the loss of an established connection.
	StartFailed bool
	DroppedAt   time.Time
	// StoppedAt is the time of the latest stop that is a controller's last action, by its clock. A controller that has
	// handed the connection over keeps its stop.
	StoppedAt time.Time
	// Fenced is true if the node was fenced since the cluster last connected to it.
	Fenced bool
	// FeedsWatchdog is true if the node runs sbd for watchdog fencing, which reads the CIB through the connection.
	FeedsWatchdog bool
}

// BanResetsNode reports whether banning the connection may have the node's watchdog reset it. Without a disk, sbd
// stands down only if the CIB has shown its node as shutting down (sbd-pacemaker.c, mon_cib_connection_destroy).
// Pacemaker derives that from target-role, and not from a constraint (unpack.c, determine_remote_online_status).
// sbd 1.5.2 does not notice the ban, but only by the fault that cib.Config.HasRemoteWatchdog describes.
func (c Connection) BanResetsNode() bool { return c.FeedsWatchdog && c.State >= Connecting }

// WasEstablished reports whether the CIB's status shows that the cluster has been connected to the node.
func (c Connection) WasEstablished() bool {
	return c.State == Connected || !c.Began.IsZero() || !c.DroppedAt.IsZero()
}

// IsParked reports whether the node is parked.
func (c Connection) IsParked() bool { return c.Parked != NotParked }

// RemembersFailure reports whether a controller remembers any failure of the connection.
func (c Connection) RemembersFailure() bool { return c.StartFailed || !c.DroppedAt.IsZero() }

// ConnectionState is the state of a connection resource. Pacemaker shows the node as online in the last two.
type ConnectionState int

const (
	// Disconnected: the resource runs nowhere.
	Disconnected ConnectionState = iota
	// Closed: the same, and a controller has stopped it without any failure.
	Closed
	// Connecting: an action is in progress, or has failed and awaits its stop.
	Connecting
	// Connected: the resource runs.
	Connected
)

// noteResults sets the fields that the CIB's status shows. results are those of that status.
func (c *Connection) noteResults(status *cib.Element, results map[string]map[string]Result, node string) {
	for _, byResource := range results {
		last, known := byResource[node]
		if !known {
			continue
		}
		c.State, c.Revision = max(c.State, last.connectionState()), c.Revision+last.call
		c.StartFailed = c.StartFailed || last.Failure == "start"
		if last.Failure != "" && last.Failure != "start" && last.FailedAt.After(c.DroppedAt) {
			c.DroppedAt = last.FailedAt
		}
		if last.Action == "stop" && last.at.After(c.StoppedAt) {
			c.StoppedAt = last.at
		}
	}
	if c.State == Closed && c.RemembersFailure() {
		c.State = Disconnected
	}
	c.Fenced = cmp.Or(stateOf(status, node).Attr("node_fenced"), "0") != "0"
}

func (r Result) connectionState() ConnectionState {
	switch {
	case r.Starting, r.Runs() && r.Code != 0:
		return Connecting
	case r.Runs():
		return Connected
	case r.Action == "stop":
		return Closed
	}
	return Disconnected
}

// stateOf returns a node's entry in the CIB's status, or nil.
func stateOf(status *cib.Element, node string) *cib.Element {
	for _, state := range status.Find("node_state") {
		if state.Attr("uname") == node {
			return state
		}
	}
	return nil
}

// actionTimes are the times of the resource actions in the CIB's status.
type actionTimes struct {
	// oldest is the oldest action on each node. Pacemaker probes all resources on a node that joins, and keeps the
	// results until the node leaves.
	oldest map[string]time.Time
	// monitored is when each resource's recurring monitor last began to succeed.
	monitored map[string]time.Time
}

func actionTimesOf(status *cib.Element) actionTimes {
	times := actionTimes{oldest: map[string]time.Time{}, monitored: map[string]time.Time{}}
	for _, state := range status.Find("node_state") {
		node := state.Attr("uname")
		for _, resource := range state.Find("lrm", "lrm_resources", "lrm_resource") {
			for _, action := range resource.Find("lrm_rsc_op") {
				times.add(node, resource.Attr("id"), action)
			}
		}
	}
	return times
}

func (t *actionTimes) add(node, resource string, action *cib.Element) {
	seconds, err := strconv.ParseInt(action.Attr("last-rc-change"), 10, 64)
	if err != nil || seconds <= 0 {
		return
	}
	at := time.Unix(seconds, 0).UTC()
	if t.oldest[node].IsZero() || at.Before(t.oldest[node]) {
		t.oldest[node] = at
	}
	recurring := action.Attr("operation") == "monitor" && action.Attr("interval") != "0"
	if recurring && action.Attr("rc-code") == "0" && at.After(t.monitored[resource]) {
		t.monitored[resource] = at
	}
}

func connectionOf(c cib.Config, times actionTimes, node string, member bool) Connection {
	if member {
		return Connection{Began: times.oldest[node]}
	}
	resource, _ := c.Primitive(node)
	return Connection{
		Stopped:   c.IsStopped(resource),
		Unmanaged: c.IsUnmanaged(resource),
		Banned:    slices.ContainsFunc(c.Locations, func(l cib.Location) bool { return l.ID == banPrefix+node }),
		Began:     times.monitored[node],
		Parked:    departureOf(c, node),
		Shielded:  c.IDs[shieldPrefix+node],

		FeedsWatchdog: c.SelfFences(node),
	}
}
