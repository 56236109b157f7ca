package facts

import (
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file finds the evacuated hosts that have never booted again, although their records say that they are powered
// on. Such a host hides no guest: the fencing has ended its guests, and its gate lets nova-compute start new ones only
// where the cluster or Nova would notice.
//
// A supervisor knows of a gate only if it has seen the host in the cluster. So one that has started after the failure,
// and may have missed a boot, takes no host for unseen.

// Sightings has the signs of life of hosts, by node. It is safe for concurrent use.
type Sightings struct {
	// seenAt has the time.Time of the last sign of life, and silences the silence of each host that has one.
	seenAt, silences sync.Map
}

// silence is the watch's finding that nothing is heard from a fenced host.
type silence struct{ fencedBy, foundAt time.Time }

func (g *Sightings) noteLife(node string, now time.Time) { g.seenAt.Store(node, now) }

// Observe takes the state of a host that has a record. fencedBy is the latest time at which it can have been fenced.
func (g *Sightings) Observe(h *lifecycle.State, fencedBy time.Time) {
	node := h.NodeName()
	isOnlineMember := h.View.Nodes[node].Live() && !h.View.Nodes[node].Remote
	if h.ComputeProven || isOnlineMember && h.Power != record.PowerOff {
		g.noteLife(node, h.Now)
	}
	if !h.Unfinished() && h.IsSilentAfterPowerOn() && !history.RecentlyHeard(h.Match.Service, h.Services) {
		g.silences.Store(node, silence{fencedBy, h.Now})
	} else {
		g.silences.Delete(node)
	}
}

// UnseenSince returns when a host was fenced, if it is silent now and has not been seen since, or else zero.
func (g *Sightings) UnseenSince(node string, now time.Time) time.Time {
	found, _ := g.silences.Load(node)
	seen, _ := g.seenAt.Load(node)
	last, _ := found.(silence)
	seenAt, _ := seen.(time.Time)
	if now.Sub(last.foundAt) >= timing.MinBoot || seenAt.After(last.fencedBy) {
		return time.Time{}
	}
	return last.fencedBy
}
