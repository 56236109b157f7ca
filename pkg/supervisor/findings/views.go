package findings

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/bmcproof"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
	"github.com/nova-evac/nova-evac/pkg/supervisor/sharing"
)

// This file has the part of the findings that one loop needs.

// ForMarks returns what a lifesign.Reader needs. A host that another supervisor evacuates counts as silent, so that a
// takeover need not wait for its standstill again.
func (l *Latest) ForMarks() lifesign.Site {
	site, records := lifesign.Site{Reports: l.OfGuests().Marks}, l.Facts.CachedRecords()
	site.Services = l.Services()
	for _, h := range l.Account().Hosts {
		isUnfinished := func(r record.Stored) bool { return r.NodeName() == h.Node && r.Unfinished() }
		switch {
		case h.Service.Host == "":
		case h.Connected:
			site.Connected = append(site.Connected, h.Service.Host)
		case !h.Off || slices.ContainsFunc(records, isUnfinished):
			site.Silent = append(site.Silent, h.Service.Host)
		}
	}
	return site
}

// ForBMCs returns what a bmcproof.Prover needs. changes is as in its result.
func (l *Latest) ForBMCs(changes uint64) bmcproof.Site {
	account, answers := l.Account(), l.OfGuests().Answers
	hosts := make([]bmcproof.Host, len(account.Hosts))
	for n, h := range account.Hosts {
		hosts[n] = bmcproof.Host{Node: h.MonitorNode(), Fingerprint: h.PowerFingerprint}
		if answer, answers := answers[h.Node]; answers {
			hosts[n].Node, hosts[n].Machine, hosts[n].Answers = answer.Node, answer.Machine, true
		}
	}
	return bmcproof.Site{Hosts: hosts, Note: account.BMCNote, Changes: changes}
}

// ForSharing returns what a sharing.Keeper needs.
func (l *Latest) ForSharing() sharing.Site {
	return sharing.Site{Reports: l.OfGuests().Marks, Services: l.Services(), Records: l.Facts.CachedRecords()}
}

// MonitorNodes returns the nodes of all compute hosts.
func (l *Latest) MonitorNodes() (nodes []instancemonitor.Node) {
	for _, h := range l.Account().Hosts {
		nodes = append(nodes, h.MonitorNode())
	}
	return nodes
}
