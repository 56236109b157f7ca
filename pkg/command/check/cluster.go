package check

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// checkCluster runs all checks of Pacemaker's configuration and state.
func (ck *checker) checkCluster(f Facts, h computeHosts) {
	if f.PacemakerErr != nil {
		ck.add(Broken, Pacemaker, "", oneLine(f.PacemakerErr),
			"upgrade Pacemaker on all nodes, then run nova-evac check again")
	}
	if f.CIBErr != nil {
		ck.add(Broken, CIB, "", "The cluster could not be checked: "+oneLine(f.CIBErr),
			"run this command as root on a controller where Pacemaker is running")
	}
	if f.Cluster == nil {
		return
	}
	c := *f.Cluster
	ck.checkOptions(c)
	ck.checkSize(c.Config)
	ck.checkHooks(c)
	for _, n := range h.nodes {
		ck.checkLevels(c, n)
		ck.checkConnection(c.Config, n.name)
	}
	ck.checkReconnectRounds(c.Config, h)
	ck.checkConnectionRules(c.Config, h)
	ck.checkUnmanaged(f, h)
	ck.checkACLs(c, h)
	ck.checkStickiness(c.Config, h)
	ck.checkPatience(c, h)
	ck.checkSilence(c, h)
	ck.checkReconnect(c, h)
	ck.checkPatching(c, h)
	ck.checkLeftovers(c.Config)
	ck.checkPower(c, h, f.Supervisor)
	ck.checkGates(c, h.nodes, f.Version)
	ck.checkSharedPower(c.Config)
	ck.checkReliability(c.Config, h)
	ck.checkRetries(c.Config, h)
	ck.checkRestarts(c.Config)
	ck.checkExpiringFailures(c.Config)
	ck.checkBMCOnly(c.Config, h.nodes)
	ck.checkSupervisors(c, f.Version)
	ck.checkForeignResources(f, h)
	ck.checkMovingResources(f, h)
	ck.checkHealthAttributes(f)
	for kind, topic := range map[string]Topic{ocf.Hook.Name: Hook, ocf.Supervisor.Name: Clone,
		ocf.Gate.Name: Gate} {
		for _, p := range c.Config.OfType(kind) {
			for _, unknown := range ocf.UnknownParameters(p.Parameters) {
				ck.add(Warning, topic, p.ID, "A parameter is ignored: "+unknown, "correct its name, or remove it")
			}
		}
	}
}

// checkHooks checks the fence_nova_evac devices.
func (ck *checker) checkHooks(c Cluster) {
	hooks := c.Config.OfType(ocf.Hook.Name)
	if len(hooks) == 0 {
		ck.add(Broken, Hook, "",
			"There is no fence device "+ocf.Hook.Name+": nova-evac is not notified when a host is fenced",
			"create it: see crm-examples, or run 'nova-evac setup'")
	}
	for _, hook := range hooks {
		ck.checkDevice(c, Hook, hook)
		ck.checkStoredSecrets(hook)
		parameters := config.Canonicalize(hook.Parameters)
		if config.DisablesHook(parameters["record_only"]) {
			ck.add(Broken, Hook, hook.ID,
				"record_only="+parameters["record_only"]+" disables it: no host is recorded or evacuated",
				"remove record_only")
		}
		if hook.Parameters[cib.ActionLimit] == "" {
			ck.add(Hint, Hook, hook.ID,
				"Pacemaker calls it for one host at a time: if many hosts fail together, some are recorded late",
				"set "+cib.ActionLimit+"="+cib.NoActionLimit+"; 'nova-evac setup' does that")
		}
		ck.checkHookTimeouts(c.Config, hook, parameters)
	}
}

// checkStoredSecrets reports the secrets of a resource that are stored in the CIB.
func (ck *checker) checkStoredSecrets(p cib.Primitive) {
	const exposed = " is stored in the CIB, where every member of the group haclient can read it"
	parameters := config.Canonicalize(p.Parameters)
	stored := func(name string) bool { return parameters[name] != "" && parameters[name] != "lrm://" }
	if stored("password") {
		ck.add(Hint, Password, p.ID, "Its password"+exposed,
			"store it in a file on each controller, and set password_file")
	}
	if stored("application_credential_secret") {
		ck.add(Hint, Password, p.ID, "Its application credential"+exposed,
			"store it in clouds.yaml on each controller, and set cloud")
	}
}

// hookMargin is the time that the hook needs besides waiting for Nova: it writes the record, on a busy controller.
const hookMargin = 5 * time.Second

// checkHookTimeouts checks that Pacemaker allows a hook the time that it may need.
func (ck *checker) checkHookTimeouts(c cib.Config, hook cib.Primitive, parameters map[string]string) {
	for _, action := range []struct{ name, limit, wait string }{
		{"off", "pcmk_off_timeout", "nova_timeout"},
		{"on", "pcmk_on_timeout", "on_wait"},
	} {
		limit, known := cib.Duration(cmp.Or(hook.Parameters[action.limit], c.Property("stonith-timeout")))
		needed, err := config.Duration(action.wait, parameters[action.wait])
		if known && err == nil && limit < needed+hookMargin {
			ck.add(Warning, Timeout, hook.ID,
				fmt.Sprintf("Its action %s may take %v (%s), but Pacemaker times it out after %v. "+
					"The whole fencing level then fails",
					action.name, needed, action.wait, limit),
				fmt.Sprintf("raise %s, or lower %s", action.limit, action.wait))
		}
	}
}

// checkDevice checks that a fence device is running.
func (ck *checker) checkDevice(c Cluster, topic Topic, checkDevice cib.Primitive) {
	if strings.EqualFold(checkDevice.Meta["target-role"], "Stopped") {
		ck.add(Broken, topic, checkDevice.ID,
			"It is stopped (target-role): Pacemaker does not use it",
			"crm_resource --meta -r "+checkDevice.ID+" -p target-role -v Started")
		return
	}
	for _, state := range c.Resources {
		if state.ID == checkDevice.ID && (state.Failed || !state.Active) {
			ck.add(Warning, topic, checkDevice.ID,
				"Its monitor fails, or it is not running: fencing with it may fail too",
				"crm_mon -1rf shows why; then crm_resource --cleanup -r "+checkDevice.ID)
			return
		}
	}
	ck.checkIgnoredFailure(c, topic, checkDevice)
}

// checkIgnoredFailure reports a fence device whose monitor is failing, but which Pacemaker still shows as started.
func (ck *checker) checkIgnoredFailure(c Cluster, topic Topic, device cib.Primitive) {
	for _, state := range c.Resources {
		if state.ID != device.ID || !state.FailureIgnored {
			continue
		}
		for _, node := range state.Nodes {
			if c.Results[node][device.ID].Code != 0 {
				ck.add(Warning, topic, device.ID,
					"Its monitor fails on "+node+
						". Pacemaker still fences from there (on-fail=ignore), so fencing may fail too",
					"fix the device; if only "+node+" cannot reach it: crm_resource --ban -r "+device.ID+" -N "+node)
				return
			}
		}
	}
}

// maxDetectionTime is the longest that the cluster should take to detect a failure. With interval=3s and timeout=10s,
// as in the examples, it takes about 11 seconds.
const maxDetectionTime = 30 * time.Second

// checkConnection checks how the cluster detects the failure of a remote node.
func (ck *checker) checkConnection(c cib.Config, name string) {
	connection, _ := c.Primitive(name)
	if !connection.IsConnection() {
		return
	}
	if interval := connection.Parameters["reconnect_interval"]; interval != "" && interval != "0" {
		ck.add(Warning, Timeout, name,
			"reconnect_interval="+interval+
				": Pacemaker first tries to reconnect, which can delay the fencing of a failed host",
			"remove reconnect_interval")
	}
	const remedy = "give its connection a monitor operation with interval=3s and timeout=10s"
	monitor, ok := connection.Operation("monitor")
	if !ok || monitor.Disabled {
		ck.add(Broken, Timeout, name,
			"Its connection has no monitor: the cluster does not detect a failure of the host", remedy)
		return
	}
	interval, _ := cib.Duration(monitor.Interval)
	timeout, _ := cib.Duration(cmp.Or(monitor.Timeout, c.OpDefaults["timeout"], timing.OperationTimeout.String()))
	if detection := interval + timeout; detection > maxDetectionTime {
		ck.add(Hint, Timeout, name,
			fmt.Sprintf("The cluster needs up to %v to detect its failure (monitor interval %v, timeout %v)",
				detection, interval, timeout), remedy)
	}
	if connection.Meta["failure-timeout"] == "" && c.RscDefaults["failure-timeout"] == "" {
		ck.add(Hint, Timeout, name,
			"It has no failure-timeout: if it boots for longer than Pacemaker retries the connection, "+
				"it stays offline until you clean up the resource",
			fmt.Sprintf("crm_resource --meta -r %s -p failure-timeout -v %.0fs", name,
				c.ReconnectRound(connection).FailureTimeout().Seconds()))
	}
}
