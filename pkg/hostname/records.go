package hostname

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Names are the names under which a host is recorded: the plug with
// which the fence hook was called, and the cluster's name of the node.
type Names struct{ Host, Node string }

// Matches reports whether a name can mean the host.
func (n Names) Matches(name string) bool { return n.compare(name) != noFit }

// Is reports whether a name is one of the host's, except for capitals.
func (n Names) Is(name string) bool { return n.compare(name) <= foldDomain }

func (n Names) compare(name string) fit {
	best := compare(name, n.Host, "")
	if n.Node != "" {
		// The plug counts more than the node. If a host map crosses two names, people mean Nova's name.
		if f := compare(name, n.Node, ""); f != noFit {
			best = min(best, max(f, sameFold))
		}
	}
	return best
}

// Pick returns which of several recorded hosts a name means: those that
// it fits best. If there are several, nothing tells which one is meant.
func Pick(recorded []Names, name string) []int {
	var picked []int
	best := shortFull
	for n, names := range recorded {
		switch f := names.compare(name); {
		case f > best:
		case f < best:
			picked, best = []int{n}, f
		case f != noFit:
			picked = append(picked, n)
		}
	}
	return picked
}

// Of returns the names of a record.
func Of(r record.Record) Names { return Names{r.Host, r.Node} }

// Recorded returns the records that a name means, as far as the records alone can tell.
func Recorded(all []cib.Stored, name string) []cib.Stored {
	var names []Names
	for _, r := range all {
		names = append(names, Of(r.Record))
	}
	var meant []cib.Stored
	for _, n := range Pick(names, name) {
		meant = append(meant, all[n])
	}
	return meant
}

// Hosts lists the names under which records stand, for people to read.
func Hosts(records []cib.Stored) string {
	var names []string
	for _, r := range records {
		names = append(names, r.Host)
	}
	return strings.Join(names, ", ")
}

// ByHost returns the records of all hosts in Nova, by Nova's names. As a rule, a host has one record. If
// it has two, the first one is to be worked on first, and the other one waits until that is finished.
func (c Directory) ByHost(all []cib.Stored) map[string][]cib.Stored {
	of := map[string][]cib.Stored{}
	for _, r := range all {
		if m := c.Of(r.Record); m.State == Unique {
			of[m.Service.Host] = append(of[m.Service.Host], r)
		}
	}
	for _, records := range of {
		slices.SortStableFunc(records, func(a, b cib.Stored) int { return cmp.Compare(rank(a), rank(b)) })
	}
	return of
}

// rank returns the place of a record among those of its host; the lowest goes first.
func rank(r cib.Stored) int {
	switch {
	case !r.Unfinished():
		return 2
	case r.Hold == record.HeldByName:
		return 1
	}
	return 0
}

// NodeOf returns the cluster's name of a node that has several names. It is the node that
// best fits the first name for which there is exactly one such node; empty: there is none.
func NodeOf(nodes []string, names ...string) string {
	known := make([]Names, len(nodes))
	for n, node := range nodes {
		known[n] = Names{Host: node, Node: node}
	}
	return nodeOf(known, names)
}

// NodeIn is NodeOf for the nodes of a cluster's configuration. There the host
// map of a fence hook may give a node a name that the cluster does not know.
func NodeIn(c cibconfig.Config, names ...string) string {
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
