package hostname

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Names are the two names under which a host is recorded: Host is the plug that the fence hook was called with, and
// Node is the cluster's node name.
type Names struct{ Host, Node string }

// Matches reports whether name can refer to the host, ignoring case and a missing domain.
func (n Names) Matches(name string) bool { return n.compare(name) != noMatch }

// Is reports whether name equals one of the host's names, ignoring case.
func (n Names) Is(name string) bool { return n.compare(name) <= foldDomain }

func (n Names) compare(name string) matchRank {
	best := compare(name, n.Host, "")
	if n.Node != "" {
		// The plug outranks the node name: if a host map swaps two names, operators mean Nova's name.
		if f := compare(name, n.Node, ""); f != noMatch {
			best = min(best, max(f, sameFold))
		}
	}
	return best
}

// Pick returns the indices of the hosts in recorded that best match name. More than one index means that name is
// ambiguous.
func Pick(recorded []Names, name string) []int {
	var picked []int
	best := shortFull
	for n, names := range recorded {
		switch f := names.compare(name); {
		case f > best:
		case f < best:
			picked, best = []int{n}, f
		case f != noMatch:
			picked = append(picked, n)
		}
	}
	return picked
}

// Of returns the names of a record.
func Of(r record.Record) Names { return Names{r.Host, r.Node} }

// Disarmed returns the maintenance window that covers r's host, if there is one. host is its name in Nova, or "" if that
// is unknown. A short name may match two hosts, and then covers both.
func Disarmed(windows []record.Disarmed, r record.Record, host string) (record.Disarmed, bool) {
	for _, d := range windows {
		if d.Host == record.AllHosts || Of(r).Matches(d.Host) || Matches(d.Host, host) {
			return d, true
		}
	}
	return record.Disarmed{}, false
}

// Maintenance is like Disarmed for the windows of 'nova-evac maintenance' alone.
func Maintenance(windows []record.Disarmed, r record.Record, host string) (record.Disarmed, bool) {
	return Disarmed(lists.Filter(windows, func(d record.Disarmed) bool { return d.Parks }), r, host)
}

// Recorded returns the records that best match name, without consulting Nova.
func Recorded(all []record.Stored, name string) []record.Stored {
	var names []Names
	for _, r := range all {
		names = append(names, Of(r.Record))
	}
	var matched []record.Stored
	for _, n := range Pick(names, name) {
		matched = append(matched, all[n])
	}
	return matched
}

// Hosts returns the host names of the records as a comma-separated list, for messages.
func Hosts(records []record.Stored) string {
	var names []string
	for _, r := range records {
		names = append(names, r.Host)
	}
	return strings.Join(names, ", ")
}

// ByHost groups records by Nova host name, omitting those without a unique match. A host normally has one record. If
// it has several, they are in processing order: each waits until the previous one is finished.
func (c Directory) ByHost(all []record.Stored) map[string][]record.Stored {
	byHost := make(map[string][]record.Stored, len(all))
	for _, r := range all {
		if m := c.Of(r.Record); m.State == Unique {
			byHost[m.Service.Host] = append(byHost[m.Service.Host], r)
		}
	}
	for _, records := range byHost {
		slices.SortStableFunc(records, func(a, b record.Stored) int { return cmp.Compare(rank(a), rank(b)) })
	}
	return byHost
}

// HostsWhereAll returns the set of those hosts of ByHost whose records all satisfy a condition.
func (c Directory) HostsWhereAll(all []record.Stored, satisfies func(record.Stored) bool) map[string]bool {
	hosts := map[string]bool{}
	var others []int
	for n, r := range all {
		if !satisfies(r) {
			others = append(others, n)
		} else if m := c.Of(r.Record); m.State == Unique {
			hosts[m.Service.Host] = true
		}
	}
	for _, n := range others {
		if len(hosts) == 0 {
			break
		}
		if m := c.Of(all[n].Record); m.State == Unique {
			delete(hosts, m.Service.Host)
		}
	}
	return hosts
}

// rank orders the records of one host; the lowest is processed first.
func rank(r record.Stored) int {
	switch {
	case !r.Unfinished():
		return 2
	case r.Hold == record.HeldByName:
		return 1
	}
	return 0
}

// NodeOf returns the cluster node for a host that is known by several names. It tries the names in order and returns
// the first unique best match among nodes, or "" if there is none.
func NodeOf(nodes []string, names ...string) string {
	known := make([]Names, len(nodes))
	for n, node := range nodes {
		known[n] = Names{Host: node, Node: node}
	}
	return nodeOf(known, names)
}

// NodeIn is like NodeOf for the nodes of a cluster configuration. It also matches the plugs from the fence hooks'
// host maps, which may differ from the node names.
func NodeIn(c cib.Config, names ...string) string {
	var known []Names
	for _, node := range c.NodeNames() {
		n := Names{Host: node, Node: node}
		for _, hook := range c.Hooks() {
			if plug := hook.Plug(node); plug != node {
				n.Host = plug
			}
		}
		known = append(known, n)
	}
	return nodeOf(known, names)
}

func nodeOf(known []Names, names []string) string {
	for _, name := range names {
		if picked := Pick(known, name); len(picked) == 1 {
			return known[picked[0]].Node
		}
	}
	return ""
}
