package guard

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// downCount counts the compute hosts that are down.
type downCount struct {
	// lost are the hosts that are off, or down in Nova and not known to be on. All names are Nova's.
	lost []string
	// online are the hosts that are on, and unheard those among them that Nova has as down.
	online, unheard []string
	// unnamed is the number of further down hosts whose names in Nova are unknown.
	unnamed int
	// all is the total number of compute hosts, down or not.
	all int
}

// hosts returns the named hosts that count as down. A few online hosts without heartbeats have a stuck nova-compute,
// which says nothing about the next failure. Most of them lack heartbeats if the broker is dead.
func (o downCount) hosts() []string {
	if 2*len(o.unheard) > len(o.online) {
		return slices.Concat(o.lost, o.unheard)
	}
	return o.lost
}

func (o downCount) down() int { return len(o.hosts()) + o.unnamed }

// afterLossOf returns the count if one more host were off.
func (o downCount) afterLossOf(host string) downCount {
	without := func(hosts []string) []string {
		return lists.Without(hosts, func(other string) bool { return other == host })
	}
	o.lost, o.online, o.unheard = append(without(o.lost), host), without(o.online), without(o.unheard)
	return o
}

// HeldFailures returns those of some running hosts whose evacuation would be held as a storm if that host failed now,
// and the problem of the first. All names are Nova's.
func HeldFailures(n facts.Snapshot, limits settings.Guard, hosts []string, now time.Time) (held []string, why string) {
	count := countDown(n, nil, now)
	for _, host := range hosts {
		if storm := count.afterLossOf(host).storm(limits); !storm.IsZero() {
			held, why = append(held, host), cmp.Or(why, storm.Problem)
		}
	}
	return held, why
}

// storm returns a blocker if the count exceeds one of the guard's limits.
func (o downCount) storm(g settings.Guard) record.Message {
	switch {
	case g.LimitsShare() && o.down()*100 > g.Share*o.all:
		return tooLargeShare(o, g.Share)
	case g.Hosts > 0 && o.down() > g.Hosts:
		return tooManyHosts(o, g.Hosts)
	}
	return record.Message{}
}

// abandonedAfter is how long a nova-compute must have sent no heartbeat until its host is no longer counted. Such a
// host is long gone, but its service was never deleted.
const abandonedAfter = 24 * time.Hour

// oldFailureAfter is how long after its fencing a host that is evacuated and still down is no longer counted. It is in
// repair, and its failure has nothing to do with the next one.
const oldFailureAfter = time.Hour

// countDown returns the compute hosts that are down according to the cluster or Nova. It ignores hosts that an operator
// has disabled, old failures, and abandoned hosts that are not being evacuated. alive are the hosts whose nova-compute
// was seen alive although they are forced down.
func countDown(n facts.Snapshot, alive map[string]bool, now time.Time) downCount {
	var o downCount
	c := findKnownHosts(n, alive, now)
	counts := func(s nova.Service) bool {
		past := !s.Up && !s.Partial && !s.Updated.IsZero() &&
			n.Directory.Clock.Time(now).Sub(history.Stamp(s.Updated)) > abandonedAfter
		isInRepair := c.longEvacuated[s.Host] && !c.recorded[s.Host] && !s.Up && !c.on[s.Host]
		return !s.TakenOutOfUse() && !isInRepair && (!past || s.DisabledByUs() || c.recorded[s.Host])
	}
	downInNova := func(s nova.Service) bool {
		return !s.Up && !s.Partial && !(s.ForcedDown && s.DisabledByUs() && c.on[s.Host])
	}
	// c.mapped down nodes have names in Nova that only a host map knows, and Nova may not have detected their failure
	// yet. They are among the hosts unknown to the cluster and the records: first those down in Nova, then any other.
	mapped, unseen := c.mapped, 0
	for _, s := range n.Directory.Services {
		if !counts(s) {
			continue
		}
		o.all++
		isRecentlyFenced := c.recorded[s.Host] && downInNova(s) // its nova-compute is held, and not stuck
		switch known := c.known[s.Host]; {
		case known && c.on[s.Host] && !isRecentlyFenced:
			o.online = append(o.online, s.Host)
			if downInNova(s) {
				o.unheard = append(o.unheard, s.Host)
			}
		case known, downInNova(s):
			o.lost = append(o.lost, s.Host)
			if !known {
				mapped--
			}
		default:
			unseen++
		}
	}
	o.unnamed = max(0, min(mapped, unseen))
	return o
}

// withHostsUp returns a snapshot for countDown, in which Nova has these hosts as up.
func withHostsUp(n facts.Snapshot, hosts []string) facts.Snapshot {
	n.Directory.Services = slices.Clone(n.Directory.Services)
	for at, s := range n.Directory.Services {
		n.Directory.Services[at].Up = s.Up || slices.Contains(hosts, s.Host)
	}
	return n
}

// knownHosts is what the cluster and the records know about the compute hosts, by their names in Nova.
type knownHosts struct {
	// known are the hosts of which the cluster or a record knows anything, on those that are on, and recorded those
	// that are being evacuated.
	known, on, recorded map[string]bool
	// longEvacuated are those that were fenced before oldFailureAfter, and are evacuated.
	longEvacuated map[string]bool
	// mapped is the number of down remote nodes whose names in Nova only the fence device's host map knows.
	mapped int
}

// findKnownHosts finds the hosts that are fenced and still off, and those that are not live members of the cluster. When
// many hosts die together, the cluster detects it long before Nova does. alive is as for countDown.
func findKnownHosts(n facts.Snapshot, alive map[string]bool, now time.Time) knownHosts {
	c := knownHosts{known: map[string]bool{}, on: map[string]bool{}, recorded: map[string]bool{},
		longEvacuated: map[string]bool{}}
	maps.Copy(c.on, alive)
	off, hosts := keptOff(n), hostsOfNodes(n)
	for name, node := range n.View.Nodes {
		host, is := hosts[name]
		switch live := (node.Live() || n.Heard[name]) && !off[name]; {
		case is:
			c.known[host], c.on[host] = true, live
		case node.Remote && !live:
			c.mapped++
		}
	}
	for _, r := range n.Records {
		switch m := n.Directory.Of(r.Record); {
		case m.State != hostname.Unique || r.Err != nil:
		case r.Unfinished():
			c.known[m.Service.Host], c.recorded[m.Service.Host] = true, true
		case now.Sub(r.Since) > oldFailureAfter:
			c.longEvacuated[m.Service.Host] = true
		}
	}
	return c
}

// hostsOfNodes maps the cluster's nodes to their names in Nova, where a record has both names or the names match.
func hostsOfNodes(n facts.Snapshot) map[string]string {
	hosts := map[string]string{}
	for name := range n.View.Nodes {
		if m := n.Directory.Named(name); m.State == hostname.Unique {
			hosts[name] = m.Service.Host
		}
	}
	for _, r := range n.Records {
		if m := n.Directory.Of(r.Record); m.State == hostname.Unique && r.Node != "" {
			hosts[r.Node] = m.Service.Host
		}
	}
	return hosts
}

// keptOff returns the remote nodes that are off as far as the records know. The cluster shows such a node as online
// while it tries to connect to it.
func keptOff(n facts.Snapshot) map[string]bool {
	off := map[string]bool{}
	for _, r := range n.Records {
		off[r.NodeName()] = r.Err == nil && r.Power == record.PowerOff && n.View.Nodes[r.NodeName()].Remote
	}
	return off
}
