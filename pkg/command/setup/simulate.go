package setup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/agent/fence"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// Simulator has Pacemaker compute what it would do with the proposed configuration.
type Simulator interface {
	// Start starts all controllers. The other methods continue from the resulting state, and do not change it.
	Start() (cluster.Simulation, error)
	// Inject simulates an event, given as an option of crm_simulate.
	Inject(event string) (cluster.Simulation, error)
	// Scores returns where each resource may run.
	Scores() (cluster.Scores, error)
}

// Simulate simulates the failure of a controller and of a compute host, and adds whatever would go wrong to the
// proposal. c is the proposed configuration.
func (p *Proposal) Simulate(c cib.Config, simulator Simulator) error {
	if cib.IsTrue(c.Property("maintenance-mode")) {
		p.note("The cluster is in maintenance mode, so no host failure was simulated. " +
			"Run 'nova-evac setup --diff' after the maintenance")
		return nil
	}
	up, err := simulator.Start()
	if err != nil {
		return err
	}
	if err := p.checkSplitBrain(c, simulator); err != nil {
		return err
	}
	hooks := append(c.OfType(hookType), c.OfType(cib.Rejoin)...) // a level fails without either
	var failing []string
	for _, hook := range hooks {
		on := up.Where(hook.ID)
		if len(on) == 0 {
			p.block("%s would not run on any controller, so no compute host could be fenced. Check its location "+
				"constraints and its target-role, then run setup again", hook.ID)
			return nil
		}
		p.hooks = append(p.hooks, hook.ID)
		if !slices.Contains(failing, on[0]) { // if this node fails, the hook must move
			failing = append(failing, on[0])
		}
	}
	p.expectSupervisors(c, up)
	i := slices.IndexFunc(p.protected, func(node string) bool { return failureEvent(c, up, node) != "" })
	if i >= 0 {
		failing = append(failing, p.protected[i])
	} else if len(p.protected) > 0 {
		p.problem("The cluster would not connect to any compute host, so it could not detect failures. Check the "+
			"target-role, is-managed and constraints of %s", p.protected[0])
	}
	for _, node := range failing {
		after, err := simulator.Inject(failureEvent(c, up, node))
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(after.Fenced, func(name string) bool { return strings.EqualFold(name, node) }) {
			p.problem("If %s failed, Pacemaker would not fence it. Check whether the node or its connection is "+
				"unmanaged or in maintenance, and check the on-fail setting of its monitor", node)
		}
		for _, hook := range hooks {
			if len(after.Where(hook.ID)) == 0 && len(c.Members()) > 1 {
				p.problem("If %s failed, %s could not run anywhere else, so no compute host could be fenced. "+
					"Allow it to run on all controllers", node, hook.ID)
			}
		}
	}
	p.Tested = true
	return nil
}

// expectSupervisors records on which controllers a supervisor would run.
func (p *Proposal) expectSupervisors(c cib.Config, up cluster.Simulation) {
	p.supervised = map[string][]string{}
	for _, agent := range c.OfType(agentType) {
		on := up.Where(agent.ID)
		p.supervised[agent.ID] = on
		uncovered := slices.DeleteFunc(c.Members(), func(name string) bool { return slices.Contains(on, name) })
		if agent.Clone != "" && len(uncovered) > 0 {
			p.note("%s would not run on %s: a constraint or its clone-max prevents that, or the node is in standby",
				agent.ID, abridged(uncovered))
		}
	}
}

// checkSplitBrain blocks the proposal for each resource that Pacemaker would start on a second node when it considers a
// spared compute host fenced.
func (p *Proposal) checkSplitBrain(c cib.Config, simulator Simulator) error {
	if !c.MaySpareSingleton() { // the scores take long in a large cluster
		return nil
	}
	scores, err := simulator.Scores()
	if err != nil {
		return err
	}
	p.splitBrainRisks = fence.SplitBrainRisks(c, scores.May)
	for _, id := range p.splitBrainRisks {
		p.block("%s may run on compute hosts, and is not a plain clone. If an unreachable host recovers during "+
			"the grace period, the resource would run on two nodes (split brain). "+
			"Ban it from remote nodes with this command, then run setup again: %s", id, banFromRemotes(id))
	}
	return nil
}

// banFromRemotes returns the command that keeps a resource off all remote nodes.
func banFromRemotes(resource string) string {
	return "cibadmin --create --scope constraints --xml-text " + shellQuote(fmt.Sprintf(
		`<rsc_location id="%[1]s" rsc="%[2]s"><rule id="%[1]s-rule" score="-INFINITY">`+
			`<expression id="%[1]s-kind" attribute="#kind" operation="eq" value="remote"/></rule></rsc_location>`,
		resource+"-not-on-hosts", resource))
}

// NotRunning returns the resources that Pacemaker has not started, although it did in the simulation.
func (p Proposal) NotRunning(view cluster.View, resources []cluster.Resource) (missing []string) {
	actual := cluster.Simulation{Resources: resources}
	for _, hook := range p.hooks {
		if len(actual.Where(hook)) == 0 {
			missing = append(missing, hook)
		}
	}
	for _, agent := range slices.Sorted(maps.Keys(p.supervised)) {
		on := actual.Where(agent)
		for _, node := range p.supervised[agent] {
			if view.Nodes[node].Live() && !slices.Contains(on, node) {
				missing = append(missing, agent+" on "+node)
			}
		}
	}
	return missing
}

// failureEvent returns the crm_simulate option that simulates a node's failure. For a remote node, that is a failed
// monitor of its connection. It returns "" if the connection is not running, or has no monitor.
func failureEvent(c cib.Config, up cluster.Simulation, node string) string {
	connection, remote := c.Primitive(node)
	if !remote {
		return "--node-fail=" + node
	}
	monitor, _ := connection.Operation("monitor")
	interval, known := cib.Duration(monitor.Interval)
	on := up.Where(node)
	if !known || len(on) == 0 {
		return ""
	}
	return fmt.Sprintf("--op-inject=%s_monitor_%d@%s=1", node, interval.Milliseconds(), on[0])
}

// ForVerification returns a CIB for crm_verify, whose status has the nodes but not their resource history. Otherwise
// crm_verify would also report past failures, and resources that still run but are no longer configured. For the same
// reason it lacks the remote nodes that have no connection.
func ForVerification(cib []byte) ([]byte, error) {
	t, err := parseTree(cib)
	if err != nil {
		return nil, err
	}
	for _, node := range t.root.Find("status", "node_state") {
		node.Children = nil
		if node.Attr("remote_node") == "true" && t.byID[node.Attr("id")] == nil {
			t.remove(t.root.Child("status"), node)
		}
	}
	return []byte(t.root.String()), nil
}

// ForSimulation returns a CIB for crm_simulate, without past failures, and with all remote nodes in the nodes section.
// crm_simulate mistakes a remote node that is missing there for a full member as soon as something runs on it (seen on
// 2.1.5). The CIB keeps the running resources; otherwise crm_simulate would probe thousands of resources on hundreds of
// nodes, which takes minutes.
func ForSimulation(cibXML []byte, remotes []string) ([]byte, error) {
	t, err := parseTree(cibXML)
	if err != nil {
		return nil, err
	}
	t.root.Walk(func(e *cib.Element) { e.Children = slices.DeleteFunc(e.Children, isFailure) })
	nodes := t.section("nodes")
	known := map[string]bool{}
	for _, node := range nodes.Children {
		known[node.Attr("uname")] = true
	}
	for _, name := range remotes {
		if !known[name] {
			nodes.Add(cib.NewElement("node", "id", name, "uname", name, "type", "remote"))
		}
	}
	return []byte(t.root.String()), nil
}

// isFailure reports whether an element of the status section records a failure.
func isFailure(e *cib.Element) bool {
	switch name := e.Attr("name"); e.Name() {
	case "lrm_rsc_op":
		return !slices.Contains([]string{"0", "7", "8", "190", "193"}, e.Attr("rc-code"))
	case "nvpair":
		return strings.HasPrefix(name, "fail-count-") || strings.HasPrefix(name, "last-failure-")
	}
	return false
}
