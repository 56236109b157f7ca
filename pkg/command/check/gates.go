package check

import "slices"

// gateRemedy says how to get a current gate, and how to verify one that has not announced itself.
const gateRemedy = "if the host has just joined the cluster, wait five minutes. " +
	"Otherwise install or upgrade nova-evac-compute there. " +
	"For a current gate without that package, run 'nova-evac gate --announce' on the host"

// checkGates reports the compute hosts that are not known to have a gate. Broker access is no substitute: a purge may be
// confirmed only after the host has booted, or never.
func (ck *checker) checkGates(c Cluster, nodes []node, version string) {
	ck.checkMounts(c)
	var rebooting, others, outdated []string
	current := 0
	for _, n := range nodes {
		switch {
		case c.GateVersions[n.name] == version:
			current++
		case c.GateVersions[n.name] != "":
			outdated = append(outdated, n.name)
		case !c.View.Nodes[n.name].Live(): // a node that leaves the cluster loses its attributes
		case rebootsByItself(c, n.name):
			rebooting = append(rebooting, n.name)
		default:
			others = append(others, n.name)
		}
	}
	const unknown = "No gate has announced itself on "
	const harm = "nova-compute may execute stale requests, and start second guests (split brain)"
	if len(rebooting) > 0 {
		ck.add(Warning, Gate, soleName(rebooting),
			unknown+abridged(rebooting)+". Such a host reboots by itself when it is fenced. "+
				"Without a gate, its "+harm,
			gateRemedy)
	}
	if len(others) > 0 {
		ck.add(Warning, Gate, soleName(others),
			unknown+abridged(others)+". If somebody powers on such a host after its fencing, its "+harm, gateRemedy)
	}
	if len(outdated) > 0 {
		ck.add(Hint, Gate, soleName(outdated),
			"This program is "+version+", and the gate has another version on "+abridged(outdated)+". That of "+
				outdated[0]+" is "+c.GateVersions[outdated[0]],
			"install the same version of nova-evac-compute and nova-evac-common there")
	}
	if current > 0 {
		ck.add(Fine, Gate, "", "A current gate has announced itself on "+count(current, "host"), "")
	}
}

// rebootsByItself reports whether a fencing may leave a node powered on.
func rebootsByItself(c Cluster, node string) bool {
	devices, _ := c.Config.PowerDevices(node)
	return c.Config.Reboots() || c.Config.HasWatchdogLevel(node) || slices.ContainsFunc(devices, staysOn)
}
