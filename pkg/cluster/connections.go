package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// Connection describes how the cluster monitors a node: by a remote node's connection resource, or as a full member.
type Connection struct {
	// Stopped and Unmanaged are true if an operator has stopped or unmanaged the connection resource. Banned is true
	// while the constraint of BanRemote exists.
	Stopped, Unmanaged, Banned bool
	// Began is when the cluster last connected to the node, or the member joined, by the clock of a controller. It is
	// zero if the CIB's status has no trace of that. A cleanup can make it later.
	Began time.Time
}

// actionTimes are the times of the resource actions in the CIB's status.
type actionTimes struct {
	// oldest is the oldest action on each node. Pacemaker probes all resources on a node that joins, and keeps the
	// results until the node leaves.
	oldest map[string]time.Time
	// monitored is when each resource's recurring monitor last began to succeed.
	monitored map[string]time.Time
	// first is the oldest of all.
	first time.Time
}

func actionTimesOf(status *cibconfig.Element) actionTimes {
	times := actionTimes{oldest: map[string]time.Time{}, monitored: map[string]time.Time{}}
	for _, state := range status.Find("node_state") {
		node := state.Attr("uname")
		for _, resource := range state.Find("lrm", "lrm_resources", "lrm_resource") {
			for _, action := range resource.Find("lrm_rsc_op") {
				times.add(node, resource.Attr("id"), action)
			}
		}
	}
	return times
}

func (t *actionTimes) add(node, resource string, action *cibconfig.Element) {
	seconds, err := strconv.ParseInt(action.Attr("last-rc-change"), 10, 64)
	if err != nil || seconds <= 0 {
		return
	}
	at := time.Unix(seconds, 0).UTC()
	if t.oldest[node].IsZero() || at.Before(t.oldest[node]) {
		t.oldest[node] = at
	}
	if t.first.IsZero() || at.Before(t.first) {
		t.first = at
	}
	recurring := action.Attr("operation") == "monitor" && action.Attr("interval") != "0"
	if recurring && action.Attr("rc-code") == "0" && at.After(t.monitored[resource]) {
		t.monitored[resource] = at
	}
}

func connectionOf(c cibconfig.Config, times actionTimes, node string, member bool) Connection {
	if member {
		return Connection{Began: times.oldest[node]}
	}
	resource, _ := c.Primitive(node)
	meta := func(name, fallback string) string { return cmp.Or(resource.Meta[name], c.RscDefaults[name], fallback) }
	return Connection{
		Stopped:   strings.EqualFold(meta("target-role", ""), "stopped"),
		Unmanaged: !cibconfig.IsTrue(meta("is-managed", "true")) || cibconfig.IsTrue(meta("maintenance", "false")),
		Banned:    slices.ContainsFunc(c.Locations, func(l cibconfig.Location) bool { return l.ID == banPrefix+node }),
		Began:     times.monitored[node],
	}
}
