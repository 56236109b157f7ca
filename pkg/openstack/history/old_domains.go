package history

import (
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Nova refuses a rebuild on a host that has any domain of the instance (nova/compute/manager.py,
// _check_instance_exists). That is usually a guest which an earlier rebuild has left. This file tells an old domain
// from that: a definition which some move has left behind, and which is shut off.
//
// A domain that is shut off may still have the newest data, if an evacuation or a live migration has brought it there.
// So both the time in its definition and Nova's records have to rule that out.

// DomainHosts returns the hosts whose monitors have to show the instance's domain, because it may be old. They are
// those that have refused a rebuild for a domain, and reportedOn, which may be empty.
func (i Instance) DomainHosts(reportedOn string) []string {
	hosts := slices.Clone(i.OldDomains)
	if reportedOn != "" {
		hosts = append(hosts, reportedOn)
	}
	for _, e := range i.Evacuations {
		if i.hasMetDomain(e) {
			hosts = append(hosts, e.rebuildHosts()...)
		}
	}
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(host string) bool {
		service, isListed := i.reader.services.Find(host)
		return !isListed || service.ForcedDown || (!i.HasOldDomainOn(host) && i.mayHaveRunOn(host))
	})
}

// HasOldDomainOn reports whether a host is among OldDomains.
func (i Instance) HasOldDomainOn(host string) bool { return slices.Contains(i.OldDomains, host) }

// discountOldDomains sets OldDomains and HasMetOldDomain. The faults that those domains have caused no longer show a
// guest.
func (i *Instance) discountOldDomains() {
	domains := i.reader.Domains[i.Server.ID]
	if len(domains) == 0 {
		return
	}
	for _, host := range slices.Sorted(maps.Keys(domains)) {
		if i.reader.isOld(domains[host]) && !i.mayHaveRunOn(host) {
			i.OldDomains = append(i.OldDomains, host)
		}
	}
	for n, e := range i.Evacuations {
		if !i.hasMetDomain(e) || !i.HasOldDomainOn(e.rebuildHosts()[0]) {
			continue
		}
		if i.hasFaultOfDomain(e) {
			i.HasMetOldDomain, i.Server.Exception.Guest = true, nova.NoEvidence
		}
		i.Evacuations[n].Events.Exception.Guest = nova.NoEvidence
	}
}

// isOld reports whether a domain is shut off, and older than the failure. Its host's clock has dated it.
func (r *reader) isOld(domain instancemonitor.Guest) bool {
	failure := r.fenced.WithEarlierOutages().first
	isDated := !domain.Created.IsZero() && !failure.IsZero()
	return domain.State == instancemonitor.ShutOff && isDated &&
		Stamp(domain.Created).Before(failure.Add(-record.MaxClockSkew))
}

// hasMetDomain reports whether the destination has refused a rebuild because it has a domain of the instance.
func (i Instance) hasMetDomain(e Evacuation) bool {
	return e.Events.Exception.Guest == nova.FoundGuest || i.hasFaultOfDomain(e)
}

// hasFaultOfDomain is hasMetDomain by the instance's fault, which Nova writes before it ends the event.
func (i Instance) hasFaultOfDomain(e Evacuation) bool {
	hasFailed := e.Status == nova.StatusFailed || e.Events.Failed
	return i.isLast(e) && hasFailed && i.Server.Exception.Guest == nova.FoundGuest
}

func (i Instance) isLast(e Evacuation) bool { return i.Last != nil && i.Last.ID == e.ID }

// mayHaveRunOn reports whether Nova's records allow that a move has started a guest of the instance on a host. A live
// migration keeps the time in the definition. Records cross, so an evacuation's events and its record may be those of
// different rebuilds.
func (i Instance) mayHaveRunOn(host string) bool {
	return host == i.MigratedTo || slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		hasBegunThere := !e.Events.Started.IsZero() && slices.Contains(e.rebuildHosts(), host)
		return (hasBegunThere && i.mayHaveSpawnedByEvents(e)) || (e.Dest == host && i.mayHaveSpawnedByRecord(e))
	})
}

// mayHaveSpawnedByEvents reports whether a rebuild that has begun may have started a guest, and is over.
func (i Instance) mayHaveSpawnedByEvents(e Evacuation) bool {
	switch {
	case e.Events.isDoubled():
		return true
	case i.hasMetDomain(e):
		return false
	case e.Events.unfinished():
		return !i.isUnderWay(e)
	}
	return !e.Events.Failed || e.Events.Exception.Guest == nova.MayHaveStartedGuest
}

// mayHaveSpawnedByRecord is mayHaveSpawnedByEvents for the destination in a record. The events of a rebuild that has
// just failed may be unread. They are read before the next request, and its guest would have a new time.
func (i Instance) mayHaveSpawnedByRecord(e Evacuation) bool {
	switch {
	case e.destinationRejected(), i.isUnderWay(e):
		return false
	case e.Status == nova.StatusFailed:
		return (e.BeforeFencing && !e.Events.Fetched) || (i.isLast(e) && i.MayHaveStartedGuest())
	}
	// A poll reads the record first, so that may still be open.
	return !i.hasMetDomain(e) || e.rebuildHosts()[0] != e.Dest
}

func (i Instance) isUnderWay(e Evacuation) bool {
	return e.Outcome.InProgress() && i.reader.sinceFencing(e)
}

// DiscountRefusals returns an instance's evacuations for GuestElsewhere. A rebuild that was refused for a domain has
// started no guest. So it shows none if isIdle is true of its host.
func DiscountRefusals(actions []nova.EvacuateAction, isIdle func(host string) bool) []nova.EvacuateAction {
	actions = slices.Clone(actions)
	for n, a := range actions {
		if a.Exception.Guest == nova.FoundGuest && isIdle(a.Dest) {
			actions[n].Exception.Guest = nova.NoEvidence
		}
	}
	return actions
}

// IsIdle returns the test whether a host's monitor reports an instance's domain as shut off, or as gone.
func (r GuestReports) IsIdle(id string) func(host string) bool {
	return func(host string) bool {
		report := r.Of(host)
		domain, isDefined := report.Domains[id]
		return report.IsCurrent && (!isDefined || !domain.IsActive())
	}
}
