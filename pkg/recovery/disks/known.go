package disks

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file has what outlasts the reports: which hosts are known to share their disks. A mark adds to that at once, and
// only evidence takes from it. A report that is missing changes nothing.

// Known has the hosts whose disks are known to be shared, in groups, by their names in Nova. A host stays alone in its
// group after its peers have gone, until its own disks are shown to be local. In the zero value nothing is known. No
// method modifies it.
type Known struct {
	// groups are sorted, each and together.
	groups  [][]string
	groupOf map[string][]string
}

// KnownOf returns the Known with these groups. Two that have a host in common become one.
func KnownOf(groups ...[]string) Known {
	var joined links
	for _, group := range groups {
		for _, host := range group {
			joined.add(group[0], host)
		}
	}
	k := Known{groups: joined.groups(), groupOf: map[string][]string{}}
	for _, group := range k.groups {
		for _, host := range group {
			k.groupOf[host] = group
		}
	}
	return k
}

// Of returns a host's group, which includes the host. It is nil unless the host's disks are known to be shared. The
// caller must not modify it.
func (k Known) Of(host string) []string { return k.groupOf[host] }

// Hosts returns the hosts of all groups.
func (k Known) Hosts() []string { return slices.Concat(k.groups...) }

// With returns all that k and other know.
func (k Known) With(other Known) Known { return KnownOf(slices.Concat(k.groups, other.groups)...) }

// Without returns k without some hosts.
func (k Known) Without(hosts []string) Known {
	var groups [][]string
	for _, group := range k.groups {
		groups = append(groups, lists.Without(group, func(host string) bool {
			return slices.Contains(hosts, host)
		}))
	}
	return KnownOf(groups...)
}

// groupsKey begins the stored value. It tells a note without groups from one that the CIB has lost.
const groupsKey = "groups="

// Encode returns the stored value, such as "groups=a,b;c,d,e".
func (k Known) Encode() string {
	var groups []string
	for _, group := range k.groups {
		groups = append(groups, strings.Join(group, ","))
	}
	return groupsKey + strings.Join(groups, ";")
}

// ParseKnown returns what a stored value knows. It skips other keys, and whatever is no host's name.
func ParseKnown(value string) Known {
	var groups [][]string
	for pair := range strings.FieldsSeq(value) {
		list, isGroups := strings.CutPrefix(pair, groupsKey)
		if !isGroups {
			continue
		}
		for group := range strings.SplitSeq(list, ";") {
			groups = append(groups, slices.DeleteFunc(strings.Split(group, ","), isNoName))
		}
	}
	return KnownOf(groups...)
}

func isNoName(host string) bool { return record.CheckHost(host) != nil }

// KnownStore has the stored value of Known. The stores of package store implement it.
type KnownStore interface {
	SharingValue(ctx context.Context) (string, error)
}

// Load returns what a store knows.
func Load(ctx context.Context, from KnownStore) (Known, error) {
	value, err := from.SharingValue(ctx)
	if err != nil {
		return Known{}, fmt.Errorf("read which hosts share their disks: %w", err)
	}
	return ParseKnown(value), nil
}

// Shown returns what the current reports show of the listed hosts: two share their disks if one finds a mark of the
// other. As in View.HasShared, its age does not matter. A host that has lost its mount still has its disks beside its old
// mark, and a silent one writes no new mark.
func (all Reports) Shown(listed []nova.Service) Known {
	isListed := map[string]bool{}
	for _, s := range listed {
		isListed[s.Host] = !isNoName(s.Host)
	}
	var joined links
	for reader, report := range all {
		if report.Err != nil || !isListed[reader] {
			continue
		}
		leader := joined.leaders[reader]
		for writer := range report.Marks.Seen {
			isJoined := leader != "" && joined.leaders[writer] == leader // as are nearly all of a million marks
			if !isJoined && writer != reader && isListed[writer] {
				joined.add(reader, writer)
				leader = joined.leaderOf(reader)
			}
		}
	}
	return KnownOf(joined.groups()...)
}

// Apart returns the known hosts that the reports show apart from their groups. shown is the result of Shown. Such a
// host has looked, as has each that a mark connects with it. Of the rest of its group, if any, one has looked too.
//
// That does not prove that its disks are local: all hosts may have lost their mounts.
func (all Reports) Apart(known, shown Known) (apart []string) {
	for _, group := range known.groups {
		// A part is a shown group, by its first host, or a host that no mark connects with any other.
		parts, hasLooked := map[string][]string{}, map[string]bool{}
		for _, host := range group {
			first := host
			if connected := shown.Of(host); connected != nil {
				first = connected[0]
			}
			parts[first] = append(parts[first], host)
			if all.IsCurrent(host) {
				hasLooked[first] = true
			}
		}
		if hasWitness := len(hasLooked) > 1 || len(group) == 1; !hasWitness {
			continue
		}
		for _, part := range parts {
			if !slices.ContainsFunc(part, func(host string) bool { return !all.IsCurrent(host) }) {
				apart = append(apart, part...)
			}
		}
	}
	slices.Sort(apart)
	return apart
}

// links joins hosts into groups. The zero value has no hosts.
type links struct {
	// leaders has each host. The first host of a group is its own leader.
	leaders map[string]string
}

func (l *links) add(a, b string) {
	if l.leaders == nil {
		l.leaders = map[string]string{}
	}
	a, b = l.leaderOf(a), l.leaderOf(b)
	if a != b {
		l.leaders[max(a, b)] = min(a, b)
	}
}

// leaderOf adds the host if it is new.
func (l *links) leaderOf(host string) string {
	leader := host
	for next := cmp.Or(l.leaders[leader], leader); next != leader; next = l.leaders[leader] {
		leader = next
	}
	if l.leaders[host] != leader {
		l.leaders[host] = leader
	}
	return leader
}

// groups returns the groups, sorted each and together.
func (l *links) groups() (groups [][]string) {
	indexOf := map[string]int{}
	for _, host := range slices.Sorted(maps.Keys(l.leaders)) {
		leader := l.leaderOf(host)
		if leader == host {
			indexOf[host], groups = len(groups), append(groups, nil)
		}
		groups[indexOf[leader]] = append(groups[indexOf[leader]], host)
	}
	return groups
}
