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

// naming is how status shows a condition.
type naming struct {
	cause status.Cause
	// pages is true if instances may be down.
	pages bool
}

// namings has a row for each condition in which a host is named.
var namings = map[condition]naming{
	unconfirmed:              {status.FencingFailed, true},
	unconfirmedReachable:     {status.FencingFailed, true},
	unconfirmedReset:         {status.FencingFailed, true},
	confirmedReachable:       {status.FencingFailed, true},
	confirmedWrites:          {status.FencingFailed, true},
	confirmedHeartbeat:       {status.FencingFailed, true},
	confirmedUnprobeable:     {status.FencingFailed, true},
	confirmedNovaUnavailable: {status.FencingFailed, true},
	confirmedEarly:           {status.FencingFailed, true},
	confirmedOff:             {status.FencingFailed, true},
	lostWithoutFencing:       {status.FencingOff, true},
	lostWithoutQuorum:        {status.NoQuorum, true},
	notRecorded:              {status.NoHook, true},
	resetAlive:               {status.Watchdog, true},
	resetUnproven:            {status.Watchdog, true},
	resetOff:                 {status.Watchdog, true},
	shutDown:                 {status.ShutDown, true},
	notBack:                  {status.ShutDown, true},
	lost:                     {status.Lost, true},
	silent:                   {status.Silent, true},
	onlyHeard:                {status.NotMonitored, true},
	neverReached:             {status.Lost, true},
	rebooted:                 {status.Rebooted, true},
	computeDownAfterBoot:     {status.ComputeDown, true},
	awaitsBootRecord:         {status.ComputeDown, true},
	guestsMayBeOff:           {status.Unknown, true},
	unexplained:              {status.Unknown, true},
	unhealthy:                {status.Unhealthy, true},
	noHook:                   {status.NoHook, false},
	notMonitored:             {status.NotMonitored, false},
	parked:                   {status.Parked, false},
	booting:                  {status.Unknown, false},
	withoutQuorum:            {status.NoQuorum, false},
	computeDown:              {status.ComputeDown, false},
	emptyAndDown:             {status.Lost, false},
	unknownToNova:            {status.UnknownHost, false},
	cellDown:                 {status.NovaUnavailable, false},
	uninspected:              {status.Unknown, false},
	unhealthyAndIdle:         {status.Unhealthy, false},
	unfenceable:              {status.Unfenceable, false},
	noLibvirt:                {status.NoLibvirt, false},
	disksNotChosen:           {status.LocalDisksNotChosen, false},
	disksUnreachable:         {status.DisksUnreachable, false},
	disksNotShared:           {status.DisksNotShared, false},
	storageLost:              {status.StorageLost, false},
	cannotLook:               {status.NoMonitor, false},
}

func (c condition) isNamed() bool { return namings[c].cause != "" }

// pages reports whether instances may be down.
func (c condition) pages() bool { return namings[c].pages }

// isFailedFencing reports whether the host's fencing has failed.
func (c condition) isFailedFencing() bool { return namings[c].cause == status.FencingFailed }

// isUnhealthy reports whether the host is named for a health attribute.
func (c condition) isUnhealthy() bool { return namings[c].cause == status.Unhealthy }

// isUnrecorded reports whether the cluster has lost or fenced the host without a record, and no fencing has failed.
func (c condition) isUnrecorded() bool {
	switch c {
	case lostWithoutFencing, lostWithoutQuorum, notRecorded, resetAlive, resetUnproven, resetOff:
		return true
	}
	return false
}
