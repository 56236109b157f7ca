package check

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// checkACLs reports a cluster without ACLs, or the compute hosts to which they deny what nova-evac needs there. It does
// not ask whether a host has a gate, because the ACLs may hide that.
func (ck *checker) checkACLs(c Cluster, h computeHosts) {
	if !c.Config.HasACLs() {
		if slices.ContainsFunc(h.nodes, func(n node) bool { return n.remote }) {
			ck.add(Hint, ACLs, "", "The cluster has no ACLs, so root on a compute host can forge a record, "+
				"and read the passwords in the CIB", `turn them on, as in docs/reference/cluster.md, "ACLs"`)
		}
		return
	}
	if c.AccessErr != nil {
		ck.add(Warning, ACLs, "", "It is unknown whether the ACLs let the gates read the cluster: "+oneLine(c.AccessErr),
			"run nova-evac check again")
		return
	}
	var misled, blind, unwriting, sound []string
	for _, n := range h.nodes {
		access, tested := c.Access[n.name]
		lacks := func(r cib.Role) bool { return !c.Config.Grants(n.name, r) }
		switch {
		case !tested: // a full member
		case !access.State:
			blind = append(blind, n.name)
		case !access.Records:
			misled = append(misled, n.name)
		case slices.ContainsFunc(c.Config.WriteRoles(n.name), lacks):
			unwriting = append(unwriting, n.name)
		default:
			sound = append(sound, n.name)
		}
	}
	const remedy = `run nova-evac setup --apply; for ACLs of your own, see docs/reference/cluster.md, "ACLs"`
	report := func(s Severity, names []string, before, after, remedy string) {
		if len(names) > 0 {
			ck.add(s, ACLs, soleName(names), before+abridged(names)+after, remedy)
		}
	}
	report(Broken, misled, "The ACLs hide the records from ",
		". A gate there opens during an evacuation, and nova-compute may start second guests (split brain)",
		"let these nodes read the cluster_property_set "+cib.RecordsSetID)
	report(Warning, blind, "The ACLs keep ",
		" from reading the cluster. After a boot, a gate there keeps nova-compute from starting", remedy)
	report(Warning, unwriting, "The ACLs lack a write permission for ",
		". Such a host cannot announce its shutdown, or open a gate that is a resource", remedy)
	if len(sound) > 0 {
		ck.add(Fine, ACLs, "", "The ACLs give "+count(len(sound), "host")+" the access that nova-evac needs there", "")
	}
}
