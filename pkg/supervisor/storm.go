package supervisor

import (
	"maps"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Guard bounds how many hosts may be down when a new evacuation begins. If half of a cloud is gone, a switch is broken,
// and not the hosts.
type Guard struct {
	// Share is in percent of the compute hosts; 0 and 100 are no bound.
	Share int
	// Hosts is a number of compute hosts; 0 is no bound.
	Hosts int
	// Cooldown is how long no evacuation begins after too many hosts were down: hosts that have their power back boot one
	// after the other.
	Cooldown time.Duration
}

func (g Guard) sharesBounded() bool { return g.Share > 0 && g.Share < 100 }

type outage struct {
	hosts []string // by Nova's names
	// unnamed is how many more are down of which nobody knows Nova's name.
	unnamed int
	// all is how many compute hosts there are, down or not.
	all int
}

func (o outage) down() int { return len(o.hosts) + o.unnamed }

// storm returns an obstacle if too many of all compute hosts are down.
func (g Guard) storm(o outage) blocker {
	switch {
	case g.sharesBounded() && o.down()*100 > g.Share*o.all:
		return tooLargeShare(o, g.Share)
	case g.Hosts > 0 && o.down() > g.Hosts:
		return tooManyHosts(o, g.Hosts)
	}
	return blocker{}
}

// abandonedAfter is how long a nova-compute has to be silent until its host does not count any more. Such a host is long gone,
// and nobody has deleted its service.
const abandonedAfter = 24 * time.Hour

// down finds the compute hosts that are down or do not answer Nova. Hosts that an operator has disabled do not
// count, nor those that have been silent for long and are not being evacuated. awake are the hosts whose
// nova-compute was seen alive although Nova was told that they are down.
func (n snapshot) down(awake map[string]bool, now time.Time) outage {
	var o outage
	c := n.census(awake)
	counts := func(s nova.Service) bool {
		past := !s.Up && !s.Partial && !s.Updated.IsZero() && n.cloud.Clock.Time(now).Sub(history.Stamp(s.Updated)) > abandonedAfter
		return (s.Enabled || s.DisabledByUs()) && (!past || s.DisabledByUs() || c.recorded[s.Host])
	}
	silent := func(s nova.Service) bool {
		return !s.Up && !s.Partial && !(s.ForcedDown && s.DisabledByUs() && c.on[s.Host])
	}
	// c.mapped nodes are down whose names in Nova only a host map knows. Nova may not have noticed yet. They are among
	// the hosts of which the cluster and the records know nothing: first the silent ones, then any other.
	mapped, unseen := c.mapped, 0
	for _, s := range n.cloud.Services {
		if !counts(s) {
			continue
		}
		o.all++
		switch known := c.known[s.Host]; {
		case known && !c.on[s.Host], silent(s):
			o.hosts = append(o.hosts, s.Host)
			if !known {
				mapped--
			}
		case !known:
			unseen++
		}
	}
	o.unnamed = max(0, min(mapped, unseen))
	return o
}

// census says of compute hosts, by Nova's names, what the cluster and the records know.
type census struct {
	// known are the hosts of which the cluster or a record knows anything, on those that are on, and recorded those
	// that are being evacuated.
	known, on, recorded map[string]bool
	// mapped is how many remote nodes are down whose names in Nova only the fence device's host map knows.
	mapped int
}

// census finds the hosts that were fenced and are not back, and those that are no live members of the cluster. When
// many hosts die at once, the cluster knows it long before Nova does.
func (n snapshot) census(awake map[string]bool) census {
	c := census{known: map[string]bool{}, on: map[string]bool{}, recorded: map[string]bool{}}
	maps.Copy(c.on, awake)
	off, hosts := n.keptOff(), n.hostsOfNodes()
	for name, node := range n.view.Nodes {
		host, is := hosts[name]
		switch live := node.Live() && !off[name]; {
		case is:
			c.known[host], c.on[host] = true, live
		case node.Remote && !live:
			c.mapped++
		}
	}
	for _, r := range n.records {
		if m := n.cloud.Of(r.Record); m.State == hostname.Unique && r.Err == nil && r.Unfinished() {
			c.known[m.Service.Host], c.recorded[m.Service.Host] = true, true
		}
	}
	return c
}

// hostsOfNodes returns Nova's names of the cluster's nodes, as far as they are known: a record has both names, or the
// names fit.
func (n snapshot) hostsOfNodes() map[string]string {
	hosts := map[string]string{}
	for name := range n.view.Nodes {
		if m := n.cloud.Named(name); m.State == hostname.Unique {
			hosts[name] = m.Service.Host
		}
	}
	for _, r := range n.records {
		if m := n.cloud.Of(r.Record); m.State == hostname.Unique && r.Node != "" {
			hosts[r.Node] = m.Service.Host
		}
	}
	return hosts
}

// keptOff returns the remote nodes that are off as far as the records know. The cluster shows such a node as online
// while it tries to connect to it.
func (n snapshot) keptOff() map[string]bool {
	off := map[string]bool{}
	for _, r := range n.records {
		off[r.NodeName()] = r.Err == nil && r.Power == record.PowerOff && n.view.Nodes[r.NodeName()].Remote
	}
	return off
}
