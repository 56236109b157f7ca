// Package parking keeps Pacemaker from fencing a remote node that has left the cluster cleanly.
//
// Pacemaker tries to reconnect such a node at every transition, and fences it when that fails: in its firmware, or
// while somebody works on it. A constraint therefore bans the connection until pacemaker_remote runs again. The host is
// then parked. It parks itself if it has the compute package (package depart), and otherwise a supervisor does
// (Keeper).
//
// A host in an operator's maintenance (package maintenance) is parked too, and kept disabled in Nova (Disabler).
// The window in the CIB is the source of truth, and the reason in Nova only shows that the disabling is ours. Until
// Nova agrees with the windows, evacuations pause as for a dead destination. A supervisor enables only the nodes of its
// cluster, and hosts whose windows it has seen.
//
// Each host that is out by intent is also noted in cluster.Departures, so that its boot counts as no failure.
//
// Pacemaker does not watch a parked host. Package hostmonitor names it, and decides whether it is fenced.
//
// Parking rests on these facts about Pacemaker 2.1.5 and 3:
//
//   - A new start replaces the result of the stop, an older stop can show again, and in_ccm of a remote node is
//     unreliable on 3.0.0. So a host with the package needs evidence of its departure. For any other, the fencing
//     history tells that from a death with its controller.
//   - The old pacemaker_remote listens until it is disconnected. So an open port alone unparks no host that has parked
//     itself.
//   - At its start, Pacemaker fences a node without a node_state, so keep-parked writes that entry. A ban that lapses
//     at the start would not spare a host in its firmware.
package parking

import (
	"cmp"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides what a supervisor does for one node. It does no I/O.

// noDepartureTime is how long after its ban a pacemaker_remote that is being stopped may still listen. systemd ends it as
// soon as depart.Run returns.
const noDepartureTime = timing.DepartTimeout + 15*time.Second

// step is what a node needs next.
type step int

const (
	nothing step = iota
	park
	// unpark also removes a shield whose ban is gone.
	unpark
	markAway
	unmarkAway
)

// node is all that is known about one compute host at one poll.
type node struct {
	*memory
	name       string
	state      cluster.Node
	connection cluster.Connection
	vetoes     permit.Vetoes
	// inMaintenance is true from 'nova-evac maintenance' until its end. markedAway is as in cluster.Coverage.
	inMaintenance, markedAway bool
	// isDisarmed is true during any window of the host, except a trial.
	isDisarmed bool
	// announces is true if the host is known to park itself when it leaves.
	announces bool
	// fencingOff is true if Pacemaker fences nobody. controllerLost is true while it has to fence a full member.
	fencingOff, controllerLost bool
	// controllerFencedAt is when it last fenced one.
	controllerFencedAt time.Time
	now                time.Time
}

// memory is what a Keeper has observed of one node.
type memory struct {
	// intactAt is the last poll at which the node was connected or parked. It is zero if there was none, or if the node
	// has failed since. droppedAt is the connection's DroppedAt at that poll.
	intactAt, droppedAt time.Time
	// stoppedAt is its StoppedAt at the last poll at which the node was connected.
	stoppedAt time.Time
	// wasSeenOut is true if the node was seen parked, or its connection stopped, and has neither failed nor been connected
	// since. began is the connection's last Began.
	wasSeenOut bool
	began      time.Time
	// answeredUnwatched is true if its pacemaker_remote has answered while cannotAnnounce held, or was seen to stop while
	// awaitsConnection held, and the node has neither failed nor been connected since. It has outlived the loss of its
	// connection, so it counts like a node whose working connection an operator has stopped.
	answeredUnwatched bool
	// leftUnparked is true if the node has left cleanly, and has been neither parked nor connected since.
	leftUnparked bool
	// outSince is since when the node has been parked, or a full member has been offline.
	outSince time.Time
	// wasUnclean is true if Pacemaker has had to fence the node since it was last in the cluster.
	wasUnclean bool

	// revision is that of the connection to which the following probes belong.
	revision int
	// probe is the latest result. listensSince is since when a host has accepted connections under a ban in force.
	probe        cluster.ProbeResult
	series       cluster.ProbeSeries
	listensSince time.Time
	// hasStopped is true if the pacemaker_remote of a parked host was seen not to run.
	hasStopped bool
}

func (n node) isIn() bool {
	return n.state.Live() && (!n.state.Remote || n.connection.State == cluster.Connected && !n.connection.IsParked())
}

// hasFailed reports whether Pacemaker treats the node as failed, or has done so since it was last connected.
func (n node) hasFailed() bool {
	c := n.connection
	isFenced := c.Fenced && !n.answeredUnwatched // a sparing counts as a fencing too
	return n.state.Unclean || c.Banned || isFenced || c.DroppedAt.After(n.droppedAt)
}

// noteState updates the memory after the cluster's state was read.
func (n node) noteState() {
	n.noteDeparture()
	n.wasUnclean = n.state.Unclean || n.wasUnclean && !n.isIn()
	switch {
	case n.controllerLost: // the results of its connections are stale
	case n.isIn():
		n.intactAt, n.droppedAt, n.stoppedAt = n.now, n.connection.DroppedAt, n.connection.StoppedAt
	case n.connection.IsParked():
		n.intactAt, n.droppedAt = n.now, n.connection.DroppedAt
	case n.hasFailed():
		n.intactAt = time.Time{}
	}
	// An unclean member has failed, however long its fencing takes. With the mark it would count as shut down.
	isOfflineMember := !n.state.Remote && !n.state.Online && !n.state.Unclean
	switch out := n.connection.IsParked() || isOfflineMember && !n.intactAt.IsZero(); {
	case !out:
		n.outSince = time.Time{}
	case n.outSince.IsZero():
		n.outSince = n.now
	}
	// Between two polls, a host may be unparked, be connected, and park itself again.
	if !n.connection.IsParked() || n.inMaintenance || n.connection.Revision != n.revision {
		n.revision, n.series, n.listensSince, n.hasStopped = n.connection.Revision, cluster.ProbeSeries{}, time.Time{}, false
	}
}

// noteDeparture updates the evidence of a clean departure. That ends with the next connection, and not when the host is
// unparked a second or two earlier: a host that reboots in between cannot announce it, and would lose its local disks.
func (n node) noteDeparture() {
	c := n.connection
	hasReconnected := n.isIn() || !c.Began.IsZero() && !c.Began.Equal(n.began)
	n.leftUnparked = n.leftUnparked && !c.IsParked() && !hasReconnected
	if n.hasFailed() || hasReconnected && !n.controllerLost {
		n.answeredUnwatched = false
	}
	switch {
	case n.controllerLost:
	case c.IsParked(), n.showsNewStop() && !n.intactAt.IsZero() && !n.hasFailed():
		n.wasSeenOut = true
	case hasReconnected, n.hasFailed():
		n.wasSeenOut = false
	}
	n.began = cmp.Or(c.Began, n.began)
}

func (n node) showsNewStop() bool {
	return n.connection.State == cluster.Closed && n.connection.StoppedAt.After(n.stoppedAt) && !n.showsOutdatedStop()
}

// showsOutdatedStop tells an old stop by its age, for a Keeper that has never seen the node intact. Had the node left so
// long before a controller's fencing, it would have been parked, or the cluster would have tried it again.
func (n node) showsOutdatedStop() bool {
	isOld := n.controllerFencedAt.Sub(n.connection.StoppedAt) > record.MaxClockSkew
	return isOld && n.intactAt.IsZero() && !n.leftUnparked && n.vetoes.Allow(permit.Reconnect)
}

// hasLeftCleanly reports whether the node is a remote one that is out of the cluster by intent, and is not parked.
//
// A host that announces its departures needs evidence. No failure shows either if it has hung pacemaker-controld by dying
// in the middle of a message.
//
// For any other host it has to suffice that nothing suggests a failure. A new start replaces the result of a clean
// stop, often within the same second. The node then looks like one that has died with the controller that held its
// connection, and that must be fenced. So it counts only if no controller has failed since it was last connected. The
// same goes for a stop from before then: when the failed controller rejoins, Pacemaker rewrites the others' results
// without the pending start, and their old stops show again (seen on 2.1.5).
func (n node) hasLeftCleanly() bool {
	switch c := n.connection; {
	case !n.state.Remote, c.IsParked(), c.State == cluster.Connected, n.hasFailed(), n.fencingOff:
		return false
	case n.answeredUnwatched && !n.controllerLost:
		return true
	case n.announces:
		return n.wasSeenOut
	case n.showsNewStop():
		return true
	}
	sinceIntact := n.intactAt.Sub(n.controllerFencedAt)
	return !n.intactAt.IsZero() && !n.controllerLost && sinceIntact > timing.AlertSettling
}

// isOutByIntent reports whether the node belongs in cluster.Departures. A member that has failed looks like one that
// has left while it joins again.
func (n node) isOutByIntent() bool {
	isWorkedOn := n.isDisarmed || n.vetoes.Has(permit.ClusterMaintenance|permit.NodeMaintenance)
	hasMemberLeft := !n.state.Remote && !n.outSince.IsZero() && !n.wasUnclean && !n.fencingOff
	return !n.isIn() && (n.connection.IsParked() || n.connection.Stopped || hasMemberLeft || isWorkedOn)
}

// needsProbe reports whether the next step depends on the node's pacemaker_remote.
func (n node) needsProbe() bool {
	return !n.inMaintenance && (n.connection.IsParked() || n.awaitsParking() || n.cannotAnnounce())
}

// isProbed reports whether each poll probes the node.
func (n node) isProbed() bool { return n.needsProbe() || n.awaitsConnection() }

// isInFlux reports whether the node's connection may change at any moment.
func (n node) isInFlux() bool {
	return n.needsProbe() && n.isOpen() || n.awaitsConnection() && n.probe == cluster.Connectable
}

// awaitsConnection reports whether the node was spared or released, and the cluster has not connected to it since. After
// failed starts, Pacemaker rests for over a minute. A host that shuts down meanwhile cannot park itself.
func (n node) awaitsConnection() bool {
	c := n.connection
	return n.state.Remote && c.Fenced && !c.Banned && !c.IsParked() && c.State != cluster.Connected
}

// cannotAnnounce reports whether the node has lost its connection, or may have with a controller, and a veto keeps the
// cluster from making another. That can outlast the wait of depart.Run.
func (n node) cannotAnnounce() bool {
	isBeingFenced := n.state.Unclean || n.connection.Banned
	if !n.state.Remote || isBeingFenced || n.vetoes.Allow(permit.Reconnect) {
		return false
	}
	if n.connection.State == cluster.Connected { // one answer suffices, since this is true of all nodes
		return n.controllerLost && !n.answeredUnwatched
	}
	return !n.showsNewStop()
}

func (n node) awaitsParking() bool { return n.hasLeftCleanly() && n.vetoes.Allow(permit.Park) }

// isPortClosed reports whether the last probe has found no pacemaker_remote.
func (n node) isPortClosed() bool {
	return n.probe == cluster.Unreachable || n.probe == cluster.Reachable
}

func (n node) noteProbe(result cluster.ProbeResult) {
	// A shutdown closes the port seconds before the network goes. A crash or another network failure does not.
	hasClosedPort := n.probe == cluster.Connectable && result == cluster.Reachable
	n.probe = result
	if result == cluster.Connectable && n.cannotAnnounce() || hasClosedPort && n.awaitsConnection() {
		n.answeredUnwatched, n.droppedAt = true, n.connection.DroppedAt
	}
	// A host whose connection was stopped cleanly is not probed.
	isDown := n.isPortClosed() || !n.vetoes.Allow(permit.Park) && n.showsNewStop()
	n.leftUnparked = result != cluster.Connectable && (n.leftUnparked || n.hasLeftCleanly() && isDown)
	if !n.connection.IsParked() {
		return
	}
	n.series.Observe(result, n.now)
	n.hasStopped = n.hasStopped || result == cluster.Reachable || n.series.IsUnreachable()
	switch {
	case result != cluster.Connectable, n.isBanSuspended():
		n.listensSince = time.Time{}
	case n.listensSince.IsZero():
		n.listensSince = n.now
	}
}

// isOpen reports whether the cluster has a connection to the node, or is at work on one.
func (n node) isOpen() bool { return n.connection.State >= cluster.Connecting }

// isBanSuspended reports whether maintenance mode keeps the cluster from stopping a parked host's connection. That may
// be the connection of an earlier boot, whose failure would have the host fenced.
func (n node) isBanSuspended() bool {
	return n.isOpen() && n.vetoes.Has(permit.ClusterMaintenance|permit.NodeMaintenance)
}

// isBack reports whether a parked host runs a pacemaker_remote that is not about to stop. An open port alone does not
// prove that: after its own ban, the old daemon listens until the cluster has disconnected. Nor does a restart of the
// cluster, which may take less time than that.
func (n node) isBack() bool {
	switch c := n.connection; {
	case n.probe != cluster.Connectable, n.isBanSuspended():
		return false
	case c.Shielded && c.State == cluster.Connecting: // the start may fail, and needs its shield
		return false
	case c.Shielded && !n.isOpen(): // it has not parked itself: its port was closed by then, or it was in maintenance
		return true
	}
	return n.hasStopped && !n.isOpen() || n.now.Sub(n.listensSince) >= noDepartureTime
}

// nextStep needs a probe if needsProbe says so.
func (n node) nextStep() step {
	c := n.connection
	switch {
	case n.inMaintenance && n.state.Remote && !c.IsParked() && !c.BanResetsNode():
		return park
	case n.needsProbe() && n.awaitsParking() && n.isPortClosed():
		return park
	case n.needsProbe() && c.IsParked() && n.isBack():
		return unpark
	case c.Shielded && !c.IsParked():
		return unpark
	case n.markedAway && n.isIn():
		return unmarkAway
	case n.awaitsMark() && n.now.Sub(n.outSince) >= timing.GoneTime:
		return markAway
	}
	return nothing
}

// isPending reports whether a step may become due without any change in the cluster.
func (n node) isPending() bool { return n.isProbed() || n.awaitsMark() }

// awaitsMark reports whether the node is to be marked as away if it stays out of the cluster. One that was fenced has a
// record.
func (n node) awaitsMark() bool { return !n.markedAway && !n.outSince.IsZero() && !n.connection.Banned }
