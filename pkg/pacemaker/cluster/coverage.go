package cluster

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Coverage describes, from the cluster's configuration, whether the failure of each node would lead to a record.
type Coverage struct {
	// FencingOff is true if fencing is disabled. Option is the name of stonith-enabled in this Pacemaker version.
	FencingOff bool
	Option     string
	// OutlivesQuorum is true if resources, including supervisors, keep running in a partition without quorum.
	OutlivesQuorum bool
	// Nodes holds the potential compute hosts by name: all remote nodes, and the full members that a hook covers.
	Nodes map[string]Cover
	// OtherMembers holds the full members that no hook covers. Only Nova knows whether one is a compute host.
	OtherMembers map[string]Cover
	// HealthAttributes has the names of all #health attributes, each with its permanent values by node.
	HealthAttributes map[string]map[string]string
	// Probed has, by attribute, the nodes on which a probe renews it. An attribute that no resource sets has no entry.
	Probed map[string]map[string]bool
	// LastHealthFencing is the last decision to fence a host for such an attribute.
	LastHealthFencing record.HealthFencing
	// Away are the nodes that a supervisor has marked as out of the cluster for a while. The mark outlasts the cluster,
	// and so shows that a host was off before the rest of its site.
	Away []string
	// BMCNote is the value of the note of that name.
	BMCNote string
	// Departures is the value of DeparturesNote.
	Departures Departures
	// Began is when the longest-standing member has joined, by its clock; zero if unknown. The cluster has run at least
	// since then.
	Began time.Time
}

// BMCNote is the name of the note that package bmcproof keeps beside the records. Older versions ignore it.
const BMCNote = "bmc-proofs"

// PlugOf returns the name under which a host would be recorded. A host map may have given its node another one.
func (c Coverage) PlugOf(host string) string { return cmp.Or(c.Nodes[host].Plug, host) }

// Cover describes whether and how the fencing of one node is recorded.
type Cover struct {
	// Plug is the name under which the node is recorded.
	Plug string
	// Address is the host:port of a remote node's pacemaker_remote. It is empty for any other node.
	Address string
	// Hooked is true if a hook lists the node or is in one of its fencing levels. Otherwise only Nova knows whether
	// the node is a compute host.
	Hooked bool
	// Member is true for a full member: the host is hyperconverged.
	Member bool
	// Gap is true if the node can be fenced successfully without a record being created. Level is the index of the
	// first such fencing level, or 0 if the node has no levels.
	Gap   bool
	Level int
	// Watchdog is true for a full member whose watchdog is the only way for a fencing to succeed without calling the
	// hook.
	Watchdog bool
	// RemoteWatchdog is true for a remote node whose fencing may succeed by its watchdog, which proves nothing. That is
	// a Gap unless power devices are tried first; then it is like a failure of those devices.
	RemoteWatchdog bool
	// SparesSilent is true if the rules of package sparing decide about the node's fencing.
	SparesSilent bool
	// StaysOff is true if every fencing that is recorded cuts the node's power, and the cluster does not restore it.
	StaysOff bool
	// CutsPower is true if the node has fencing levels, and each of them cuts its power or is a grace period. Without
	// a level, Pacemaker may call only the hook.
	CutsPower bool
	// Unfenceable is set if each way to cut the node's power has a failing device. It is the last of those failures. A
	// node that has no such way is not meant.
	Unfenceable DeviceFailure
	// SharedPower is set if the node's fencing would switch the same machine as another node's. No success of its devices
	// proves that it is off then, so StaysOff and CutsPower are false.
	SharedPower cib.SharedPower
	// PowerFingerprint is cib.Config.PowerFingerprint. It is empty with a SharedPower.
	PowerFingerprint string
	// Connection is how the cluster would detect the node's failure.
	Connection Connection
}

// CoverageOf computes the Coverage of a cluster configuration.
func CoverageOf(c cib.Config) Coverage {
	all := Coverage{
		FencingOff: !cib.IsTrue(c.Property("stonith-enabled")), Option: c.OptionName("stonith-enabled"),
		OutlivesQuorum: slices.Contains([]string{"freeze", "ignore"}, c.Property("no-quorum-policy")),
		Nodes:          map[string]Cover{}, OtherMembers: map[string]Cover{},
	}
	times, results := actionTimesOf(c.Status), Results(c.Status)
	all.Away, all.BMCNote = nodesWithID(c, awayPrefix), c.Notes[BMCNote]
	all.Departures = Departures(c.Notes[DeparturesNote])
	all.HealthAttributes, all.Probed = healthAttributesOf(c), ProbedNodes(c, results)
	all.LastHealthFencing = record.ParseHealthFencing(c.Notes[healthFencingName])
	failures, shared := deviceFailures(c, results), c.SharedPower()
	hooks := append(c.Hooks(), c.OfType("fence_evacuate")...)
	for _, node := range c.NodeNames() {
		cover := coverOf(c, hooks, node)
		cover.Unfenceable = unfenceable(c, failures, node)
		cover.SharedPower, cover.PowerFingerprint = shared[node], c.PowerFingerprint(node)
		if !cover.SharedPower.IsZero() {
			cover.StaysOff, cover.CutsPower, cover.PowerFingerprint = false, false, ""
		}
		cover.Connection = connectionOf(c, times, node, cover.Member)
		if connection, _ := c.Primitive(node); connection.IsConnection() {
			cover.Address = RemoteAddress(node, connection.Parameters)
		}
		if !cover.Member {
			cover.Connection.noteResults(c.Status, results, node)
		}
		if began := cover.Connection.Began; cover.Member && !began.IsZero() {
			all.Began = timing.Earlier(cmp.Or(all.Began, began), began)
		}
		if cover.Hooked || !cover.Member {
			all.Nodes[node] = cover
		} else {
			all.OtherMembers[node] = cover
		}
	}
	return all
}

// Of returns the Cover of any node, ignoring the case of its name as Pacemaker does. It is zero for an unknown node.
func (c Coverage) Of(node string) Cover {
	for _, covers := range []map[string]Cover{c.Nodes, c.OtherMembers} {
		for name, cover := range covers {
			if strings.EqualFold(name, node) {
				return cover
			}
		}
	}
	return Cover{}
}

func coverOf(c cib.Config, hooks []cib.Primitive, node string) Cover {
	levels := c.LevelsOf(node)
	cover := Cover{Plug: node, Member: c.IsMember(node), Gap: len(levels) == 0, RemoteWatchdog: c.HasRemoteWatchdog(node)}
	wanted := false // a hook would accept the node, so the operator wants it evacuated
	for _, hook := range hooks {
		if hook.HasTarget(node) ||
			slices.ContainsFunc(levels, func(l cib.Level) bool { return slices.Contains(l.Devices, hook.ID) }) {
			cover.Plug, cover.Hooked = hook.Plug(node), true
		}
		wanted = wanted || hook.HasTarget(node) || hook.HostCheck() != cib.CheckStatic
	}
	isHook := func(id string) bool { return slices.Contains(cib.IDs(hooks), id) }
	spares := func(id string) bool { device, _ := c.Primitive(id); return device.Type == cib.Patience }
	for n, l := range slices.Backward(levels) {
		watchdog := slices.Contains(l.Devices, cib.Watchdog)
		switch {
		case watchdog && cover.RemoteWatchdog && cutsPower(c, levels[:n]):
		case watchdog && cover.Member && wanted && !c.MaySpare(node): // in the history, a sparing looks the same
			cover.Watchdog = true
		case watchdog, !slices.ContainsFunc(l.Devices, isHook) && !slices.ContainsFunc(l.Devices, spares):
			cover.Gap, cover.Level = true, l.Index
		}
	}
	cover.Watchdog = cover.Watchdog && !cover.Gap
	cover.StaysOff = !cover.Gap && !c.Reboots() && !c.HasWatchdogLevel(node)
	cover.SparesSilent = c.SparesSilent(node)
	cover.CutsPower = cutsPower(c, levels)
	return cover
}

func cutsPower(c cib.Config, levels []cib.Level) (found bool) {
	for _, l := range levels {
		var cuts, spares bool
		for _, id := range l.Devices {
			device, _ := c.Primitive(id)
			cuts = cuts || id != cib.Watchdog && c.CutsPower(device)
			spares = spares || device.Type == cib.Patience
		}
		if !cuts && !spares {
			return false
		}
		found = found || cuts
	}
	return found
}
