package hostmonitor

import (
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks/finder"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// gracePeriod is how long evidence may be missing before a host is named. Pacemaker detects and fences a dead host in
// less time, and a daemon restarts. Nova shows a host as down after a minute, and is polled every 30 seconds.
const gracePeriod = 100 * time.Second

// rebootGrace takes its place for a host that has announced a reboot, so that a poll names it within a normal boot.
const rebootGrace = timing.NormalBoot - 30*time.Second

// Facts are the input of Classify.
type Facts struct {
	Now      time.Time
	Coverage cluster.Coverage
	View     cluster.View
	Records  []record.Stored
	Disarmed []record.Disarmed
	// ControllerLoss is when the cluster last lost a controller.
	ControllerLoss history.ControllerLoss
	// Unparked are the remote nodes that have left cleanly, and could not be parked.
	Unparked []string
	// LastWrites has the hosts whose marks have advanced in their silence, by their names in Nova.
	LastWrites map[string]lifesign.Write
	// Disks is what finder.Finder has found.
	Disks finder.Findings
	// Directory has Nova's services. It is empty if NovaErr is set, as it has been since NovaFailedAt.
	Directory    hostname.Directory
	NovaErr      error
	NovaFailedAt time.Time
	// Health has the attributes that are watched. HealthSettings are the operator's parameters for them.
	Health         HealthReadings
	HealthSettings settings.Health
	// HealthFencingSeenAt is when Coverage.LastHealthFencing was seen to change; zero if it has not. Machine is the name of
	// the machine whose clock Now has read.
	HealthFencingSeenAt time.Time
	Machine             string
	// Began is when the observations began.
	Began time.Time
	// Memory has the observations of each node, which the facts above cannot show.
	Memory map[string]*Memory
	// Acts is true if a monitor recovers hosts.
	Acts bool
	// WatchesDisks is as in Options.
	WatchesDisks bool
	// AbsenceTimeout is the parameter absence_timeout.
	AbsenceTimeout time.Duration
	// Final is true if no later poll follows, so that there is no grace period.
	Final bool
}

// Account is the result of Classify.
type Account struct {
	// Named has an entry for each host that needs attention and has no record of this outage, and one with the host
	// record.AllHosts for a cause that concerns all. Its phase is status.Unfenced if instances may be down, and
	// otherwise status.Unprotected.
	Named []status.Host
	// Census accounts for the other hosts.
	Census status.Census
	// NovaFailedAt is since when Nova has not listed its services; zero if it does.
	NovaFailedAt time.Time
	// Hosts are all compute hosts, ordered by node.
	Hosts []HostState
	// Vetoes are the objections that the cluster and Nova show, by node.
	Vetoes map[string]permit.Vetoes
	// AwaitedAttributes has, by node, a health attribute that must be good before the host returns to service.
	AwaitedAttributes map[string]string
	// Plugs are the names under which the nodes are recorded.
	Plugs map[string]string
	// PowerCuts has a node's last fencing, if a device has succeeded and the cluster leaves the node off after a cut.
	PowerCuts map[string]cluster.Fencing
	// SparedAt has, by node, since when a remote node has been spared without a new connection.
	SparedAt map[string]time.Time
	// Heard is true for those of them whose heartbeats show that they run.
	Heard map[string]bool
	// BMCNote is that of cluster.Coverage.
	BMCNote string
	// Departures are those of cluster.Coverage.
	Departures cluster.Departures

	decisions map[string]decision // by node
	disks     finder.Findings     // as in Facts
}

// AddTo adds the named hosts to the recorded ones. It lists their instances only if instances is true.
func (a Account) AddTo(recorded []status.Host, instances bool) []status.Host {
	lost := lists.Filter(a.Named, func(h status.Host) bool { return h.Phase == status.Unfenced })
	for n := range lost {
		if !instances {
			lost[n].Instances = nil
		}
	}
	return status.WithUnprotected(status.WithUnfenced(recorded, lost), a.Named)
}

// Classify accounts for every compute host of the cluster.
func Classify(f Facts) Account {
	a := Account{Census: status.Census{NovaUnavailable: f.NovaErr != nil}, decisions: map[string]decision{},
		Vetoes: map[string]permit.Vetoes{}, AwaitedAttributes: map[string]string{}, disks: f.Disks,
		BMCNote: f.Coverage.BMCNote, Departures: f.Coverage.Departures}
	if f.NovaErr != nil {
		a.NovaFailedAt = f.NovaFailedAt
	}
	hosts := f.hosts()
	a.Census.Unhealthy, a.Census.Storages = unhealthyHosts(hosts), f.Disks.Groups
	named := map[condition][]host{}
	all := classifyAlone(hosts)
	noneFenceable := all.noneFenceable
	for _, h := range hosts {
		a.decisions[h.name] = all.classify(h)
		c := a.decisions[h.name].condition
		a.Hosts = append(a.Hosts, h.state())
		a.Vetoes[h.name] = h.vetoes
		a.AwaitedAttributes[h.name] = h.awaitedAttribute()
		if !a.count(h, c) {
			named[c] = append(named[c], h)
		}
	}
	for _, c := range slices.Sorted(maps.Keys(named)) {
		a.Named = append(a.Named, c.entries(named[c])...)
	}
	if controllers := f.unfenceableControllers(); len(hosts) > 0 && len(noneFenceable) == 0 {
		a.Named = append(a.Named, unfenceable.entries(controllers)...)
		for _, h := range controllers {
			a.decisions[h.name] = decision{unfenceable, ruleUnfenceable}
		}
	}
	switch {
	case len(hosts) == 0:
	case len(noneFenceable) > 0:
		a.Named = append(a.Named, noHostCanBeFenced(noneFenceable))
	case f.Coverage.FencingOff && !isDisarmed(record.WithoutTrial(f.Disarmed), record.AllHosts, record.AllHosts, ""):
		a.Named = append(a.Named, entryForAll(status.FencingOff, f.Now, fencingIsOff(f.Coverage.Option)))
	case f.NovaErr != nil && (f.Final || f.Now.Sub(f.NovaFailedAt) >= gracePeriod/2):
		a.Named = append(a.Named, entryForAll(status.NovaUnavailable, f.NovaFailedAt, novaIsUnavailable(f.NovaErr)))
	}
	return a
}

// count adds a host to the census, and reports whether that suffices. Otherwise the host needs an entry.
func (a *Account) count(h host, c condition) bool {
	a.Census.Hosts++
	a.Census.Names = append(a.Census.Names, h.novaName())
	if c == protected && h.awaitsDiskVerdict && h.isJudgedByDisks() {
		c = pending // only here: nothing acts on it, so the condition need not change
	}
	switch c {
	case protected:
		if !h.vetoes.Has(permit.Disarmed) { // it would not be evacuated, and status has an entry that says so
			a.Census.Protected++
			a.Census.ProtectedNames = append(a.Census.ProtectedNames, h.novaName())
			if h.nova.Service.WhyDisabled() == nova.ForDrain {
				a.Census.Draining = append(a.Census.Draining, h.novaName())
			}
		}
	case pending, awaited:
		a.Census.Pending = append(a.Census.Pending, h.novaName())
	case leftToOperator:
		a.Census.Maintenance = append(a.Census.Maintenance, h.novaName())
		down := h.count.running + h.count.stoppedByNova
		if h.wouldBeFenced() || h.isDownWhileDisarmed() && down > 0 {
			a.Census.Waiting = append(a.Census.Waiting, status.Waiting{
				Host: h.novaName(), Node: h.name, Down: down, Spared: h.isSpared(), WouldBeFenced: h.wouldBeFenced(),
			})
		}
	case unused:
		a.Census.Unused = append(a.Census.Unused, h.novaName())
	case recovering, sharesCause:
	case disksNotChosen:
		a.Census.LocalDisks = append(a.Census.LocalDisks, h.novaName())
		return false
	case disksUnreachable, disksNotShared, storageLost, cannotLook:
		a.Census.DiskWarnings = append(a.Census.DiskWarnings, h.novaName())
		return false
	default:
		return false
	}
	return true
}

// decision is a host's condition, and the rule that has decided it. The rule is a text for the log.
type decision struct {
	condition condition
	rule      string
}

const ruleUnfenceable = "its fence devices fail, or are shared"

// classify returns the host's condition by its own evidence. jointRules may still change it.
func (h host) classify() decision {
	switch fencing := h.judgeFencing(); {
	case fencing == noFencingProblem, fencing == awaited, fencing.isUnrecorded() && h.isExcused(fencing):
	case fencing.isFailedFencing():
		return decision{fencing, "the cluster could not cut its power"}
	default:
		return decision{fencing, "lost or fenced, without a record"}
	}
	d := h.judgeEvidence()
	if c := h.judgeHealth(d.condition); c != d.condition {
		d = decision{c, "a health attribute is bad, or libvirt does not answer"}
	}
	switch c := d.condition; {
	case c == recovering, c.pages():
		return d
	case (c != protected || h.cover.Gap) && h.isUnused():
		return decision{unused, "out of use"}
	case h.isParked() && (c == pending || c == notMonitored || c == sharesCause):
		return decision{parked, "it has left the cluster cleanly"}
	case h.cover.Gap && !h.disarmed && !c.isNamed():
		return decision{noHook, "a fencing would not call the hook"}
	case c == protected && h.fencingOff:
		return decision{sharesCause, "fencing is disabled"}
	case c == protected && h.isUnfenceable():
		return decision{unfenceable, ruleUnfenceable}
	case c == protected && h.hasDiskTrouble():
		return decision{diskConditions[h.disks.Kind], "instances could have to wait for their disks"}
	}
	return d
}

// isExcused reports whether a host that the cluster has lost without a record is in maintenance, or was shut down
// deliberately. Without fencing, Pacemaker soon shows a remote node that was shut down just like one that died: its
// connection fails to start (seen on 2.1.5). So a host counts as shut down if Nova has no running instance on it.
func (h host) isExcused(c condition) bool {
	return h.isWorkedOn() || c == lostWithoutFencing && h.count.provesNoneDown()
}
