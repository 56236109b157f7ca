package hostmonitor

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides what a monitor does about the hosts without a record. It does no I/O.

// goneTimeout is how long a host may be gone before it is fenced.
const goneTimeout = timing.GoneTime

// action is what a monitor does for a host.
type action int

const (
	nothing action = iota
	// reconnect has the cluster connect to a remote node that answers again.
	reconnect
	// fence has a host fenced that is gone. The hook then records it.
	fence
	// recordReboot records a host that has rebooted, so that its return to service starts the guests that are off.
	recordReboot
	// fenceUnhealthy has a host fenced for a bad attribute: see health_fencing.go.
	fenceUnhealthy
)

// plan returns the action that each host needs now, by node.
func plan(f Facts) map[string]action {
	hosts, actions := f.hosts(), map[string]action{}
	if !f.Acts || !f.View.Quorum {
		return actions
	}
	for _, h := range hosts {
		if a := h.nextAction(); a != nothing {
			actions[h.name] = a
		}
	}
	return actions
}

func (h host) nextAction() action {
	switch {
	case h.isOverdue() && h.fencingVeto() == noVeto:
		return fence
	case h.awaitsTransition() && h.probe == cluster.Connectable:
		return reconnect
	case h.hasUnclaimedGuests() && h.guests.complete && h.mayRecordReboot():
		return recordReboot
	case h.healthFencing.isDue(h.now):
		return fenceUnhealthy
	}
	return nothing
}

// mayRecordReboot reports whether the guests that are off may be handed over to a record. Under an operator's veto that
// only remembers them: without it they would look like instances that were stopped, should the host be fenced meanwhile.
func (h host) mayRecordReboot() bool {
	waits := h.isUp() && !h.vetoes.Allow(permit.StartGuests)
	// If the clocks of Nova's APIs differ, the outage ends in the future, and a start would seem to precede the boot.
	isOver := h.guests.outage.to.Sub(h.clock.Time(h.now)) <= timing.ClockMargin
	return (h.isHealthy() || h.heard && h.isUp() || waits) && isOver && h.startVeto() == noVeto
}

// awaitsTransition reports whether the host is a remote node to which the cluster will connect in its next transition.
func (h host) awaitsTransition() bool {
	excluded := h.cover.Connection.Banned || h.isParked() || !h.vetoes.Allow(permit.Reconnect)
	return h.node.Remote && !h.node.Online && !h.node.Unclean && !excluded
}

// isGone reports whether the machine has not responded for goneTimeout.
func (h host) isGone() bool { return h.unreachable() && h.now.Sub(h.series.First) >= goneTimeout }

// isOverdue reports whether neither its machine nor its nova-compute has given a sign of life for goneTimeout. The answers
// of a spared host to which the cluster cannot connect are none.
func (h host) isOverdue() bool {
	return (h.isGone() || h.answersInVain()) && h.isDownInNova() && h.now.Sub(h.lastHeartbeat()) >= goneTimeout
}

// needsPowerOff reports whether the host may be fenced only if its power is off already. A machine that has left cleanly
// or is late, and is on, is in its firmware, in a long fsck, or being recabled.
func (h host) needsPowerOff() bool {
	return (h.mayHaveLeft() || h.isLate()) && (h.absenceTimeout == 0 || h.now.Before(h.absenceDeadline()))
}

// powerVeto returns why an answer of its power devices keeps a host that is gone from being fenced, and when to ask
// again. A cut that begins while they are silent could succeed only when the network is back. They may also return a
// little before their host, so they have to answer twice.
func (h host) powerVeto(power cluster.PowerStatus) (v veto, retry time.Duration) {
	switch {
	case power == cluster.ReportedOff:
	case h.needsPowerOff() && power == cluster.ReportedOn:
		return vetoPowerOn, fenceRetryInterval
	case h.needsPowerOff():
		return vetoPowerUnknown, fenceRetryInterval
	case power == cluster.PowerSilent:
		return vetoNoDevice, fenceRetryInterval
	case h.wasSparedAsDisarmed() && !h.attempt.devicesAnswered: // its long wait may have passed during the window
		return vetoJustArmed, sparing.DefaultTimeout
	case power == cluster.ReportedOn && !h.attempt.devicesAnswered:
		return vetoNewDevice, sparing.DefaultTimeout
	}
	return noVeto, 0
}

// absenceDeadline returns when absence_timeout expires for a host that is gone.
func (h host) absenceDeadline() time.Time {
	return slices.MaxFunc([]time.Time{h.series.First, h.answersSince, h.lastHeartbeat()}, time.Time.Compare).Add(h.absenceTimeout)
}

// fencingVeto returns why a host that is gone must not be fenced, if there is a reason.
func (h host) fencingVeto() veto {
	wasSeenToGo := !h.healthyAt.IsZero() || h.isParked() || h.away || h.isSpared()
	// Pacemaker has a spared host fenced, and spared, every few minutes.
	isBeingFenced := (h.node.Unclean || len(h.fencings) > 0) && !h.isSpared()
	switch {
	case !h.acts, !wasSeenToGo:
		return vetoNotSeen
	case !h.vetoes.Allow(permit.FenceGone):
		return veto(h.vetoes.Against(permit.FenceGone).String())
	case h.isRecovering(), isBeingFenced:
		return vetoBeingFenced
	case h.cover.Gap, h.fencingOff:
		return vetoNoRecord
	case h.sharesPower():
		return vetoSharedPower
	case !h.novaKnows(), h.nova.Service.ForcedDown, h.isOverdue() && !h.othersAlive:
		return vetoNova
	case h.count.running == 0:
		return vetoNoInstances
	case h.now.Sub(h.lastWrite.At) < goneTimeout: // a mark counts like a heartbeat
		return vetoWrites
	case h.mayBeStraggler():
		return vetoReturning
	case h.answersInVain():
	case h.probe.On():
		return vetoResponds
	case h.probe != cluster.Unreachable:
		return vetoNoProbe
	}
	return noVeto
}

// startVeto returns why only an operator may start the guests that are off, if there is a reason.
func (h host) startVeto() veto {
	switch {
	case !h.acts:
		return vetoNoSupervisor
	case !h.guests.outage.booted:
		return vetoNoUptime
	case h.guests.wasRecorded():
		return vetoOnce
	}
	return noVeto
}
