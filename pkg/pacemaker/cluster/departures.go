package cluster

import (
	"slices"
	"strings"
)

// DeparturesNote is the name of the note that has the Departures. Older versions ignore it.
const DeparturesNote = "departures"

// Departures names the compute hosts whose next boot is no failure, by node, with spaces between them. Package parking
// adds a host that is out of the cluster by intent. Package hostmonitor takes it off once its guests are accounted for,
// which can be long after Pacemaker has forgotten how it left.
type Departures string

// Nodes returns the names.
func (d Departures) Nodes() []string { return strings.Fields(string(d)) }

// Has reports whether a node is named.
func (d Departures) Has(node string) bool { return slices.Contains(d.Nodes(), node) }

// DeparturesOf returns the same value for the same set of nodes.
func DeparturesOf(nodes []string) Departures {
	return Departures(strings.Join(slices.Compact(slices.Sorted(slices.Values(nodes))), " "))
}
