package check

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/config"
)

// cluster looks at all that Pacemaker tells.
func (ck *checker) cluster(f Facts, h hosts) {
	if f.CIBErr != nil {
		ck.add(Broken, CIB, "", "The cluster could not be checked: "+oneLine(f.CIBErr),
			"run this command as root on a controller where Pacemaker is running")
	}
	if f.Cluster == nil {
		return
	}
	c := *f.Cluster
	ck.options(c)
	ck.size(c.Config)
	ck.hooks(c)
	for _, n := range h.nodes {
		ck.levels(c, n)
		ck.connection(c.Config, n.name)
	}
	ck.rounds(c.Config, h)
	ck.patience(c, h)
	ck.reconnect(c, h, f.Version)
	ck.patching(c, h)
	ck.leftovers(c.Config)
	ck.power(c, h, f.Supervisor)
	ck.reliability(c.Config, h)
	ck.retries(c.Config, h)
	ck.restarts(c.Config)
	ck.onlyBMC(c.Config, h.nodes)
	ck.supervisors(c, f.Version)
	for kind, topic := range map[string]Topic{agents.Hook.Name: Hook, agents.Supervisor.Name: Clone, agents.Gate.Name: Gate} {
		for _, p := range c.Config.OfType(kind) {
			for _, unknown := range agents.UnknownParameters(p.Parameters) {
				ck.add(Warning, topic, p.ID, "A parameter is ignored: "+unknown, "correct its name, or remove it")
			}
		}
	}
}

// hooks looks at the devices of the agent fence_nova_evac.
func (ck *checker) hooks(c Cluster) {
	hooks := c.Config.OfType(agents.Hook.Name)
	if len(hooks) == 0 {
		ck.add(Broken, Hook, "",
			"There is no fence device "+agents.Hook.Name+": nova-evac is not notified when a host is fenced",
			"create it: see crm-examples, or run 'nova-evac setup'")
	}
	for _, hook := range hooks {
		ck.device(c, Hook, hook)
		ck.password(hook)
		parameters := config.Canonicalize(hook.Parameters)
		if config.DisablesHook(parameters["record_only"]) {
			ck.add(Broken, Hook, hook.ID,
				"record_only="+parameters["record_only"]+" disables it: no host is recorded or evacuated",
				"remove record_only")
		}
		if hook.Parameters[cibconfig.ActionLimit] == "" {
			ck.add(Hint, Hook, hook.ID,
				"Pacemaker calls it for one host at a time: if many hosts fail together, some are recorded late",
				"set "+cibconfig.ActionLimit+"="+cibconfig.NoActionLimit+"; 'nova-evac setup' does that")
		}
		ck.limits(c.Config, hook, parameters)
	}
}

// password reports the secrets of a resource that are stored in the CIB.
func (ck *checker) password(p cibconfig.Primitive) {
	const exposed = " is stored in the CIB, where every member of the group haclient can read it"
	parameters := config.Canonicalize(p.Parameters)
	stored := func(name string) bool { return parameters[name] != "" && parameters[name] != "lrm://" }
	if stored("password") {
		ck.add(Hint, Password, p.ID, "Its password"+exposed, "store it in a file on each controller, and set password_file")
	}
	if stored("application_credential_secret") {
		ck.add(Hint, Password, p.ID, "Its application credential"+exposed, "store it in clouds.yaml on each controller, and set cloud")
	}
}

// hookMargin is the time that the hook needs besides waiting for Nova: it writes the record, on a busy controller.
const hookMargin = 5 * time.Second

// limits looks whether Pacemaker gives a hook the time that the hook may need.
func (ck *checker) limits(c cibconfig.Config, hook cibconfig.Primitive, parameters map[string]string) {
	for _, action := range []struct{ name, limit, wait string }{
		{"off", "pcmk_off_timeout", "nova_timeout"},
		{"on", "pcmk_on_timeout", "on_wait"},
	} {
		limit, known := cibconfig.Duration(cmp.Or(hook.Parameters[action.limit], c.Property("stonith-timeout")))
		takes, err := config.Duration(action.wait, parameters[action.wait])
		if known && err == nil && limit < takes+hookMargin {
			ck.add(Warning, Timeout, hook.ID,
				fmt.Sprintf("Its action %s may take %v (%s), but Pacemaker times it out after %v. The whole fencing level then fails",
					action.name, takes, action.wait, limit),
				fmt.Sprintf("raise %s, or lower %s", action.limit, action.wait))
		}
	}
}

// device looks at a fence device by itself.
func (ck *checker) device(c Cluster, topic Topic, device cibconfig.Primitive) {
	if strings.EqualFold(device.Meta["target-role"], "Stopped") {
		ck.add(Broken, topic, device.ID,
			"It is stopped (target-role): Pacemaker does not use it",
			"crm_resource --meta -r "+device.ID+" -p target-role -v Started")
		return
	}
	for _, state := range c.Resources {
		if state.ID == device.ID && (state.Failed || !state.Active) {
			ck.add(Warning, topic, device.ID,
				"Its monitor fails, or it is not running: fencing with it may fail too",
				"crm_mon -1rf shows why; then crm_resource --cleanup -r "+device.ID)
			return
		}
	}
	ck.ignoredFailure(c, topic, device)
}

// ignoredFailure reports a fence device whose monitor fails now, and which Pacemaker shows as started all the same.
func (ck *checker) ignoredFailure(c Cluster, topic Topic, device cibconfig.Primitive) {
	for _, state := range c.Resources {
		if state.ID != device.ID || !state.FailureIgnored {
			continue
		}
		for _, node := range state.Nodes {
			if c.Results[node][device.ID].Code != 0 {
				ck.add(Warning, topic, device.ID,
					"Its monitor fails on "+node+". Pacemaker still fences from there (on-fail=ignore), so fencing may fail too",
					"fix the device; if only "+node+" cannot reach it: crm_resource --ban -r "+device.ID+" -N "+node)
				return
			}
		}
	}
}

// slowNotice is the longest time that the cluster should take to notice a death. With interval=3s and timeout=10s, as
// in the examples, it takes about 11 seconds.
const slowNotice = 30 * time.Second

// defaultTimeout is the timeout of an operation if the configuration has none (Pacemaker, CRM_DEFAULT_OP_TIMEOUT_S).
const defaultTimeout = "20s"

// connection looks at how the cluster notices that a remote node dies.
func (ck *checker) connection(c cibconfig.Config, name string) {
	connection, _ := c.Primitive(name)
	if !connection.IsConnection() {
		return
	}
	if interval := connection.Parameters["reconnect_interval"]; interval != "" && interval != "0" {
		ck.add(Warning, Timeout, name,
			"reconnect_interval="+interval+": Pacemaker first tries to reconnect, which delays the fencing of a failed host by minutes",
			"remove reconnect_interval")
	}
	const do = "give its connection a monitor operation with interval=3s and timeout=10s"
	monitor, ok := connection.Operation("monitor")
	if !ok || monitor.Disabled {
		ck.add(Broken, Timeout, name, "Its connection has no monitor: the cluster does not detect a failure of the host", do)
		return
	}
	interval, _ := cibconfig.Duration(monitor.Interval)
	timeout, _ := cibconfig.Duration(cmp.Or(monitor.Timeout, c.OpDefaults["timeout"], defaultTimeout))
	if notice := interval + timeout; notice > slowNotice {
		ck.add(Hint, Timeout, name,
			fmt.Sprintf("The cluster needs up to %v to detect its failure (monitor interval %v, timeout %v)",
				notice, interval, timeout), do)
	}
	if connection.Meta["failure-timeout"] == "" && c.RscDefaults["failure-timeout"] == "" {
		ck.add(Hint, Timeout, name,
			"It has no failure-timeout: if it boots for longer than Pacemaker retries the connection, it stays offline until you clean up the resource",
			fmt.Sprintf("crm_resource --meta -r %s -p failure-timeout -v %.0fs", name, c.ReconnectRound(connection).FailureTimeout().Seconds()))
	}
}
