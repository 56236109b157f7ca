package hostmonitor

import (
	"cmp"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file turns the facts of one poll into what later polls can no longer see. It does no I/O.

// missedBeats is the age of a heartbeat at which its host's machine is probed while fencing is off.
const missedBeats = 5 * timing.ReportInterval / 2

// maxProbeGap is the longest time between two failed probes of one series. A machine may be on for that long, unseen.
const maxProbeGap = 2 * time.Minute

// Memory is what a Monitor has observed of one node. The zero value is that of a node that it sees for the first time.
type Memory struct {
	// condition is the result of the last poll, and conditionSince is when that began.
	condition      condition
	conditionSince time.Time
	// wasComputeHost is the result of isComputeHost when Nova last answered. runsIronic is true for a controller whose
	// nova-compute manages bare-metal nodes.
	wasComputeHost, runsIronic bool

	// fencings are the node's fencings since it was last seen alive, newest first; nil if they need no further action.
	fencings []cluster.Fencing
	// These are completion times of fencings. For alive it is the last fencing known when the node was seen alive, for
	// settled the last success that needs no further action, and for reachable the last success after which the machine
	// responded to a probe.
	alive, settled, reachable time.Time
	// reachableAfterFencing is true if the machine has responded to a probe since its last fencing.
	reachableAfterFencing bool
	// lost describes when the cluster lost the node; zero if it has been online since.
	lost loss

	// probe is the latest probe result, and series has the failures that end with it.
	probe    cluster.ProbeResult
	series   cluster.ProbeSeries
	probedAt time.Time
	// answered is true if the probe before those failures succeeded.
	answered bool
	// othersAlive is true if Nova has stored several heartbeats of another host since this host's last one. heartbeats
	// tracks those.
	othersAlive bool
	heartbeats  history.Heartbeats
	lastBeat    lastBeat

	// healthyAt is the last poll at which the host was healthy; zero if there was none.
	healthyAt time.Time
	// wasDisarmed is true if the last poll found the host disarmed.
	wasDisarmed bool
	// graceRenewedAt is the first poll after its last window, if the machine was on by then, or after its last silence.
	graceRenewedAt time.Time
	// boot is the value of cluster.BootAttribute. gateWaits is true if no supervisor has answered it.
	boot      string
	gateWaits bool
	// awaitedMount is the value of cluster.MountAttribute.
	awaitedMount string
	absence
	lastOrder
	sparingMemory
	lateness
	healthMemory
	deviceMemory
	count   instanceCount
	guests  inspection
	attempt attempt
}

// absence describes the time since a host was last known to be fine.
type absence struct {
	// doubtedSince is when the evidence for the host ended; zero while there is all of it.
	doubtedSince time.Time
	// left is true if the cluster's connection to the host has broken.
	left bool
	// reboots is true if the host has announced a reboot.
	reboots bool
	// wentOff is true if the machine has been off since Nova last had the host up, even if it has booted since.
	wentOff bool
	// wasOverdue is true if the host has been away beyond the grace period, and no operator had chosen to wait for it.
	wasOverdue bool
}

// loss is when the cluster was first seen without a node. fencingOff is true if fencing has been disabled at any time
// since; enabling it again does not recover the host's instances.
type loss struct {
	at         time.Time
	fencingOff bool
}

// noteFencings selects the host's fencings that may lack a record. all is the history, newest first. began is when the
// monitor started.
func (h host) noteFencings(all []cluster.Fencing, began time.Time) {
	h.fencings = lists.Without(all, func(f cluster.Fencing) bool {
		return f.Target != h.name || !f.Completed.After(h.alive)
	})
	if !h.failed().IsZero() {
		return
	}
	last, _ := h.fenced()
	// A record is the normal case. A supervisor that has just started cannot tell which of two clocks made which timestamp.
	if h.record != nil && (h.recorded() || last.Completed.Before(began)) && last.Completed.After(h.settled) {
		h.settled = last.Completed
	}
	if !last.Completed.After(h.settled) {
		h.fencings = nil
	}
}

// noteLoss notes that the cluster may have lost the node without fencing it.
func (h host) noteLoss() {
	// Pacemaker shows a dead remote node as online while it tries to connect, which is most of the time.
	noHeartbeat := h.nova.State == hostname.Unique && h.node.Remote && h.now.Sub(h.lastHeartbeat()) > missedBeats
	if !h.node.MaintenanceMode && (h.node.Unclean || h.fencingOff && !h.isParked() && (!h.node.Online || noHeartbeat)) {
		h.lost = loss{cmp.Or(h.lost.at, h.now), h.lost.fencingOff || h.fencingOff}
	}
}

// needsProbe reports whether the state of the host's machine matters. A probe would fill the backlog of a
// pacemaker_remote that is blocked, as one in maintenance mode may be.
func (h host) needsProbe() bool {
	switch {
	case len(h.fencings) > 0, h.isSpared():
		return true
	case h.node.MaintenanceMode:
		return false
	case !h.lost.at.IsZero():
		return true
	case h.isRecovering() && !h.isInService(), h.wasForgotten(), h.node.Live() && !h.node.Remote:
		return false
	}
	return !h.node.Live() || h.isDownInNova() || h.probe == cluster.Unreachable || h.isParked()
}

func (h host) noteProbe(result cluster.ProbeResult) {
	if h.isSpared() && !h.machineIsOn() && result.On() {
		h.returnedAt, h.graceRenewedAt = h.now, h.now
	}
	if result != cluster.Unreachable || h.now.Sub(h.probedAt) > maxProbeGap {
		h.series, h.answered = cluster.ProbeSeries{}, result.On()
	}
	h.probe, h.probedAt = result, h.now
	h.series.Observe(result, h.now)
}

// noteHeartbeats observes the heartbeats of all other hosts while the host is unreachable or spared. It starts over after
// an outage of Nova, during which this host's heartbeats were lost too.
func (h host) noteHeartbeats(services []nova.Service) {
	h.othersAlive = false
	if h.probe != cluster.Unreachable && !h.isSpared() || !h.novaAnswered {
		h.heartbeats = nil
		return
	}
	if h.heartbeats == nil {
		h.heartbeats = history.Heartbeats{}
	}
	own := h.nova.Service
	for _, other := range services {
		if h.novaKnows() && other.Host != own.Host && h.heartbeats.Observe(other, own.Updated, h.now) == history.Alive {
			h.othersAlive = true
		}
	}
}

// settleFencings drops the fencings that the probe or the record has explained.
func (h host) settleFencings(began time.Time) {
	f, fenced := h.fenced()
	if fenced && h.probe.On() {
		h.reachable = f.Completed
	}
	h.reachableAfterFencing = fenced && h.reachable.Equal(f.Completed)
	settle := func(mark *time.Time) {
		if len(h.fencings) > 0 {
			*mark, h.fencings = h.fencings[0].Completed, nil
		}
	}
	switch {
	case h.online():
		h.left = h.left || fenced && !f.Completed.Before(began) && h.record == nil
		settle(&h.alive)
		h.lost = loss{}
	case !h.failed().IsZero() && (h.hasRejoinedBefore(began) || h.wasSparedByLastFailure()):
		settle(&h.alive)
	case !h.failed().IsZero():
	case h.recorded(), h.handledByOperator():
		settle(&h.settled)
		h.lost = loss{}
	case fenced && f.Completed.Before(began) && h.heartbeatAfter(f), fenced && f.MayRun && !f.Confirmed && h.probe.On():
		settle(&h.settled)
	}
}

// noteAbsence updates the host's absence.
func (h host) noteAbsence() {
	h.wasComputeHost = h.isComputeHost()
	if h.wasDisarmed && !h.disarmed && h.isOnOrConnected() {
		h.graceRenewedAt = h.now
	}
	h.wasDisarmed = h.disarmed
	switch {
	case h.isRecovering(): // the record stands for the absence
		h.absence = absence{left: h.hasLeftDespiteRecord()}
		if h.isHealthy() && h.record.Power != record.PowerOff {
			h.healthyAt = h.now
		}
		return
	case h.isProvenHealthy():
		h.healthyAt, h.reboots, h.wentOff = h.now, false, false
		if h.hasAllGuests() {
			h.absence = absence{doubtedSince: h.doubtedSince}
		}
		if h.quorum {
			h.doubtedSince = time.Time{}
			return
		}
	case h.isExcusedFromEvidence():
		h.doubtedSince = time.Time{}
	}
	h.doubtedSince = cmp.Or(h.doubtedSince, h.now)
	if h.isDownInNova() {
		h.doubtedSince = timing.Earlier(h.doubtedSince, h.lastHeartbeat())
	}
	h.left = h.left || !h.isConnected()
	h.reboots = (h.reboots || h.isAwayRebooting()) && !h.node.Unclean && len(h.fencings) == 0
	h.wentOff = (h.wentOff || h.isOff()) && !h.isUp() && !h.heard
	if h.heard {
		h.wasOverdue = h.wasOverdue && !h.hasAllGuests()
		return
	}
	h.wasOverdue = !h.disarmed && !h.isStarting() && (h.wasOverdue || h.seemsAway() && h.isGraceOver())
}

func (h host) isDownInNova() bool { return h.novaKnows() && !h.isUp() }
func (h host) hasAllGuests() bool { return h.guests.complete && len(h.guests.off) == 0 }

// isProvenHealthy excludes a host to which the cluster may only be connecting.
func (h host) isProvenHealthy() bool {
	return h.isHealthy() && (h.probe == cluster.NotProbed || h.probe == cluster.Connectable)
}

// hasLeftDespiteRecord tells the inspection that a host that is in service may have rebooted again.
func (h host) hasLeftDespiteRecord() bool {
	isSettled := h.isOutOfService() || h.isHealthy() && h.hasAllGuests()
	return h.left && !isSettled || h.isInService() && !h.isConnected()
}

// isExcusedFromEvidence reports whether the grace period starts over. The request that enables a host after its
// maintenance looks like a heartbeat, and must start none for a host whose nova-compute is down. Nor do the last
// heartbeats of a host that reboots, or those of one that is cut off: no maintenance explains their absence.
func (h host) isExcusedFromEvidence() bool {
	isKnownAway := h.isAwayRebooting() || h.isSpared() && !h.machineIsOn()
	return h.isWorkedOn() && h.isUp() && !isKnownAway || !h.novaAnswered && h.isMonitored() && !h.left
}

func (h host) seemsAway() bool {
	return h.isAbsent() || h.gateWaits || h.isDownInNova() && (h.mayHaveRebooted() || !h.machineIsOn())
}
