package history

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// A destination refuses a request of nova.Client.EvacuateWithDisk if it does not see the instance's disk. It does so
// before it touches the instance, so a refusal leaves no guest, and moves no port or volume.

func (e RebuildEvents) lacksDisk() bool { return e.Exception.Kind == nova.DiskMissing }

// HasHiddenRefusal reports whether host has refused the instance's last evacuation, and an error of Nova's cleanup has
// replaced that refusal in the event. Only the instance's fault has both, and the next failure overwrites it.
func (i Instance) HasHiddenRefusal(host string) bool {
	isHidden := i.Server.Exception.Kind == nova.DiskMissing && i.Server.Exception.MayLeaveGuest()
	return isHidden && i.Last != nil && i.Last.Dest == host
}

// HasRefusal reports whether a host has refused an instance of the fenced host. That includes instances that have moved
// since, and the refusals of an earlier outage, as far as their records are listed.
func (h History) HasRefusal() bool { return slices.ContainsFunc(h.reader.evacuations, h.isRefusal) }

// RefusingHosts returns the hosts that have refused an instance since the record's first fencing, in order. A host that
// has refused in an earlier outage may have been repaired. A host that Nova does not name is "".
func (h History) RefusingHosts() []string {
	first := Stamp(h.reader.fenced.ArrivalsSince())
	return h.refusingHosts(func(e Evacuation) bool { return !e.Created.Before(first) })
}

// RefusingHostsSinceFencing is RefusingHosts for the last fencing alone, which may have followed a repair.
func (h History) RefusingHostsSinceFencing() []string { return h.refusingHosts(h.reader.sinceFencing) }

func (h History) refusingHosts(counts func(Evacuation) bool) (hosts []string) {
	for _, e := range h.reader.evacuations {
		if h.isRefusal(e) && counts(e) {
			hosts = append(hosts, e.rebuildHosts()[0])
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

func (h History) isRefusal(e Evacuation) bool { return e.Events.lacksDisk() && e.Source == h.Host }

// UnreadFailures returns the failed evacuations of instances that have moved, whose events would show whether they were
// refused, and are not in the snapshot. Instance.Queries covers the instances on the host.
func (h History) UnreadFailures() (failures []nova.Migration) {
	for _, e := range h.reader.evacuations {
		if e.Status == nova.StatusFailed && !e.Events.Fetched && e.Source == h.Host && !h.onHost[e.Instance] {
			failures = append(failures, e.Migration)
		}
	}
	return failures
}

// DiskRefusals returns the destination of each of the instance's evacuations that was refused since the last fencing.
func (i Instance) DiskRefusals() (hosts []string) {
	for _, e := range i.Evacuations {
		if e.Events.lacksDisk() && i.reader.sinceFencing(e) {
			hosts = append(hosts, e.rebuildHosts()[0])
		}
	}
	return hosts
}
