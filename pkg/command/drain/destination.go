package drain

import (
	"cmp"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file chooses the destinations, by the rules of an evacuation, and decides whether a migration is repeated.

// maxCopies is how many copies of one instance may fail.
const maxCopies = 2

// setback is a request for a migration that has failed.
type setback struct {
	// named is the host in the request, if any.
	named string
	// record is zero if nova-api has refused that host.
	record nova.Migration
	nova.MigrationFailure
}

// isRefusal reports whether no host has accepted the instance, so that nothing has touched its guest.
func (s setback) isRefusal() bool { return s.record.Dest == "" }

// refusers returns the hosts that have refused the instance.
func (s setback) refusers() []string {
	switch {
	case !s.isRefusal():
		return nil
	case s.named != "":
		return []string{s.named}
	}
	return s.Checked
}

func (i instance) lastSetback() setback {
	if len(i.setbacks) == 0 {
		return setback{}
	}
	return i.setbacks[len(i.setbacks)-1]
}

// failedCopies returns the destination of each migration that has failed after a host had accepted the instance.
func (i instance) failedCopies() (hosts []string) {
	for _, s := range i.setbacks {
		if !s.isRefusal() {
			hosts = append(hosts, s.record.Dest)
		}
	}
	return hosts
}

// harmingHost returns the host on which a migration has harmed the instance, or "" if there is none, or Nova shows
// none.
func (i instance) harmingHost() string {
	last := i.lastSetback()
	if last.record.ID != i.latest.ID {
		last = setback{}
	}
	switch {
	case i.wasPutInError && last.IsInSourceCheck:
		return i.source
	case i.wasPutInError:
		return cmp.Or(last.Host, i.latest.Dest)
	case i.wentDown:
		return i.Host
	}
	return ""
}

func (i instance) hasNoChoice() bool { return i.choice.mustName && len(i.choice.hosts) == 0 }

// hasFailedForGood reports whether a migration has ended on the source, and is not repeated. Only the status failed
// proves a rollback. After any other, the destination may have a guest.
func (i instance) hasFailedForGood() bool {
	if !i.hasMigration() && len(i.setbacks) == 0 {
		return i.mayBeOff
	}
	last := i.lastSetback()
	isUnexplained := i.hasMigration() && i.migration.ID != last.record.ID
	switch {
	case isUnexplained, i.wasPutInError, i.mayBeOff, i.hasNoChoice():
		return true
	case last.isRefusal():
		return len(last.refusers()) == 0 // the scheduler has considered all hosts
	}
	return last.record.Status != nova.StatusFailed || i.abort.wasSent() || len(i.failedCopies()) >= maxCopies
}

// choice is where an instance may go next. With the zero value the scheduler chooses.
type choice struct {
	// mustName is true if the request has to name one of hosts.
	mustName bool
	hosts    []string
	// keepsDisks is as in nova.Route. A declaration may be wrong, as when a host has booted without its mount.
	keepsDisks bool
	// seemsLocal is true if Nova or a monitor has found a host to lack its disk, and no usable host to share it.
	seemsLocal bool
}

// destinations is what a drain knows of the other hosts.
type destinations struct {
	usable []string
	// avoided get an instance only if no other host takes it: they are unhealthy, or a migration to them has failed or
	// was silent.
	avoided []string
	// copiesLocalDisks is as in Options.
	copiesLocalDisks bool
	// sharing is what Nova's checks have shown of the disks of each source.
	sharing map[string]sharing
}

func (d *Drain) destinations() destinations {
	all := destinations{usable: without(history.Destinations(d.services, ""), d.Hosts),
		avoided: slices.Clone(d.Unhealthy), copiesLocalDisks: d.CopiesLocalDisks, sharing: map[string]sharing{}}
	for _, i := range d.known {
		all.sharing[i.source] = all.sharing[i.source].with(*i)
		all.avoided = append(all.avoided, i.failingHosts()...)
		if i.wasReverted() {
			all.avoided = append(all.avoided, i.cold.revertedFrom)
		}
		if i.firstTry.stall == Silent {
			all.avoided = append(all.avoided, i.firstTry.dest)
		}
	}
	return all
}

// failingHosts returns the hosts on which a migration of the instance has failed or done harm.
func (i instance) failingHosts() []string {
	hosts := []string{i.harmingHost()}
	if !i.wasAborted() && !i.wentDown {
		hosts = append(hosts, i.failedCopies()...)
	}
	slices.Sort(hosts)
	return without(slices.Compact(hosts), []string{""})
}

// choiceFor returns where an instance may go. facts are those of its source. The first case that applies wins.
func (all destinations) choiceFor(i instance, facts rules.HostFacts) choice {
	var refusers []string
	hasAskedScheduler := false
	for _, s := range i.setbacks {
		refusers = append(refusers, s.refusers()...)
		hasAskedScheduler = hasAskedScheduler || s.isRefusal() && s.named == ""
	}
	hosts := without(all.usable, refusers)
	isShared, _ := facts.SharesDiskOf(i.Server)
	reach, possible := disks.ReachOf(facts, i.ID, all.usable), len(hosts)
	if isShared { // unlike in an evacuation, Nova checks a named host as well as one that the scheduler chooses
		hosts = without(reach.Destinations(), refusers)
	}
	keepsLocalDisk := i.hasLocalDisk && !all.copiesLocalDisks
	var found sharing
	if keepsLocalDisk {
		found = all.sharing[i.source]
		found.lacking = slices.Concat(found.lacking, reach.Hosts[disks.No])
		hosts = found.candidatesFor(i, hosts)
		possible = len(hosts)
	}
	preferred := without(hosts, all.avoided)
	if len(preferred) == 0 {
		preferred = without(hosts, i.failedCopies())
	}
	mayAskMore := len(refusers) < evacuate.MaxRejections
	c := choice{mustName: true, keepsDisks: isShared || keepsLocalDisk, seemsLocal: found.seemsLocal(all.usable)}
	switch {
	case mayAskMore && len(preferred) > 0 && len(preferred) < possible: // the host that fails stays the emptiest
		c.hosts = preferred
	case isShared && !reach.IsEverywhere(): // the scheduler does not know who has the disk
		c.hosts = hosts
	case mayAskMore && len(found.lacking) > 0: // the scheduler would choose such a host again
		c.hosts = hosts
	case !hasAskedScheduler:
		c.mustName = false
	case mayAskMore: // after some refusals the conductor tries no other host
		c.hosts = hosts
	}
	return c
}

// routes returns the route of each instance's next request, by its ID. Earlier instances get their room first.
func (d *Drain) routes(next []instance) map[string]nova.Route {
	sent, failed, routes := map[string]int{}, map[string]int{}, map[string]nova.Route{}
	var outlook evacuate.Outlook
	if d.forecast.Room != nil {
		outlook = d.forecast.Room()
	}
	count := func(id, dest string, isAccepted bool) {
		sent[dest]++
		switch {
		case outlook == nil:
		case isAccepted:
			outlook.Add(id, dest)
		default:
			outlook.Request(id, dest)
		}
	}
	var unplaced []string
	for _, i := range d.known {
		if !i.isElsewhere() && !i.judge().state.isFinal() {
			unplaced = append(unplaced, i.ID)
		}
		for _, host := range i.failingHosts() {
			failed[host]++
		}
		if i.isElsewhere() || i.isMigrating() || i.isMovingCold() {
			count(i.ID, cmp.Or(i.dest(), i.named), i.dest() != "")
		}
	}
	slices.Sort(unplaced)
	for _, i := range next {
		isInOtherZone := func(host string) bool { return d.before[host].Zone != d.before[i.source].Zone }
		mover := evacuate.Mover{ID: i.ID, MayBeHarmed: len(i.Volumes) > 0, Unplaced: unplaced}
		mover.HasTriedOtherZone = slices.ContainsFunc(i.setbacks, func(s setback) bool {
			return s.named != "" && isInOtherZone(s.named)
		})
		var candidates []evacuate.Candidate
		for _, host := range i.choice.hosts {
			c := evacuate.Candidate{Host: host, IsInOtherZone: isInOtherZone(host), Sent: sent[host],
				Failed: failed[host]}
			if slices.Contains(i.failedCopies(), host) {
				c.Tries = 1
			}
			candidates = append(candidates, c)
		}
		routes[i.ID] = nova.Route{Host: evacuate.BestHost(mover, candidates, outlook), KeepsDisks: i.choice.keepsDisks}
		count(i.ID, routes[i.ID].Host, false)
	}
	return routes
}

func without(all, excluded []string) []string {
	return lists.Without(all, func(one string) bool { return slices.Contains(excluded, one) })
}
