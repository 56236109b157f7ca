package hostmonitor

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
)

// host is all that is known about one compute host at one poll.
type host struct {
	*Memory
	// name is the host's node name.
	name string
	node cluster.Node
	// cover describes how the cluster's configuration would get the host recorded.
	cover cluster.Cover
	// record is the host's record, or nil.
	record *record.Stored
	// nova is the host in Nova. novaAnswered is false if listing the services failed.
	nova         hostname.Match
	novaAnswered bool
	clock        history.Clock
	now          time.Time
	// vetoes are the operators' objections that the cluster and Nova show.
	vetoes permit.Vetoes
	// inMaintenance is true during 'nova-evac maintenance'. The host is then disarmed too.
	inMaintenance bool
	// disarmed is true during a window of disarm, in which an operator lets the host's instances wait. A trial is
	// only a veto: its hosts are judged, and raise alerts, as if they were armed.
	disarmed           bool
	quorum, fencingOff bool
	// clusterStarts is the result of cluster.View.IsStarting.
	clusterStarts bool
	// controllerLost is true while the cluster has no quorum, or has to fence a full member.
	controllerLost bool
	controllerLoss history.ControllerLoss // as in Facts
	acts, final    bool                   // as in Facts
	absenceTimeout time.Duration          // as in Facts
	// away is true if the host has been out of the cluster for a while: see cluster.Coverage.
	away bool
	// hasDeparted is true if the host is in cluster.Departures. clusterBegan is cluster.Coverage.Began.
	hasDeparted  bool
	clusterBegan time.Time
	// awaitsDiskVerdict is true until the host's disks have been judged for the first time.
	awaitsDiskVerdict bool
	// unparked is true if the host is in Facts.Unparked.
	unparked bool
	// disks is its entry in Facts.Disks, or zero.
	disks disks.Trouble
	// lastWrite is its entry in Facts.LastWrites, or zero.
	lastWrite lifesign.Write
	// departed are all compute hosts that have left the cluster without a fencing, and that are not parked.
	departed []string
	// lastReturn is the latest returnedAt of all hosts.
	lastReturn time.Time
}

// hosts returns the compute hosts, ordered by node: the nodes that a hook covers, and those that Nova knows.
func (f Facts) hosts() []host {
	hosts := slices.DeleteFunc(f.nodes(), func(h host) bool { return !h.isComputeHost() })
	var departed []string
	var lastReturn time.Time
	for _, h := range hosts {
		if h.returnedAt.After(lastReturn) {
			lastReturn = h.returnedAt
		}
		if h.awaitsTransition() && !h.isRecovering() && !h.isSpared() {
			departed = append(departed, h.name)
		}
	}
	for n := range hosts {
		hosts[n].departed, hosts[n].lastReturn = departed, lastReturn
	}
	return hosts
}

// nodeNames returns the names of all nodes that may be compute hosts, in order.
func (f Facts) nodeNames() []string {
	names := make([]string, 0, len(f.Coverage.Nodes)+len(f.Coverage.OtherMembers))
	names = slices.AppendSeq(names, maps.Keys(f.Coverage.Nodes))
	names = slices.AppendSeq(names, maps.Keys(f.Coverage.OtherMembers))
	slices.Sort(names)
	return slices.Compact(names)
}

// nodes returns all that is known about each of nodeNames.
func (f Facts) nodes() []host {
	names := f.nodeNames()
	byHost := f.Directory.ByHost(f.Records)
	controllerLost := !f.View.Quorum || f.View.HasLostMember()
	clusterStarts := f.View.IsStarting()
	chosen := record.WithoutTrial(f.Disarmed)
	departures := f.Coverage.Departures.Nodes()
	all := make([]host, 0, len(names))
	for _, node := range names {
		cover, found := f.Coverage.Nodes[node]
		if !found {
			cover = f.Coverage.OtherMembers[node]
		}
		h := host{
			Memory: f.memoryOf(node), name: node, node: f.View.Nodes[node], cover: cover,
			nova: f.matchOf(node, cover.Plug), novaAnswered: f.NovaErr == nil, clock: f.Directory.Clock, now: f.Now,
			quorum: f.View.Quorum, fencingOff: f.Coverage.FencingOff, clusterStarts: clusterStarts,
			controllerLost: controllerLost, controllerLoss: f.ControllerLoss, acts: f.Acts, final: f.Final,
			absenceTimeout: f.AbsenceTimeout, away: slices.Contains(f.Coverage.Away, node),
			unparked:    slices.Contains(f.Unparked, node),
			hasDeparted: slices.Contains(departures, node), clusterBegan: f.Coverage.Began,
		}
		if records := slices.Concat(store.Plugged(f.Records, h.cover.Plug, node),
			byHost[h.nova.Service.Host]); len(records) > 0 {
			h.record = &records[0]
		}
		h.vetoes = permit.OfView(f.View, node) | permit.OfConnection(h.cover.Connection) |
			permit.Disarmed.If(isDisarmed(f.Disarmed, h.cover.Plug, node, h.nova.Service.Host)) |
			permit.Disabled.If(h.disabledByOperator())
		_, h.inMaintenance = hostname.Maintenance(chosen, record.Record{Host: h.cover.Plug, Node: node}, h.nova.Service.Host)
		h.disarmed = isDisarmed(chosen, h.cover.Plug, node, h.nova.Service.Host)
		h.lastWrite = f.LastWrites[h.novaName()]
		h.disks = f.Disks.Troubles[h.nova.Service.Host]
		h.awaitsDiskVerdict = f.WatchesDisks && !f.Final && !f.Disks.IsJudged[h.nova.Service.Host]
		all = append(all, h)
	}
	return all
}

// matchOf finds a node in Nova. One that runs is matched as its evacuation would be, so a service that a renaming has
// left does not pass for its own. The service of any other node may rightly have been down for long.
func (f Facts) matchOf(node, plug string) hostname.Match {
	if f.View.Nodes[node].Live() {
		return f.Directory.RanAt(plug, f.Now)
	}
	return f.Directory.Named(plug)
}

// memoryOf returns a node's Memory, or a new one that is not stored yet.
func (f Facts) memoryOf(node string) *Memory {
	if memory := f.Memory[node]; memory != nil {
		return memory
	}
	return &Memory{}
}

func isDisarmed(windows []record.Disarmed, plug, node, novaName string) bool {
	_, covered := hostname.Disarmed(windows, record.Record{Host: plug, Node: node}, novaName)
	return covered
}

// isInMaintenanceMode reports whether Pacemaker has the host, or the whole cluster, in maintenance mode.
func (h host) isInMaintenanceMode() bool {
	return h.vetoes.Has(permit.ClusterMaintenance | permit.NodeMaintenance)
}

// isWorkedOn reports whether an operator has declared a period of maintenance for the host.
func (h host) isWorkedOn() bool { return h.disarmed || h.isInMaintenanceMode() }

// isInTrial reports whether only the trial disarms the host.
func (h host) isInTrial() bool { return h.vetoes.Has(permit.Disarmed) && !h.disarmed }

// isComputeHost reports whether the node is a compute host. While Nova is unavailable, its last answer counts.
func (h host) isComputeHost() bool {
	if !h.novaAnswered {
		return h.cover.Hooked || h.wasComputeHost
	}
	return h.cover.Hooked || h.nova.State != hostname.Unknown && !h.runsIronic
}

// isRecovering reports whether the host's record covers its present state. A record that is kept only for instances that
// are off does not cover another outage.
func (h host) isRecovering() bool { return h.record != nil && (!h.isInService() || h.isUp()) }

// isInService reports whether the host, which has a record, has it only for instances that are off.
func (h host) isInService() bool {
	return h.record.AwaitsGuests() && h.novaKnows() && !h.isOutOfService()
}

// isOutOfService reports whether the host has a record, and is known not to have returned to service.
func (h host) isOutOfService() bool {
	r := h.record
	return r != nil && (r.Err != nil || r.Phase != record.Returning || h.novaKnows() && h.nova.Service.OutOfService())
}

// hasUnclaimedGuests reports whether a boot has left guests off, and no supervisor is at work on the host.
func (h host) hasUnclaimedGuests() bool {
	unclaimed := h.record == nil || h.isInService() && h.record.Owner == "" && h.record.Request == ""
	return len(h.guests.off) > 0 && unclaimed
}

// novaName returns the host's name in Nova, or else the one under which it would be recorded.
func (h host) novaName() string {
	if h.nova.State == hostname.Unique {
		return h.nova.Service.Host
	}
	return h.cover.Plug
}

// novaKnows reports whether Nova has provided the host's last heartbeat.
func (h host) novaKnows() bool {
	return h.novaAnswered && h.nova.State == hostname.Unique && !h.nova.Service.Partial
}

// lastHeartbeat returns when Nova last heard from the host, by this machine's clock. It is valid if novaKnows.
func (h host) lastHeartbeat() time.Time { return h.clock.Local(history.Stamp(h.nova.Service.Updated)) }

func (h host) isUp() bool { return h.novaKnows() && h.nova.Service.Up }

// isConnected reports whether the cluster is connected to the host. Pacemaker shows even a dead remote node as online
// while it tries to connect.
func (h host) isConnected() bool {
	return h.node.Live() && !(h.node.Remote && h.unreachable()) && !h.isSpared()
}

// isMonitored reports whether the cluster would act on the host's failure, unless it is in maintenance mode.
func (h host) isMonitored() bool {
	return h.isConnected() && !h.cover.Connection.Unmanaged && !h.isParked()
}

func (h host) isParked() bool { return h.cover.Connection.IsParked() }

// isAwayRebooting reports whether the host has announced a reboot, and its pacemaker_remote has not run since.
func (h host) isAwayRebooting() bool { return h.cover.Connection.Parked == cluster.Rebooting }

// isDownWhileDisarmed reports whether the host's guests have gone off while an operator lets them wait.
func (h host) isDownWhileDisarmed() bool { return h.disarmed && h.wentOff && h.record == nil }

// mayHaveLeft reports whether the host may be out of the cluster by intent. Package parking decides that for a remote
// node, and Pacemaker fences a full member that leaves in any other way.
func (h host) mayHaveLeft() bool {
	return h.isParked() || h.unparked || h.away || h.cover.Connection.Stopped || !h.node.Remote
}

// isOff reports whether the machine does not answer, or is an offline member that cannot be probed.
func (h host) isOff() bool {
	return h.unreachable() || !h.node.Remote && !h.node.Online && h.probe == cluster.NotProbed
}

// isShutDown reports whether the host has left cleanly, and is off.
func (h host) isShutDown() bool {
	wasFenced := h.node.Unclean || len(h.fencings) > 0 || h.isSpared() || h.nova.Service.ForcedDown
	return h.mayHaveLeft() && h.isOff() && !wasFenced && !h.fencingOff
}

// isHealthy reports whether both Nova and the cluster hear from the host.
func (h host) isHealthy() bool { return h.isUp() && h.isMonitored() }

// machineIsOn reports whether the machine is proven to be on. A single lost probe does not undo that.
func (h host) machineIsOn() bool {
	return h.probe.On() || h.answered && !h.unreachable() || h.node.Live() && !h.node.Remote
}

// isOnOrConnected is like machineIsOn. While Nova is down, a host is not probed as long as its connection runs, or
// is being started.
func (h host) isOnOrConnected() bool {
	return h.machineIsOn() || !h.novaAnswered && h.isConnected() && h.cover.Connection.State >= cluster.Connecting
}

// isAbsent reports whether the cluster has no connection to the host, and nothing shows that it is on.
func (h host) isAbsent() bool { return !h.isConnected() && !h.machineIsOn() && !h.isUp() }

// stillWrites reports whether the host's mark in the shared storage advances, which proves that it is on.
func (h host) stillWrites() bool { return h.lastWrite.IsCurrent }

// unreachable reports whether several consecutive probes have failed.
func (h host) unreachable() bool { return h.series.IsUnreachable() }

// mayHaveRebooted reports whether the machine may have booted since its last heartbeat, or before its guests could be
// inspected. A reboot breaks the cluster's connection to it, but in maintenance mode nothing monitors a remote node.
func (h host) mayHaveRebooted() bool {
	began := h.cover.Connection.Began
	wasNeverFine := h.healthyAt.IsZero() || h.guests.inspectedUnder.IsZero()
	if wasNeverFine && !h.final && !began.IsZero() {
		began = began.Add(record.MaxClockSkew) // nothing else tells, and another controller's clock has dated it
	}
	// A member is dated by its oldest action, which a resource that moves there may replace with a slightly later one.
	reconnected := h.node.Remote && h.guests.hasReconnected() || began.After(h.lastHeartbeat())
	isUnwatched := h.node.Remote && h.isInMaintenanceMode()
	return h.left || reconnected || isUnwatched || began.IsZero() && h.healthyAt.IsZero()
}

// disabledByOperator reports whether an operator has taken the host out of Nova's scheduling.
func (h host) disabledByOperator() bool { return h.novaKnows() && h.nova.Service.HasVeto() }

// wasForgotten reports whether the host is as 'nova-evac forget' leaves it.
func (h host) wasForgotten() bool { return h.disabledByOperator() && h.nova.Service.ForcedDown }

// isUnused reports whether an operator has disabled the host, and it has no instances.
func (h host) isUnused() bool { return h.disabledByOperator() && h.count.known() && h.count.total == 0 }

// since returns when the host's outage began: its first failed fencing, or else its first fencing or its loss.
func (h host) since() time.Time {
	if _, fenced := h.fenced(); fenced && h.failed().IsZero() {
		return h.firstFencedAt()
	}
	return cmp.Or(h.failed(), h.lost.at)
}
