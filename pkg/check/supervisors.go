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

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// supervisors looks at the resource that runs the supervisors.
func (ck *checker) supervisors(c Cluster, version string) {
	for _, p := range c.Config.OfType(agents.NovaEvacuate.Name) {
		ck.add(Broken, Clone, p.ID,
			"The old NovaEvacuate is also configured: both evacuate the same host, and an instance may run on two hosts (split brain)",
			"crm_resource --meta -r "+p.ID+" -p target-role -v Stopped, then remove it")
	}
	resources := c.Config.OfType(agents.Supervisor.Name)
	if len(resources) == 0 {
		ck.add(Broken, Clone, "",
			"There is no resource "+agents.Supervisor.Name+": nothing is evacuated",
			"create it: see crm-examples, or run 'nova-evac setup'")
	}
	for _, p := range resources {
		clone, cloned := c.Config.Clone(p.Clone)
		if !cloned {
			ck.add(Warning, Clone, p.ID,
				"It is not cloned: when its controller fails, an evacuation waits until Pacemaker has started it elsewhere",
				"configure "+p.ID+" as a clone")
		}
		ck.password(p)
		ck.operations(c.Config, p)
		meta := func(name string) string {
			return cmp.Or(p.Meta[name], clone.Meta[name], c.Config.RscDefaults[name])
		}
		failures, _ := strconv.Atoi(meta("migration-threshold"))
		if failures > 0 && failures < 1000000 && meta("failure-timeout") == "" {
			ck.add(Warning, Clone, p.ID,
				fmt.Sprintf("migration-threshold=%d: after that many failures on a controller, it is never restarted there",
					failures),
				"crm_resource --meta -r "+p.ID+" -p migration-threshold -v INFINITY")
		}
		ck.running(c, p, clone)
		ck.well(c, p, version)
	}
}

// leastOperation is what an action of the agent needs on a busy controller. It usually takes some
// milliseconds.
const leastOperation = 10 * time.Second

// operations looks at the monitor and the time limits of the supervisors' resource.
func (ck *checker) operations(c cibconfig.Config, p cibconfig.Primitive) {
	const do = "give it a monitor operation with interval=10s and timeout=20s"
	monitor, ok := p.Operation("monitor")
	if !ok || monitor.Disabled {
		ck.add(Warning, Clone, p.ID, "It has no monitor: a supervisor that crashes is not restarted", do)
	} else if interval, known := cibconfig.Duration(monitor.Interval); known && interval > slowNotice {
		ck.add(Hint, Timeout, p.ID,
			fmt.Sprintf("The cluster needs up to %v to detect that a supervisor has crashed", interval), do)
	}
	for _, name := range []string{"start", "stop", "monitor"} {
		operation, _ := p.Operation(name)
		limit, known := cibconfig.Duration(cmp.Or(operation.Timeout, c.OpDefaults["timeout"]))
		if known && limit < leastOperation {
			ck.add(Warning, Timeout, p.ID,
				fmt.Sprintf("Its action %s times out after %v: on a busy controller a healthy supervisor counts as failed",
					name, limit),
				fmt.Sprintf("set timeout=20s on its %s operation", name))
		}
	}
}

// running looks where supervisors run.
func (ck *checker) running(c Cluster, p cibconfig.Primitive, clone cibconfig.Clone) {
	const why = "crm_mon -1rf shows why; then crm_resource --cleanup -r "
	on := map[string]cluster.Resource{} // by node
	for _, state := range c.Resources {
		if state.ID != p.ID {
			continue
		}
		if !state.Managed && !c.View.Maintenance {
			ck.add(Warning, Clone, p.ID,
				"Pacemaker does not manage it: a supervisor that crashes is not restarted",
				"crm_resource --meta -r "+p.ID+" -p is-managed -v true")
			return
		}
		for _, node := range state.Nodes {
			on[node] = state
		}
	}
	named := func(node string) string {
		if reason := c.Results[node][p.ID].Reason; reason != "" {
			return node + " (" + oneLine(errors.New(reason)) + ")"
		}
		return node
	}
	var without, remote, failed []string
	for _, name := range c.Config.Members() {
		switch {
		case !c.View.Nodes[name].Live():
			ck.add(Warning, Clone, name,
				"This controller is offline",
				"start it: if another controller fails, the cluster may lose quorum")
		case on[name].Failed:
			failed = append(failed, named(name))
		case !on[name].Active:
			without = append(without, named(name))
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
		ck.add(Broken, Clone, p.ID, "It is not running on any node: nothing is evacuated", why+p.ID)
	case p.Clone != "" && len(without) > 0:
		ck.add(Warning, Clone, p.ID,
			"It is not running on "+some(without),
			why+p.ID)
	}
	if len(failed) > 0 {
		ck.add(Warning, Clone, p.ID, "It failed on "+some(failed), why+p.ID)
	}
	if len(remote) > 0 {
		ck.add(Warning, Clone, p.ID,
			"It runs on "+some(remote)+", which are not controllers",
			"ban it from remote nodes with a location rule: score -INFINITY if #kind ne cluster, and resource-discovery=never")
	}
}

// well looks at the supervisor of each controller: whether it can evacuate, and which version it has.
func (ck *checker) well(c Cluster, p cibconfig.Primitive, version string) {
	var fine []string
	for _, name := range c.Config.Members() {
		if !c.runs(p, name) {
			continue // there is a finding already
		}
		last, its := c.Results[name][p.ID], c.Versions[name]
		if last.Degraded() {
			ck.add(Warning, Clone, name,
				"Its supervisor is running, but cannot evacuate: "+cmp.Or(last.Reason, "no reason reported"),
				"check on "+name+": the password file, clouds.yaml, certificates, and the connection to Keystone")
		}
		switch {
		case its == "":
			found, do := older(p, version)
			ck.add(Warning, Clone, name, found, do)
		case its != version:
			ck.add(Warning, Clone, name,
				"Its supervisor has version "+its+", and this program is "+version,
				"install the same version on all controllers, then 'crm_resource --restart -r "+cmp.Or(p.Clone, p.ID)+"'")
		case !last.Degraded():
			fine = append(fine, name)
		}
	}
	if len(fine) > 0 {
		ck.add(Fine, Clone, p.ID, "The supervisors of "+strings.Join(fine, ", ")+" are healthy (version "+version+")", "")
	}
}

// firstParameters are the parameters of nova-evacuate in be46dcd. Its supervisors do not say what they
// ignore.
var firstParameters = strings.Fields(`
	auth_url username password password_file tenant_name project_name user_domain project_domain
	region_name endpoint_type insecure cacert cloud domain api_timeout records verbose max_in_flight leave_error
	reset_states storm_share storm_hosts manual_return state_dir log_file`)

// ignored returns the parameters of a resource that a supervisor does not know if it tells no version.
func ignored(p cibconfig.Primitive) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(p.Parameters)) {
		if p.Parameters[name] != "" && !slices.Contains(firstParameters, name) {
			names = append(names, name)
		}
	}
	return names
}

// Older returns a line for each supervisor that ignores some of its parameters, and says what to do.
func (c Cluster) Older(version string) (lines []string) {
	for _, p := range c.Config.OfType(agents.Supervisor.Name) {
		for _, node := range c.Config.Members() {
			if c.runs(p, node) && c.Versions[node] == "" && len(ignored(p)) > 0 {
				found, do := older(p, version)
				lines = append(lines, fmt.Sprintf("%s: %s: %s", node, found, do))
			}
		}
	}
	return lines
}

// older returns the finding about a supervisor that tells no version.
func older(p cibconfig.Primitive, version string) (found, do string) {
	found = ". New features wait until all controllers have the same version"
	if names := ignored(p); len(names) > 0 {
		found = ", and ignores " + strings.Join(names, ", ") + " when it evacuates a host"
	}
	return "Its supervisor is older than " + version + found,
		"install " + version + " there, then 'crm_resource --restart -r " + cmp.Or(p.Clone, p.ID) + "'"
}

func (c Cluster) runs(p cibconfig.Primitive, node string) bool {
	return c.View.Nodes[node].Live() && slices.ContainsFunc(c.Resources, func(state cluster.Resource) bool {
		return state.ID == p.ID && state.Active && !state.Failed && slices.Contains(state.Nodes, node)
	})
}
