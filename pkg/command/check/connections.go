package check

import (
	"cmp"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// connectionRules are the settings with which Pacemaker does not treat a connection as nova-evac expects. A setting may
// be the connection's own, or a default. The effects were seen with crm_simulate 2.1.5 and 3.0.0.
var connectionRules = []struct {
	severity      Severity
	applies       func(cib.Config, cib.Primitive) bool
	found, remedy string // found is followed by the names of the connections
}{
	// With fence, Pacemaker fences the controller instead of the host.
	{Broken, onFailIs("monitor", "ignore", "block", "fence", "standby"),
		"A host is not fenced when its monitor fails, because that operation has an on-fail setting: ",
		"remove on-fail from the connection's monitor, and from op_defaults"},
	{Warning, onFailIs("monitor", "restart"),
		"A failed host is fenced late, because Pacemaker first tries to reconnect (on-fail=restart of its monitor): ",
		"remove on-fail from the connection's monitor, and from op_defaults"},
	{Warning, onFailIs("start", "ignore", "block", "fence", "standby", "stop"),
		"With on-fail for the start of a connection, one failed attempt gets a node fenced, or none ever does: ",
		"remove on-fail from the connection's start, and from op_defaults"},
	{Warning, func(c cib.Config, p cib.Primitive) bool { return !c.GivesUpAfterFailedStart(p) },
		"A host that dies with its controller may never be fenced. With start-failure-is-fatal=false or " +
			"migration-threshold=0, Pacemaker keeps trying to connect from one controller: ",
		"run nova-evac setup --apply, which sets migration-threshold=1 on the connections"},
}

// onFailIs returns a test of whether an operation has one of some on-fail values.
func onFailIs(operation string, values ...string) func(cib.Config, cib.Primitive) bool {
	return func(c cib.Config, p cib.Primitive) bool {
		op, _ := p.Operation(operation)
		return slices.Contains(values, cmp.Or(op.OnFail, c.OpDefaults["on-fail"]))
	}
}

// checkConnectionRules reports the connections to which one of connectionRules applies.
func (ck *checker) checkConnectionRules(c cib.Config, h computeHosts) {
	for _, rule := range connectionRules {
		var names []string
		for _, n := range h.nodes {
			if p, _ := c.Primitive(n.name); p.IsConnection() && rule.applies(c, p) {
				names = append(names, n.name)
			}
		}
		if len(names) > 0 {
			ck.add(rule.severity, Timeout, soleName(names), rule.found+abridged(names), rule.remedy)
		}
	}
	if value := c.OpDefaults["record-pending"]; value != "" && !cib.IsTrue(value) {
		ck.add(Warning, Timeout, "record-pending",
			"It is "+value+" in op_defaults: nova-evac cannot see that Pacemaker is connecting to a host",
			"crm_attribute --type op_defaults --name record-pending --delete")
	}
}

// checkUnmanaged reports the compute hosts that an operator has taken out of Pacemaker's hands. Nothing ends that, and
// status counts it as maintenance. A supervisor's own pause of a connection has a rule, and so does not count.
func (ck *checker) checkUnmanaged(f Facts, h computeHosts) {
	c := f.Cluster.Config
	coverage := cluster.CoverageOf(c)
	var connections, nodes []string
	for _, n := range h.nodes {
		_, disarmed := hostname.Disarmed(f.Disarmed, record.Record{Host: cmp.Or(n.plug, n.name), Node: n.name},
			n.match.Service.Host)
		switch {
		case disarmed: // that is a finding already, and the maintenance is deliberate
		case coverage.Nodes[n.name].Connection.Unmanaged:
			connections = append(connections, n.name)
		case slices.ContainsFunc(c.Nodes, func(node cib.Node) bool {
			return node.Name == n.name && cib.IsTrue(node.Attributes["maintenance"])
		}):
			nodes = append(nodes, n.name)
		}
	}
	const effect = ". Such a host is not evacuated if it fails"
	if len(connections) > 0 {
		ck.add(Warning, Unmanaged, soleName(connections),
			"Pacemaker does not manage the connection of "+abridged(connections)+effect,
			"when the work is done, remove is-managed=false and maintenance=true from the connection, and from "+
				"rsc_defaults: crm_resource --meta -r "+cmp.Or(soleName(connections), "NODE")+" -d is-managed")
	}
	if len(nodes) > 0 {
		ck.add(Warning, Unmanaged, soleName(nodes), "The node attribute maintenance is set on "+abridged(nodes)+effect,
			"when the work is done: crm_attribute --node "+cmp.Or(soleName(nodes), "NODE")+
				" --name maintenance --delete")
	}
}
