package check

import (
	"slices"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// reconnect reports a cluster in which the death of a controller can have healthy compute hosts fenced (see
// package reconnect). A supervisor that survives prevents that, so it takes two. Only those of this version
// count: nothing tells whether another version can do it.
func (ck *checker) reconnect(c Cluster, h hosts, version string) {
	if c.Config.FeatureSetAtLeast(3, 20) || !slices.ContainsFunc(h.nodes, func(n node) bool { return n.remote }) {
		return // Pacemaker 3.0 has that feature set
	}
	resources := c.Config.OfType(agents.Supervisor.Name)
	var running, able int
	for _, name := range c.Config.Members() {
		runs := func(p cibconfig.Primitive) bool { return c.runs(p, name) }
		if slices.ContainsFunc(resources, runs) {
			running++
			if c.Versions[name] == version {
				able++
			}
		}
	}
	if running > 0 && able < 2 { // a cluster without supervisors has a worse finding
		ck.add(Warning, Reconnect, "",
			"If a controller fails during a monitor operation, this Pacemaker version fences healthy compute hosts. "+
				"Supervisors prevent that, but fewer than two of version "+version+" are running",
			"run this version's supervisor on every controller, as a clone")
	}
}
