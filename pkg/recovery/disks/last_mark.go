package disks

import (
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file tells when a failed host has written its last mark, and which marks are fresh by that time.

// MarkLifetime is how much older than a host's last mark the one that another host finds may be, and still be fresh. An
// older one is in a copy of the storage, or in a storage that the host has lost.
const MarkLifetime = time.Hour

// isFresh reports whether a host's mark shows that the host has used the storage until its end. last is as in
// rules.Looks.LastMark. Either may be zero, which shows nothing.
func isFresh(mark, last time.Time) bool {
	return !last.IsZero() && !mark.Before(last.Add(-MarkLifetime))
}

// ShowsSharing reports whether an answer has one of the source's disks beside a fresh mark. last is as in
// rules.Looks.LastMark.
func ShowsSharing(answer instancemonitor.DiskAnswer, last time.Time) bool {
	return len(answer.Found) > 0 && isFresh(answer.Mark, last)
}

// ReportedStorage returns what the monitors' reports show of a host's storage. A mark that another host has seen proves
// that the host had a monitor. It may be in a copy, so its time proves nothing.
func ReportedStorage(reports map[string]instancemonitor.Marks, host string) record.Storage {
	if own, hasReported := reports[host]; hasReported {
		return record.Storage{LastMark: own.Written, IsReported: true, Kind: string(own.Kind)}
	}
	var found record.Storage
	var newest time.Time
	for _, peer := range slices.Sorted(maps.Keys(reports)) {
		if mark := reports[peer].Seen[host]; mark.After(newest) {
			found.Kind, newest = string(reports[peer].Kind), mark
		}
	}
	return found
}

// Heartbeats has the last signs of life of the hosts that Nova has as down, by host. They are remembered because forcing
// a host down overwrites the time of its last heartbeat in Nova. No method modifies it.
type Heartbeats map[string]downHost

// downHost has the last heartbeat of a host that Nova had as down at seenAt.
type downHost struct {
	lastHeartbeat, seenAt time.Time
	// service is the host as Nova listed it then. It is zero once the host is forced down.
	service nova.Service
}

// isUnheardIn reports whether a later listing of a host that is down shows no new heartbeat. Disabling or enabling a host
// also overwrites that time. After a long time without listings, the host may have run meanwhile.
func (before downHost) isUnheardIn(s nova.Service, now time.Time) bool {
	if before.service.Host == "" {
		return false
	}
	wasEdited := s.Enabled != before.service.Enabled || s.DisabledReason != before.service.DisabledReason
	isRecent := now.Sub(before.seenAt) < MarkLifetime
	return s.Updated.Equal(before.service.Updated) || wasEdited && isRecent
}

// After returns the heartbeats after a list of Nova's services.
func (all Heartbeats) After(services []nova.Service, now time.Time) Heartbeats {
	next := Heartbeats{}
	for _, s := range services {
		before, wasDown := all[s.Host]
		switch isHidden := s.ForcedDown || s.Partial; {
		case isHidden && wasDown:
			next[s.Host] = downHost{lastHeartbeat: before.lastHeartbeat, seenAt: before.seenAt}
		case isHidden, s.Up, s.Updated.IsZero():
		case before.isUnheardIn(s, now):
			next[s.Host] = downHost{before.lastHeartbeat, now, s}
		default:
			next[s.Host] = downHost{s.Updated, now, s}
		}
	}
	return next
}

// StorageOf returns the last sign of life of a fenced host, which stands for its last mark until a report has that.
// since is the time in its record, and fencedAt that of the fencing by the clock of After.
func (all Heartbeats) StorageOf(host string, since, fencedAt time.Time) record.Storage {
	// A host that was not down before its fencing was heard until about then. It may have run since an old listing.
	if last, wasDown := all[host]; wasDown && fencedAt.Sub(last.seenAt) < MarkLifetime {
		return record.Storage{LastMark: last.lastHeartbeat}
	}
	return record.Storage{LastMark: since}
}
