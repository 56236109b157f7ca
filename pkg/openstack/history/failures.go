package history

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// FailingSince returns when the first evacuation since the fencing that has failed was requested, or zero if none has
// failed.
func (i Instance) FailingSince() (since Time) {
	for _, e := range i.Evacuations {
		if i.reader.sinceFencing(e) && e.unsuccessful() && (since.IsZero() || e.Created.Before(since)) {
			since = e.Created
		}
	}
	return since
}

// RebuildStarted reports whether a destination has started to rebuild the instance since the record's first fencing.
// Its ports and volumes may then be bound to that host (see nova.StaleBindings).
func (i Instance) RebuildStarted() bool {
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		recent := i.reader.sinceFencing(e) || e.Source == i.reader.Host && i.reader.fenced.FirstPossiblyBefore(e.Created)
		hasReachedHost := e.Dest != "" && e.Status != nova.StatusError && e.Status != nova.StatusAccepted
		return recent && hasReachedHost && !e.Events.lacksDisk()
	})
}

// RebuildFailed reports whether the instance's last evacuation has reached a destination, and has failed there.
func (i Instance) RebuildFailed() bool {
	return i.Last != nil && (i.Last.Status == nova.StatusFailed || i.Last.Events.Failed)
}

// FailedRebuilds returns the hosts on which a rebuild of the instance has failed since the fencing.
func (i Instance) FailedRebuilds() map[string]bool {
	hosts := map[string]bool{}
	for _, e := range i.Evacuations {
		if i.reader.sinceFencing(e) && e.Status == nova.StatusFailed && e.Dest != "" {
			hosts[e.Dest] = true
		}
	}
	return hosts
}

// PermanentFailures returns the destination of each rebuild that has failed since t (as in NoValidHostCount). It
// returns nil unless the last evacuation has failed for a cause that is known to be permanent.
func (i Instance) PermanentFailures(t time.Time) (hosts []string) {
	if i.Last == nil || i.Last.Status != nova.StatusFailed || !i.hasPermanentFault() {
		return nil
	}
	for _, e := range i.Evacuations {
		if i.reader.startedSince(e, t) && e.Status == nova.StatusFailed {
			hosts = append(hosts, e.Dest)
		}
	}
	return hosts
}

// hasPermanentFault asks the last evacuation's event too, whose traceback may show the class of a translated fault.
func (i Instance) hasPermanentFault() bool {
	return i.Server.Exception.Kind == nova.Permanent || i.Last.Events.Exception.Kind == nova.Permanent
}

// IsDiskLocked reports whether an instance's rebuild has failed because another process holds the lock of a disk file.
func IsDiskLocked(server nova.Server) bool { return server.Exception.Kind == nova.DiskLocked }

// WasDeclaredDead reports whether the instance's last evacuation is no newer than one that an operator has had retried.
func (i Instance) WasDeclaredDead() bool { return i.Last != nil && i.Last.ID <= i.reader.AbandonedUpTo }
