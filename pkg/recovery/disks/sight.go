package disks

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file has the facts of sightRules, and what follows from the sights of several hosts.

// Sight is whether a host has an instance's disk.
type Sight int

const (
	// Unknown: its monitor has not answered, or finds a disk that may be a stale copy.
	Unknown Sight = iota
	// No: its monitor finds no such disk.
	No
	// Declared: its monitor has not answered, and an operator has declared that it shares the source's disks.
	Declared
	// Yes: its monitor finds the disk, beside a fresh mark of the source or under such a declaration.
	Yes
)

// answer is what one host has said about one disk.
type answer struct {
	isSure, isFound, isPending bool
	// isDeclared is true if the host is declared together with the source.
	isDeclared bool
	// mark is the source's mark that the host has found. lastMark and sourceHasMarked are from rules.Looks.
	mark, lastMark  time.Time
	sourceHasMarked bool
}

func answerOf(looks rules.Looks, id, host string, isDeclared bool) answer {
	look := looks.By[host]
	isFound, isSure := look.Found[id]
	return answer{isSure: isSure, isFound: isFound, isPending: look.IsPending, isDeclared: isDeclared,
		mark: look.Mark, lastMark: looks.LastMark, sourceHasMarked: looks.HasMarked}
}

func (a answer) isSilent() bool            { return !a.isSure }
func (a answer) isStillLooking() bool      { return a.isSilent() && a.isPending }
func (a answer) isSilentAndDeclared() bool { return a.isSilent() && a.isDeclared }
func (a answer) lacksDisk() bool           { return !a.isFound }
func (a answer) hasFreshMark() bool        { return isFresh(a.mark, a.lastMark) }
func (a answer) isFromOtherStorage() bool  { return a.sourceHasMarked && a.mark.IsZero() }
func (a answer) isUnderDeclaration() bool  { return a.isDeclared }

// SightOf returns whether a host has the disk of an instance of the source.
func SightOf(source rules.HostFacts, id, host string) Sight {
	return sightRules.first(answerOf(source.Looks, id, host, source.Peers()[host]))
}

// Reach is where an instance can go with its disk.
type Reach struct {
	// Hosts has the usable hosts by their Sight, in their order.
	Hosts [Yes + 1][]string
}

// ReachOf returns the reach of an instance of the source. usable are the other hosts that the scheduler could choose.
func ReachOf(source rules.HostFacts, id string, usable []string) (r Reach) {
	declared := source.Peers()
	for _, host := range usable {
		sight := sightRules.first(answerOf(source.Looks, id, host, declared[host]))
		r.Hosts[sight] = append(r.Hosts[sight], host)
	}
	return r
}

// IsEverywhere reports whether the scheduler may choose: each usable host says yes, or is declared.
func (r Reach) IsEverywhere() bool { return len(r.Hosts[No])+len(r.Hosts[Unknown]) == 0 }

// Destinations returns the hosts to which the instance may go. Unless IsEverywhere, a request has to name one of them.
// A named request cannot have Nova check the disk, so a declaration is not enough for that.
func (r Reach) Destinations() []string {
	if r.IsEverywhere() {
		return slices.Sorted(slices.Values(slices.Concat(r.Hosts[Yes], r.Hosts[Declared])))
	}
	return r.Hosts[Yes]
}

// MayHaveOtherPool reports whether a host on Ceph says no to an instance's disk, or a host is still looking. Nova's
// check passes on every host with Ceph, so one counts even while it is disabled: a reserved one may be enabled before
// the scheduler chooses.
func MayHaveOtherPool(source rules.HostFacts, id string) bool {
	for host, look := range source.Looks.By {
		if look.Kind == instancemonitor.Ceph && sightRules.first(answerOf(source.Looks, id, host, false)) == No {
			return true
		}
	}
	return IsAnswerPending(source, id)
}
