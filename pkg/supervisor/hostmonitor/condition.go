package hostmonitor

import "github.com/nova-evac/nova-evac/pkg/status"

// condition is the state of a host.
type condition int

// The conditions in which a host is not named.
const (
	// pending: evidence is missing, and the grace period is not over.
	pending condition = iota
	// protected: all evidence shows that the host is fine.
	protected
	// recovering: the host has a record.
	recovering
	leftToOperator
	// unused: an operator has disabled the empty host in Nova, or has had its record forgotten.
	unused
	// sharesCause: only what concerns all hosts is wrong: fencing is disabled or impossible, or Nova is unavailable.
	sharesCause
	// noFencingProblem is a result of judgeFencing alone: the host was not fenced, is online again, or has a record of
	// this outage.
	noFencingProblem
	// awaited is a result of judgeFencing alone: the host is being fenced or recorded, or has not been unreachable for
	// long enough.
	awaited

	// The conditions of a host whose fencing has failed.

	// unconfirmed: no operator has confirmed that the host is off. With unconfirmedReachable, its machine is also
	// reachable.
	unconfirmed
	unconfirmedReachable
	// unconfirmedReset is unconfirmed for a remote node with a watchdog, which Pacemaker may count as fenced.
	unconfirmedReset
	// confirmedReachable: an operator has confirmed that the host is off, but its machine is reachable.
	confirmedReachable
	// confirmedWrites: the host is confirmed off, but its mark in the shared storage has not stopped.
	confirmedWrites
	// confirmedHeartbeat: the host is confirmed off, but Nova has a heartbeat from after the failed fencing.
	confirmedHeartbeat
	// confirmedUnprobeable: the host is confirmed off, but there is no address at which to probe it.
	confirmedUnprobeable
	// confirmedNovaUnavailable: the host is confirmed off, but Nova does not report its last heartbeat.
	confirmedNovaUnavailable
	// confirmedEarly: the host is confirmed off, but has not been unreachable for long enough.
	confirmedEarly
	// confirmedOff: the host is confirmed off, and all other evidence agrees.
	confirmedOff

	// The conditions of a host that the cluster has lost or fenced without a record.

	// lostWithoutFencing and lostWithoutQuorum: the cluster has lost the host, and does not fence it.
	lostWithoutFencing
	lostWithoutQuorum
	// notRecorded: a fencing has succeeded, and no hook was called.
	notRecorded
	// resetAlive: the watchdog timeout has expired, but the machine has since been reachable or sent a heartbeat.
	resetAlive
	// resetUnproven: the watchdog timeout has expired, but the machine cannot be probed, or Nova is unavailable or has
	// the host up.
	resetUnproven
	// resetOff: the watchdog timeout has expired, and all other evidence agrees.
	resetOff

	// The other conditions in which instances may be down.

	// shutDown: the host has left the cluster cleanly, and is off.
	shutDown
	// notBack: the host has announced a reboot, and has not returned. Its network may or may not answer.
	notBack
	// lost: the host is unreachable and sends no heartbeats, and the cluster has not fenced it.
	lost
	// silent: the host is unreachable, and fence_nova_patience has spared it.
	silent
	// onlyHeard: the host is spared for its heartbeats, which show nothing of its guests.
	onlyHeard
	// neverReached: the cluster has not reached the host since its own start, and a normal boot would be over.
	neverReached
	// rebooted: the host is up again without a record, and guests are off.
	rebooted
	// computeDownAfterBoot: the machine is on and may have rebooted, and its nova-compute is down.
	computeDownAfterBoot
	// awaitsBootRecord: the host has booted, and its gate waits for a record that cannot be written yet.
	awaitsBootRecord
	// guestsMayBeOff: the host is up again, and its guests have not been inspected.
	guestsMayBeOff
	// unexplained: Nova has the host down, and nothing shows whether its machine is on.
	unexplained
	// unhealthy: a health attribute of the host is bad, and it may have running instances.
	unhealthy

	// The conditions in which no instance is known to be down.

	// noHook: a fencing of the host can succeed without a record.
	noHook
	// notMonitored: Nova has the host up, but the cluster would not detect its failure.
	notMonitored
	// parked: the cluster does not connect to the host, which has left it cleanly.
	parked
	// booting is neverReached during the time of a normal boot.
	booting
	// withoutQuorum: the cluster would not fence the host, because this partition has no quorum.
	withoutQuorum
	// computeDown: the machine is on and has not rebooted, and its nova-compute is down.
	computeDown
	// emptyAndDown: the host is down, and no running instance was on it.
	emptyAndDown
	// unknownToNova: the node matches no host in Nova, or several.
	unknownToNova
	// cellDown: Nova does not know the host's state, because its cell is unreachable.
	cellDown
	// uninspected: nothing shows a reboot, but the guests could not be inspected.
	uninspected
	// unhealthyAndIdle: a health attribute of the host is bad, and no instance runs there.
	unhealthyAndIdle
	// noLibvirt: nova-compute has lost libvirt, and has disabled the host.
	noLibvirt
	// unfenceable: each way to cut the node's power has a failing device. It also applies to controllers.
	unfenceable
	// disksNotChosen: the host is protected, but for instances that would wait for their local disks by default.
	disksNotChosen
	// disksUnreachable: likewise, but for instances with shared or declared disks, for which no host could be chosen.
	disksUnreachable
	// disksNotShared: the monitors contradict the host's declaration.
	disksNotShared
	// storageLost: the host writes its mark elsewhere than before.
	storageLost
	// cannotLook: its monitor answers, and cannot look for disks.
	cannotLook

	conditionCount
)

// row is all that belongs to a condition.
type row struct {
	// name is in logs and in the JSON of status, so it must not change.
	name string
	// The other fields are zero unless a host in this condition is named.
	cause   status.Cause
	urgency urgency
	message messenger
}

// urgency is critical if instances may be down.
type urgency bool

const critical, warning urgency = true, false

var conditions [conditionCount]row

// The messages ask about conditions in turn, which Go forbids in a variable's initializer.
func init() {
	conditions = [conditionCount]row{
		pending:                  {name: "pending"},
		protected:                {name: "protected"},
		recovering:               {name: "recovering"},
		leftToOperator:           {name: "in_maintenance"},
		unused:                   {name: "unused"},
		sharesCause:              {name: "shares_cause"},
		noFencingProblem:         {name: "no_fencing_problem"},
		awaited:                  {name: "awaited"},
		unconfirmed:              {"unconfirmed", status.FencingFailed, critical, fencingMessage(unfenced.unconfirmed)},
		unconfirmedReachable:     {"unconfirmed_reachable", status.FencingFailed, critical, fencingMessage(unfenced.unconfirmedReachable)},
		unconfirmedReset:         {"unconfirmed_reset", status.FencingFailed, critical, fencingMessage(unfenced.unconfirmedReset)},
		confirmedReachable:       {"confirmed_reachable", status.FencingFailed, critical, fencingMessage(unfenced.confirmedReachable)},
		confirmedWrites:          {"confirmed_writes", status.FencingFailed, critical, fencingMessage(unfenced.confirmedWrites)},
		confirmedHeartbeat:       {"confirmed_heartbeat", status.FencingFailed, critical, fencingMessage(unfenced.confirmedHeartbeat)},
		confirmedUnprobeable:     {"confirmed_unprobeable", status.FencingFailed, critical, fencingMessage(unfenced.confirmedUnprobeable)},
		confirmedNovaUnavailable: {"confirmed_nova_unavailable", status.FencingFailed, critical, fencingMessage(unfenced.confirmedNovaUnavailable)},
		confirmedEarly:           {"confirmed_early", status.FencingFailed, critical, fencingMessage(unfenced.confirmedEarly)},
		confirmedOff:             {"confirmed_off", status.FencingFailed, critical, fencingMessage(unfenced.confirmedEarly)},
		lostWithoutFencing:       {"lost_without_fencing", status.FencingOff, critical, fencingMessage(unfenced.lostWithoutFencing)},
		lostWithoutQuorum:        {"lost_without_quorum", status.NoQuorum, critical, fencingMessage(unfenced.lostWithoutQuorum)},
		notRecorded:              {"not_recorded", status.NoHook, critical, fencingMessage(unfenced.notRecorded)},
		resetAlive:               {"reset_alive", status.Watchdog, critical, fencingMessage(unfenced.resetAlive)},
		resetUnproven:            {"reset_unproven", status.Watchdog, critical, fencingMessage(unfenced.resetUnproven)},
		resetOff:                 {"reset_off", status.Watchdog, critical, fencingMessage(unfenced.resetUnproven)},
		shutDown:                 {"shut_down", status.ShutDown, critical, subjectMessage(subject.shutDownMessage)},
		notBack:                  {"not_back", status.ShutDown, critical, subjectMessage(subject.notBackMessage)},
		lost:                     {"lost", status.Lost, critical, subjectMessage(subject.lostMessage)},
		silent:                   {"silent", status.Silent, critical, hostMessage(host.silenceMessage)},
		onlyHeard:                {"only_heard", status.NotMonitored, critical, subjectMessage(subject.areOnlyHeard)},
		neverReached:             {"never_reached", status.Lost, critical, subjectMessage(subject.wereNeverReached)},
		rebooted:                 {"rebooted", status.Rebooted, critical, subjectMessage(subject.guestsAreOff)},
		computeDownAfterBoot:     {"compute_down_after_boot", status.ComputeDown, critical, subjectMessage(subject.computeDownAfterBootMessage)},
		awaitsBootRecord:         {"awaits_boot_record", status.ComputeDown, critical, subjectMessage(subject.awaitsBootRecordMessage)},
		guestsMayBeOff:           {"guests_may_be_off", status.Unknown, critical, subjectMessage(subject.guestsMayBeOffMessage)},
		unexplained:              {"unexplained", status.Unknown, critical, subjectMessage(subject.unexplainedMessage)},
		unhealthy:                {"unhealthy", status.Unhealthy, critical, hostMessage(host.ownHealthMessage)},
		noHook:                   {"no_hook", status.NoHook, warning, subjectMessage(subject.levelHasNoHook)},
		notMonitored:             {"not_monitored", status.NotMonitored, warning, subjectMessage(subject.notMonitoredMessage)},
		parked:                   {"parked", status.Parked, warning, subjectMessage(subject.isParked)},
		booting:                  {"booting", status.Unknown, warning, subjectMessage(subject.areBooting)},
		withoutQuorum:            {"without_quorum", status.NoQuorum, warning, subjectMessage(subject.withoutQuorumMessage)},
		computeDown:              {"compute_down", status.ComputeDown, warning, subjectMessage(subject.computeDownMessage)},
		emptyAndDown:             {"empty_and_down", status.Lost, warning, subjectMessage(subject.emptyAndDownMessage)},
		unknownToNova:            {"unknown_to_nova", status.UnknownHost, warning, subjectMessage(subject.unknownToNovaMessage)},
		cellDown:                 {"cell_down", status.NovaUnavailable, warning, subjectMessage(subject.cellDownMessage)},
		uninspected:              {"uninspected", status.Unknown, warning, subjectMessage(subject.uninspectedMessage)},
		unhealthyAndIdle:         {"unhealthy_and_idle", status.Unhealthy, warning, hostMessage(host.ownHealthMessage)},
		noLibvirt:                {"no_libvirt", status.NoLibvirt, warning, subjectMessage(subject.libvirtIsLost)},
		unfenceable:              {"unfenceable", status.Unfenceable, warning, subjectMessage(subject.cannotBeFenced)},
		disksNotChosen:           {"local_disks_not_chosen", status.LocalDisksNotChosen, warning, hostMessage(host.diskMessage)},
		disksUnreachable:         {"disks_unreachable", status.DisksUnreachable, warning, hostMessage(host.diskMessage)},
		disksNotShared:           {"disks_not_shared", status.DisksNotShared, warning, hostMessage(host.diskMessage)},
		storageLost:              {"storage_lost", status.StorageLost, warning, hostMessage(host.diskMessage)},
		cannotLook:               {"monitor_cannot_look", status.NoMonitor, warning, hostMessage(host.diskMessage)},
	}
}

func (c condition) String() string { return conditions[c].name }

func (c condition) isNamed() bool { return conditions[c].cause != "" }

// pages reports whether instances may be down.
func (c condition) pages() bool { return conditions[c].urgency == critical }

// isFailedFencing reports whether the host's fencing has failed.
func (c condition) isFailedFencing() bool { return conditions[c].cause == status.FencingFailed }

// isUnhealthy reports whether the host is named for a health attribute.
func (c condition) isUnhealthy() bool { return conditions[c].cause == status.Unhealthy }

// isUnrecorded reports whether the cluster has lost or fenced the host without a record, and no fencing has failed.
func (c condition) isUnrecorded() bool {
	switch c {
	case lostWithoutFencing, lostWithoutQuorum, notRecorded, resetAlive, resetUnproven, resetOff:
		return true
	}
	return false
}
