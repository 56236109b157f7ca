package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/fence"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// checkPatience checks the devices that wait for a host before its power is cut.
func (ck *checker) checkPatience(c Cluster, h computeHosts) {
	devices := c.Config.OfType(cib.Patience)
	for _, device := range slices.Concat(devices, c.Config.OfType(cib.Rejoin)) {
		gracePeriod, err := fence.SilenceTimeoutOf(device)
		if err != nil {
			ck.add(Warning, Patience, device.ID, fmt.Sprintf("It waits for %v. Its %v", gracePeriod, err),
				"correct the value, then run 'nova-evac setup --apply'")
		}
		if device.IsGracePeriod() {
			gracePeriod = fence.PatienceOf(device)
		}
		if device.Parameters["pcmk_action_limit"] != "-1" {
			ck.add(Warning, Patience, device.ID,
				"Pacemaker lets it probe only one host at a time (pcmk_action_limit): the last hosts are powered off",
				"set pcmk_action_limit=-1")
		}
		if device.Parameters["pcmk_off_retries"] != "1" {
			ck.add(Warning, Patience, device.ID,
				"Pacemaker makes it probe each failed host twice (pcmk_off_retries), and recovers nothing meanwhile",
				"set pcmk_off_retries=1")
		}
		ck.checkOffLimit(c.Config, device, gracePeriod)
		var expiringEarly []string
		for _, n := range h.nodes {
			connection, _ := c.Config.Primitive(n.name)
			limit, _ := cib.Duration(cmp.Or(connection.Meta["failure-timeout"],
				c.Config.RscDefaults["failure-timeout"]))
			if n.remote && c.Config.MaySpare(n.name) && limit > 0 && limit <= fence.MinFailureTimeout(gracePeriod) {
				expiringEarly = append(expiringEarly, n.name)
			}
		}
		if device.IsGracePeriod() && len(expiringEarly) > 0 {
			ck.add(Warning, Patience, device.ID,
				"Pacemaker forgets too soon which hosts became unreachable together (failure-timeout of "+
					abridged(expiringEarly)+")",
				fmt.Sprintf("set the meta attribute failure-timeout to at least %.0fs",
					(fence.MinFailureTimeout(gracePeriod)+fence.OffMargin).Seconds()))
		}
	}
	if len(devices) > 0 && c.MayRun != nil {
		for _, id := range fence.SplitBrainRisks(c.Config, c.MayRun) {
			ck.add(Broken, Patience, id,
				"It is not a plain clone, and may run on compute hosts: when an unreachable host reconnects, "+
					"it runs on two nodes (split brain)",
				"ban it from remote nodes with a location rule: score -INFINITY if #kind eq remote")
		}
	}
}

// checkOffLimit reports a device that Pacemaker gives too little time for its wait.
func (ck *checker) checkOffLimit(c cib.Config, device cib.Primitive, wait time.Duration) {
	limit, known := fence.OffLimit(c, device)
	if !known || limit >= wait+fence.OffMargin {
		return
	}
	remedy := fmt.Sprintf("set %s=%.0fs", fence.OffTimeoutParameter, (wait + fence.OffMargin).Seconds())
	switch {
	case device.IsGracePeriod():
		ck.add(Warning, Patience, device.ID,
			fmt.Sprintf("It probes hosts for %v, but Pacemaker times it out after %v, and then cuts their power",
				wait, limit), remedy)
	case device.Type == cib.Rejoin && limit < fence.OffMargin:
		ck.add(Broken, Patience, device.ID,
			fmt.Sprintf("Pacemaker times it out after %v, and then skips the power device: "+
				"a failed member may never be fenced", limit), remedy)
	default:
		ck.add(Warning, Patience, device.ID,
			fmt.Sprintf("Its %s is %v, but it waits at most %v, because Pacemaker times it out after %v",
				cib.SilenceTimeout, wait, fence.LongestWait(limit), limit), remedy)
	}
}

// checkPatienceLevel checks a level if it has a grace period device, and reports whether it does. first and last are
// true for the node's first and last level.
func (ck *checker) checkPatienceLevel(c Cluster, n node, level cib.Level, first, last bool) bool {
	var device cib.Primitive
	for _, id := range level.Devices {
		if p, _ := c.Config.Primitive(id); p.Type == cib.Patience {
			device = p
		}
	}
	if device.ID == "" {
		return false
	}
	where := fmt.Sprintf("Level %d (%s)", level.Index, strings.Join(level.Devices, ", "))
	remedy := "put " + device.ID + " alone in the first level"
	switch {
	case len(level.Devices) > 1:
		ck.add(Broken, Level, n.name,
			where+" fails when only this host is down: "+device.ID+" leaves cutting the power to the next level",
			remedy)
	case last:
		ck.add(Broken, Level, n.name,
			"Nothing cuts its power after "+where+": if only this host fails, it is never fenced",
			"add a level with its fence device, followed by the hook")
	case !first:
		ck.add(Broken, Level, n.name, where+" probes the host after another level has tried to cut its power", remedy)
	case !n.remote:
		ck.add(Hint, Level, n.name,
			where+" has no effect: only remote nodes are probed, and this is a full member",
			"remove the level")
	case !covers(device, n.name):
		ck.add(Warning, Level, n.name,
			where+" has no effect: pcmk_host_list of "+device.ID+" does not name this node",
			"add "+n.name+" to that list")
	}
	return true
}
