package findings

import (
	"context"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// This file finds a host by its name in Nova.

// HostState returns what the account has of a host, by its name in Nova. Its Node is empty if the account lacks it.
func (l *Latest) HostState(host string) hostmonitor.HostState {
	known := l.Account().Hosts
	for n := range known { // by index, because each round of reports looks up every host
		if known[n].Service.Host == host {
			return known[n]
		}
	}
	return hostmonitor.HostState{Service: nova.Service{Host: host}}
}

// Locate implements instancemonitor.Locate. The account lacks Nova's names while Nova is unavailable, and the watcher
// of the guests remembers them.
func (l *Latest) Locate(ctx context.Context, host string) instancemonitor.Node {
	if h := l.HostState(host); h.Node != "" || !l.WatchesGuests() {
		return h.MonitorNode()
	}
	return l.Guests.Locate(ctx, host)
}

// IsOutside reports whether a host is known to be no node of the cluster. Only the account knows the nodes that a host
// map has renamed, and only while it has Nova's names.
func (l *Latest) IsOutside(host string) bool {
	hasNames := false
	for _, h := range l.Account().Hosts {
		hasNames = hasNames || h.Service.Host != ""
	}
	nodes := slices.Collect(maps.Keys(l.Facts.Views.Last().Nodes))
	return hasNames && l.HostState(host).Node == "" && hostname.NodeOf(nodes, host) == ""
}

// IsOurs reports whether a host, by its name in Nova, is a node of the cluster. Without a cluster, all hosts count.
// The census may have the node under the short name of a service that a renaming has left.
func (l *Latest) IsOurs(host string) bool {
	isHost := func(name string) bool { return hostname.Matches(name, host) }
	return !l.KeepsAccount || slices.ContainsFunc(l.Account().Census.Names, isHost)
}
