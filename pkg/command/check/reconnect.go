package check

import (
	"slices"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// checkReconnect reports a cluster in which the failure of a controller can get healthy compute hosts fenced (see
// package reconnect). A surviving supervisor prevents that, so two are needed.
func (ck *checker) checkReconnect(c Cluster, h computeHosts) {
	if c.Config.FeatureSetAtLeast(3, 20) || !slices.ContainsFunc(h.nodes, func(n node) bool { return n.remote }) {
		return // Pacemaker 3.0 has that feature set
	}
	resources := c.Config.OfType(ocf.Supervisor.Name)
	running := 0
	for _, name := range c.Config.Members() {
		runs := func(p cib.Primitive) bool { return c.runs(p, name) }
		if slices.ContainsFunc(resources, runs) {
			running++
		}
	}
	if running == 1 { // a cluster without supervisors has a worse finding
		ck.add(Warning, Reconnect, "",
			"If a controller fails during a monitor operation, this Pacemaker version fences healthy compute hosts. "+
				"Supervisors prevent that, but only one is running",
			"run a supervisor on every controller, as a clone")
	}
}

// checkStickiness reports the connections of compute hosts that Pacemaker may move when another host shuts down.
func (ck *checker) checkStickiness(c cib.Config, h computeHosts) {
	var movable []string
	for _, n := range h.nodes {
		if connection, _ := c.Primitive(n.name); connection.IsConnection() && !c.IsSticky(connection) {
			movable = append(movable, n.name)
		}
	}
	if len(movable) > 0 {
		ck.add(Warning, Reconnect, soleName(movable),
			"Without a positive "+cib.Stickiness+", Pacemaker may move connections when a host shuts down, "+
				"and Pacemaker 3 then fences that host. It is missing for "+abridged(movable),
			"run nova-evac setup --apply")
	}
}
