package hostmonitor

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file classifies a host whose fencings explain nothing.

// evidenceRule classifies the hosts of which a fact holds.
type evidenceRule struct {
	fact  func(host) bool
	judge func(host) condition
	text  string // the fact, for the log
}

// evidenceRules is ordered: the first fact that holds decides. A host to which none applies is protected.
var evidenceRules = []evidenceRule{
	{host.isSilentAndSpared, host.judgeSpared, "spared, and nothing is heard of it"},

	// A record covers one outage. It may be kept for months, for instances that are in error.
	{host.isLateDespiteRecord, host.judgeLate, "not reached since the cluster's start, despite a record"},
	{host.isDownAgainDespiteRecord, host.judgeNotUp, "down again, despite a record"},
	{host.isUninspectedDespiteRecord, always(guestsMayBeOff), "its guests are not inspected, despite a record"},
	{host.isCoveredByRecord, always(recovering), "it has a record"},

	// Guests that are known to be off precede an operator's choices.
	{host.isAboutToBeRecorded, host.pendingOrLeftToOperator, "its guests were just found off"},
	{host.hasBootedInMaintenance, always(leftToOperator), "booted in its maintenance"},
	{host.isBackWithGuestsOff, always(rebooted), "back, with guests that are off"},
	{host.isAmissWhileDisarmed, always(leftToOperator), "not healthy while disarmed"},
	{host.isAmissInMaintenanceMode, host.judgeInMaintenanceMode, "not healthy in maintenance mode"},
	{host.wasForgotten, always(unused), "an operator has had it forgotten"},

	// The fence agent spares these hosts, and they are not silent.
	{host.isHeard, host.judgeHeard, "spared, and only Nova hears from it"},
	{host.isLateAndUnheard, host.judgeLate, "not reached since the cluster's start"},

	// What Nova cannot tell.
	{host.hasGateThatWaitsInVain, onceOverdue(awaitsBootRecord), "its gate waits for a record"},
	{host.isAbsentWithoutNova, host.judgeNotUpAfterGrace, "absent, and Nova does not answer"},
	{host.lacksNova, always(sharesCause), "Nova does not answer"},
	{host.isUnknownToNova, onceOverdue(unknownToNova), "no single host in Nova has its name"},
	{host.isPresentInLostCell, onceOverdue(cellDown), "its cell is down"},

	// The evidence that a protected host needs.
	{host.isReturningUninspected, always(guestsMayBeOff), "back, and its guests are not inspected"},
	{host.isNotUpInNova, host.judgeNotUpAfterGrace, "not up in Nova"},
	{host.isUnmonitored, onceOverdue(notMonitored), "the cluster does not monitor it"},
	{host.isUninspected, host.judgeUninspected, "its guests are not inspected"},
	{host.isInMaintenanceMode, always(leftToOperator), "maintenance mode"},
	{host.lacksQuorum, onceOverdue(withoutQuorum), "no quorum"},
}

func always(c condition) func(host) condition { return func(host) condition { return c } }

func onceOverdue(c condition) func(host) condition {
	return func(h host) condition { return h.afterGrace(c) }
}

func (h host) judgeEvidence() decision {
	for _, rule := range evidenceRules {
		if rule.fact(h) {
			return decision{rule.judge(h), rule.text}
		}
	}
	return decision{protected, "all evidence is good"}
}

func (h host) isDownAgainDespiteRecord() bool {
	return h.record != nil && !h.isRecovering() && !h.disarmed && h.judgeNotUpAfterGrace().pages()
}

func (h host) isUninspectedDespiteRecord() bool {
	return h.record != nil && !h.guests.dueSince.IsZero() && h.judgeUninspected() == guestsMayBeOff
}

func (h host) isCoveredByRecord() bool { return h.record != nil && !h.hasUnclaimedGuests() }

// isAboutToBeRecorded reports whether guests were just found off, and some supervisor is about to start them.
func (h host) isAboutToBeRecorded() bool {
	isNews := h.now.Sub(h.guests.offFoundAt) < retryInterval && !h.wasOverdue
	return len(h.guests.off) > 0 && isNews && h.startVeto() == noVeto
}

func (h host) isBackWithGuestsOff() bool {
	return len(h.guests.off) > 0 && (!h.isAbsent() || h.judgeNotUpAfterGrace() == pending)
}

func (h host) hasBootedInMaintenance() bool { return h.inMaintenance && h.isBackWithGuestsOff() }

func (h host) hasGateThatWaitsInVain() bool {
	return h.gateWaits && !h.canAnswerGate() && !h.count.provesNoneDown()
}

func (h host) isReturningUninspected() bool {
	return h.pagesUntilInspected() && (h.nova.Service.Up || h.judgeNotUpAfterGrace() == pending)
}

func (h host) isAmissWhileDisarmed() bool     { return h.disarmed && !h.isHealthy() }
func (h host) isAmissInMaintenanceMode() bool { return h.isInMaintenanceMode() && !h.isHealthy() }
func (h host) isAbsentWithoutNova() bool      { return !h.novaAnswered && h.isAbsent() }
func (h host) lacksNova() bool                { return !h.novaAnswered }
func (h host) isUnknownToNova() bool          { return h.nova.State != hostname.Unique }
func (h host) isPresentInLostCell() bool      { return h.nova.Service.Partial && !h.isAbsent() }
func (h host) isNotUpInNova() bool            { return !h.nova.Service.Up }
func (h host) isUnmonitored() bool            { return !h.isMonitored() }
func (h host) isUninspected() bool            { return !h.guests.complete }
func (h host) lacksQuorum() bool              { return !h.quorum }

func (h host) judgeNotUpAfterGrace() condition { return h.afterGrace(h.judgeNotUp()) }

// judgeNotUp classifies a host that Nova does not have up.
func (h host) judgeNotUp() condition {
	switch on := h.machineIsOn(); {
	case h.isAwayRebooting() && !h.isUp() && !h.count.provesNoneDown():
		return notBack
	case on && (!h.mayHaveRebooted() || h.count.provesNoneDown()):
		return computeDown
	case on:
		return computeDownAfterBoot
	case h.count.provesNoneDown() && len(h.guests.off) == 0:
		return emptyAndDown
	case h.isShutDown():
		return shutDown
	case h.probe == cluster.Unreachable && !h.unreachable() && !h.wentOff:
		return pending // a single probe may be lost
	case h.isAbsent():
		return lost
	}
	return unexplained
}

// judgeInMaintenanceMode classifies a host that is not healthy. Unlike disarm, that mode is no choice that guests wait.
func (h host) judgeInMaintenanceMode() condition {
	isDown := h.isDownInNova() && !h.wasForgotten()
	switch c := h.judgeNotUpAfterGrace(); {
	case isDown && (c == pending || c.pages()):
		return c
	case h.isUp() && h.pagesUntilInspected():
		return guestsMayBeOff
	}
	return leftToOperator
}

// pagesUntilInspected reports whether the host was overdue, and is back with guests that have not been inspected yet.
func (h host) pagesUntilInspected() bool {
	return !h.guests.complete && h.wasOverdue && (h.isConnected() || h.machineIsOn()) && !h.count.provesNoneDown()
}

// judgeUninspected classifies a healthy host whose guests have not been inspected since it may have booted.
func (h host) judgeUninspected() condition {
	switch {
	case !h.final && h.now.Sub(h.guests.dueSince) < gracePeriod, h.isExcusedByGap(h.guests.dueSince):
		return h.pendingOrLeftToOperator()
	case h.count.provesNoneDown():
	case h.left, !h.final && h.cover.Connection.Began.After(h.guests.clearedAt):
		return guestsMayBeOff
	}
	return uninspected
}

// pendingOrLeftToOperator classifies a host about which more will be known soon.
func (h host) pendingOrLeftToOperator() condition {
	if h.disarmed {
		return leftToOperator
	}
	return pending
}

// isGraceOver reports whether the host has lacked evidence for the grace period, or for a normal boot if it has announced
// one.
func (h host) isGraceOver() bool {
	grace := gracePeriod
	if h.reboots {
		grace = rebootGrace
	}
	return h.final || h.now.Sub(h.doubtedSince) >= grace && !h.isStarting() && !h.isExcusedByGap(h.doubtedSince)
}

// isExcusedByGap reports whether a controller's loss explains the evidence that has been missing since a time. It moves
// connections and pauses heartbeats, just as a reboot does. So the grace period begins when RabbitMQ has recovered,
// unless something else shows a reboot.
func (h host) isExcusedByGap(since time.Time) bool {
	isInGap := h.controllerLoss.First.Sub(since) < gracePeriod && h.isInGap()
	showsReboot := h.wentOff || h.gateWaits || h.reboots || h.wasOverdue || h.left && !h.node.Remote
	return isInGap && !h.final && !showsReboot && (h.isConnected() || h.machineIsOn())
}

func (h host) isInGap() bool {
	return h.now.Sub(h.controllerLoss.Last) < timing.BrokerDisconnect+gracePeriod
}

// isStarting reports whether a machine that is on has another grace period. After a maintenance, its gate has held
// nova-compute until then. After a network failure, nova-compute and the cluster have yet to reconnect. A host that
// is late at the cluster's start has the time of a normal boot.
func (h host) isStarting() bool {
	return h.isOnOrConnected() && h.now.Sub(h.graceRenewedAt) < gracePeriod || h.isInFirstBoot()
}

// afterGrace returns c if the grace period is over.
func (h host) afterGrace(c condition) condition {
	if !h.isGraceOver() {
		return pending
	}
	return c
}
