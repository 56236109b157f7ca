package check

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// checkSupervisors checks the resource that runs the supervisors.
func (ck *checker) checkSupervisors(c Cluster, version string) {
	for _, p := range c.Config.OfType(ocf.NovaEvacuate.Name) {
		ck.add(Broken, Clone, p.ID,
			"The old NovaEvacuate is also configured: both evacuate the same host, "+
				"and an instance may run on two hosts (split brain)",
			"crm_resource --meta -r "+p.ID+" -p target-role -v Stopped, then remove it")
	}
	resources := c.Config.OfType(ocf.Supervisor.Name)
	if len(resources) == 0 {
		ck.add(Broken, Clone, "",
			"There is no resource "+ocf.Supervisor.Name+": nothing is evacuated",
			"create it: see crm-examples, or run 'nova-evac setup'")
	}
	for _, p := range resources {
		clone, cloned := c.Config.Clone(p.Clone)
		if !cloned {
			ck.add(Warning, Clone, p.ID,
				"It is not cloned: when its controller fails, "+
					"an evacuation waits until Pacemaker has started it elsewhere",
				"configure "+p.ID+" as a clone")
		}
		ck.checkStoredSecrets(p)
		ck.checkOperations(c.Config, p)
		meta := func(name string) string {
			return cmp.Or(p.Meta[name], clone.Meta[name], c.Config.RscDefaults[name])
		}
		failures, _ := strconv.Atoi(meta("migration-threshold"))
		if failures > 0 && failures < 1000000 && meta("failure-timeout") == "" {
			ck.add(Warning, Clone, p.ID,
				fmt.Sprintf("migration-threshold=%d: after that many failures on a controller, "+
					"it is never restarted there",
					failures),
				"crm_resource --meta -r "+p.ID+" -p migration-threshold -v INFINITY")
		}
		ck.checkPlacement(c, p, clone)
		ck.checkHealth(c, p, version)
	}
}

// minOperationTimeout is the time that an action of the agent needs on a busy controller. It usually takes a few
// milliseconds.
const minOperationTimeout = 10 * time.Second

// checkOperations checks the monitor and the timeouts of the supervisors' resource.
func (ck *checker) checkOperations(c cib.Config, p cib.Primitive) {
	const remedy = "give it a monitor operation with interval=10s and timeout=20s"
	monitor, ok := p.Operation("monitor")
	if !ok || monitor.Disabled {
		ck.add(Warning, Clone, p.ID, "It has no monitor: a supervisor that crashes is not restarted", remedy)
	} else if interval, known := cib.Duration(monitor.Interval); known && interval > maxDetectionTime {
		ck.add(Hint, Timeout, p.ID,
			fmt.Sprintf("The cluster needs up to %v to detect that a supervisor has crashed", interval), remedy)
	}
	for _, name := range []string{"start", "stop", "monitor"} {
		operation, _ := p.Operation(name)
		limit, known := cib.Duration(cmp.Or(operation.Timeout, c.OpDefaults["timeout"]))
		if known && limit < minOperationTimeout {
			ck.add(Warning, Timeout, p.ID,
				fmt.Sprintf("Its action %s times out after %v: "+
					"on a busy controller a healthy supervisor counts as failed",
					name, limit),
				fmt.Sprintf("set timeout=20s on its %s operation", name))
		}
	}
}

// checkPlacement checks on which nodes supervisors are running.
func (ck *checker) checkPlacement(c Cluster, p cib.Primitive, clone cib.Clone) {
	const investigate = "crm_mon -1rf shows why; then crm_resource --cleanup -r "
	on := map[string]cluster.Resource{} // by node
	for _, state := range c.Resources {
		if state.ID != p.ID {
			continue
		}
		if !state.Managed && !c.View.MaintenanceMode {
			ck.add(Warning, Clone, p.ID,
				"Pacemaker does not manage it: a supervisor that crashes is not restarted",
				"crm_resource --meta -r "+p.ID+" -p is-managed -v true")
			return
		}
		for _, node := range state.Nodes {
			on[node] = state
		}
	}
	withReason := func(node string) string {
		if reason := c.Results[node][p.ID].Reason; reason != "" {
			return node + " (" + oneLine(errors.New(reason)) + ")"
		}
		return node
	}
	var notRunning, remote, failed []string
	for _, name := range c.Config.Members() {
		switch {
		case !c.View.Nodes[name].Live():
			ck.add(Warning, Clone, name,
				"This controller is offline",
				"start it: if another controller fails, the cluster may lose quorum")
		case on[name].Failed:
			failed = append(failed, withReason(name))
		case !on[name].Active:
			notRunning = append(notRunning, withReason(name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(on)) {
		if c.View.Nodes[name].Remote && on[name].Active {
			remote = append(remote, name)
		}
	}
	stopped := strings.EqualFold(cmp.Or(p.Meta["target-role"], clone.Meta["target-role"]), "Stopped")
	switch {
	case stopped:
		ck.add(Broken, Clone, p.ID,
			"It is stopped (target-role): nothing is evacuated",
			"crm_resource --meta -r "+cmp.Or(p.Clone, p.ID)+" -p target-role -v Started")
	case len(on) == 0:
		ck.add(Broken, Clone, p.ID, "It is not running on any node: nothing is evacuated", investigate+p.ID)
	case p.Clone != "" && len(notRunning) > 0:
		ck.add(Warning, Clone, p.ID,
			"It is not running on "+abridged(notRunning),
			investigate+p.ID)
	}
	if len(failed) > 0 {
		ck.add(Warning, Clone, p.ID, "It failed on "+abridged(failed), investigate+p.ID)
	}
	if len(remote) > 0 {
		ck.add(Warning, Clone, p.ID,
			"It runs on "+abridged(remote)+", which are not controllers",
			"ban it from remote nodes with a location rule: score -INFINITY if #kind ne cluster, "+
				"and resource-discovery=never")
	}
}

// checkHealth checks the version of each controller's supervisor, and whether it can evacuate.
func (ck *checker) checkHealth(c Cluster, p cib.Primitive, version string) {
	var healthy []string
	for _, name := range c.Config.Members() {
		if !c.runs(p, name) {
			continue // checkPlacement has reported it
		}
		last, theirs := c.Results[name][p.ID], c.Versions[name]
		if last.Degraded() {
			ck.add(Warning, Clone, name,
				"Its supervisor is running, but cannot evacuate: "+cmp.Or(last.Reason, "no reason reported"),
				"check on "+name+": the password file, clouds.yaml, certificates, and the connection to Keystone")
		}
		switch {
		case theirs != version:
			ck.add(Warning, Clone, name,
				"Its supervisor has version "+cmp.Or(theirs, "unknown")+", and this program is "+version,
				"install the same version on all controllers, then 'crm_resource --restart -r "+cmp.Or(p.Clone, p.ID)+
					"'")
		case !last.Degraded():
			healthy = append(healthy, name)
		}
	}
	if len(healthy) > 0 {
		ck.add(Fine, Clone, p.ID,
			"The supervisors of "+strings.Join(healthy, ", ")+" run, and report no fault (version "+version+")", "")
	}
}

// runs reports whether resource p is running, and has not failed, on a live node.
func (c Cluster) runs(p cib.Primitive, node string) bool {
	return c.View.Nodes[node].Live() && slices.ContainsFunc(c.Resources, func(state cluster.Resource) bool {
		return state.ID == p.ID && state.Active && !state.Failed && slices.Contains(state.Nodes, node)
	})
}
