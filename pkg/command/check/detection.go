package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// delay is why a failed host would not be recovered early. The zero value means that it would.
type delay struct {
	// reason is a clause about one host.
	reason, remedy string
}

// kernelDelays has the delay for each report of a monitor but LogsPanics.
var kernelDelays = map[instancemonitor.PanicLog]delay{
	instancemonitor.NoSystemInterface: {"its kernel reaches no BMC through the driver ipmi_si",
		"if the BMC has a KCS or BT interface, load ipmi_si at boot"},
	instancemonitor.CrashKernelFirst: {"its crash kernel would start before the panic is logged",
		"turn kdump off there, if an early recovery matters more than a dump"},
	instancemonitor.PanicLogOff: {"its kernel does not log panics in the BMC (panic_op)",
		"run 'systemctl restart nova-evac-log-panics' there. It skips some hosts (docs/reference/packages.md)"},
}

// checkDetection says which of the connected hosts would be recovered early, and adds one hint for each reason why
// others would not. Those are still recovered, so nothing here is a warning.
func (ck *checker) checkDetection(f Facts, h computeHosts) {
	if f.Cluster == nil || f.Monitors == nil || f.Monitors.KeyErr != nil {
		return // the topic Monitors says why no monitor was asked
	}
	afterCut, afterPanic := map[delay][]string{}, map[delay][]string{}
	total := 0
	for _, n := range h.nodes {
		if !f.Cluster.View.Nodes[n.name].Live() {
			continue
		}
		total++
		cut := powerCutDelay(f.Cluster.Config, n, *f.Monitors)
		afterCut[cut] = append(afterCut[cut], n.name)
		if cut == (delay{}) {
			crash := panicDelay(f.Cluster.Config, n.name, *f.Monitors)
			afterPanic[crash] = append(afterPanic[crash], n.name)
		}
	}
	ck.addDelays("power-cut", "a power cut", "a power cut or a panic", afterCut, total)
	ck.addDelays("panic", "a panic", "a panic", afterPanic, total)
}

// powerCutDelay returns what delays a host's recovery after a power cut. It also delays that after a panic.
func powerCutDelay(c cib.Config, n node, monitors InstanceMonitors) delay {
	devices, _ := c.PowerDevices(n.name)
	switch {
	case !slices.ContainsFunc(devices, c.KnowsPower):
		return delay{reason: "it has no fence device that reports its power"}
	case !n.remote: // corosync notices a member's loss
		return delay{}
	case !c.SparesSilent(n.name):
		return delay{reason: "sparing is off for it"} // the topic Patience has the remedy
	}
	return monitorDelay(n.name, monitors)
}

func panicDelay(c cib.Config, node string, monitors InstanceMonitors) delay {
	if reason := bmc.WhyNoCrashProof(c, node); reason != "" {
		return delay{reason: reason}
	}
	if kernel, isDelayed := kernelDelays[monitors.PanicLogs[node]]; isDelayed {
		return kernel
	}
	return monitorDelay(node, monitors)
}

func monitorDelay(node string, monitors InstanceMonitors) delay {
	log, hasAnswered := monitors.PanicLogs[node]
	_, isKnownFault := kernelDelays[log]
	switch {
	case !hasAnswered:
		return delay{reason: "its instance monitor does not answer"}
	case log != instancemonitor.LogsPanics && !isKnownFault:
		return delay{"its instance monitor is of another release", "install this release's nova-evac-compute there"}
	}
	return delay{}
}

// addDelays adds one finding for each group of hosts. The early ones are so after failure, the others are late after
// delayed.
func (ck *checker) addDelays(about, failure, delayed string, groups map[delay][]string, total int) {
	byReason := func(a, b delay) int { return strings.Compare(a.reason, b.reason) }
	for _, d := range slices.SortedFunc(maps.Keys(groups), byReason) {
		hosts := groups[d]
		which := fmt.Sprintf("%d of %s (%s)", len(hosts), count(total, "host"), abridged(hosts))
		finding := Finding{Severity: Fine, Topic: Detection, About: about, Hosts: hosts, Remedy: d.remedy,
			Found: which + " would be recovered early after " + failure}
		if d != (delay{}) {
			finding.Severity = Hint
			finding.Found = "After " + delayed + ", a host is not recovered early if " + d.reason + ": " + which
		}
		ck.findings = append(ck.findings, finding)
	}
}
