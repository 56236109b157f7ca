package check

import "slices"

// fencesOnRestart is the Pacemaker version whose pacemaker-remoted exits without waiting for the cluster, which then
// fences the host (a regression that 2.1.6 fixes, according to Pacemaker's ChangeLog).
const fencesOnRestart = "2.1.5"

// checkPatching reports a cluster in which a restart of pacemaker_remote probably gets a compute host fenced.
//
// It is only a hint, because the check cannot see the compute hosts' version or their drop-ins. No
// precaution would clear a warning, and a permanent exit code 6 would hide the warnings that an operator can fix.
func (ck *checker) checkPatching(c Cluster, h computeHosts) {
	version := c.Config.PacemakerVersion()
	if version != fencesOnRestart || !slices.ContainsFunc(h.nodes, func(n node) bool { return n.remote }) {
		return
	}
	ck.add(Hint, Patching, "",
		"The cluster runs Pacemaker "+version+". If a compute host has that version too, restarting its "+
			"pacemaker_remote gets the host fenced, unless the host is parked. Package and library updates can restart it",
		"install nova-evac-compute on every compute host, or run 'nova-evac maintenance' before you patch one: "+
			"docs/patching.md")
}
