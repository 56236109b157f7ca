package findings

import (
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// This file has what is known of the hosts' storage.

// StorageOf returns what a record and this supervisor know of a host's storage.
func (l *Latest) StorageOf(r record.Record) record.Storage {
	if !l.AsksMonitors {
		return r.Storage
	}
	host := l.ListedName(r)
	unheard := l.heartbeats().StorageOf(host, r.Since, l.Facts.FencedAt(r))
	return r.Storage.With(unheard).With(disks.ReportedStorage(l.OfGuests().LastMarks, host))
}

// MuteHosts implements that method of evacuate.Cluster.
func (l *Latest) MuteHosts(source string, asked []string) map[string]bool {
	reports, mute := l.OfGuests().Marks, map[string]bool{}
	for _, host := range asked {
		_, isNode := reports[host]
		mute[host] = reports.HasNeverMarked(host, source) || !isNode && l.IsOutside(host)
	}
	return mute
}

// IsFullMember reports whether r's host is a full member of the cluster.
func (l *Latest) IsFullMember(r record.Record) bool {
	node, isKnown := l.Facts.Views.Last().Nodes[r.NodeName()]
	return isKnown && !node.Remote
}

// PeersOf returns the hosts that have last reported the mark of a source.
func (l *Latest) PeersOf(source string) (peers []string) {
	for host, marks := range l.OfGuests().LastMarks {
		if host != source && !marks.Seen[source].IsZero() {
			peers = append(peers, host)
		}
	}
	return peers
}
