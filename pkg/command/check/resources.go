package check

import (
	"cmp"
	"slices"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// foreignResources returns the site's own addresses and services, each by the ID that a constraint would name: that of
// its clone or its group, if it has one. Probes are meant for the compute hosts, and fence devices run only on members.
func foreignResources(c cib.Config, healthAttributes []string) (ids []string) {
	for _, p := range c.Primitives {
		isOurs := p.Type == ocf.Supervisor.Name || p.Type == ocf.Gate.Name
		isProbe := p.IsProbe() || slices.Contains(healthAttributes, p.Attribute())
		id := cmp.Or(p.Clone, p.Group, p.ID)
		if !isOurs && !isProbe && !p.IsFenceDevice() && !p.IsConnection() && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// checkForeignResources reports the resources that may run both on the controllers and on compute hosts. Pacemaker prefers
// the emptiest node. One that runs only on compute hosts was put there on purpose.
func (ck *checker) checkForeignResources(f Facts, h computeHosts) {
	c := f.Cluster
	if c.MayRunErr != nil {
		ck.add(Hint, Resources, "", "It is unknown where the cluster's other resources may run: "+oneLine(c.MayRunErr), "")
	}
	if c.MayRun == nil {
		return
	}
	for _, id := range foreignResources(c.Config, f.Supervisor.Health.Attributes) {
		mayRun := func(node string) bool { return c.MayRun(id, node) }
		onCompute := slices.ContainsFunc(h.nodes, func(n node) bool { return n.remote && mayRun(n.name) })
		if onCompute && slices.ContainsFunc(c.Config.Members(), mayRun) {
			ck.add(Warning, Resources, id,
				"It may run on compute hosts: it can move there, and a failed stop has that host powered off",
				"ban it from remote nodes with a location rule: score -INFINITY if #kind eq remote, "+
					"and resource-discovery=never")
		}
	}
}

// checkMovingResources reports the resources that Pacemaker moves to balance the controllers, while it tries the
// connections of spared hosts on one after another. It stops such a resource before the next sparing, and starts it only
// afterwards. A fence device also fences while it is being moved, and checkStickiness has the connections.
func (ck *checker) checkMovingResources(f Facts, h computeHosts) {
	c := f.Cluster
	isSpared := func(n node) bool { return n.remote && c.Config.SparesSilent(n.name) }
	if c.MayRun == nil || !slices.ContainsFunc(h.nodes, isSpared) {
		return
	}
	for _, id := range foreignResources(c.Config, f.Supervisor.Health.Attributes) {
		if c.movesForBalance(id) {
			ck.add(Warning, Resources, id,
				"It has no positive "+cib.Stickiness+": while hosts are silent, Pacemaker may move it "+
					"again and again, and it is down each time",
				"crm_resource --meta -r "+id+" -p "+cib.Stickiness+" -v 1")
		}
	}
}

// movesForBalance reports whether a resource, group or clone has a choice of controllers, and no stickiness. A clone is
// sticky by default, and one sticky member holds its group. A mandatory colocation leaves its dependent no choice.
func (c Cluster) movesForBalance(id string) bool {
	parts := lists.Without(c.Config.Primitives, func(p cib.Primitive) bool {
		return p.Clone != "" || cmp.Or(p.Group, p.ID) != id
	})
	if len(parts) == 0 || slices.ContainsFunc(parts, c.Config.IsSticky) {
		return false
	}
	allowed := slices.DeleteFunc(c.Config.Members(), func(member string) bool { return !c.MayRun(parts[0].ID, member) })
	return len(allowed) > 1
}
