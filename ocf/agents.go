// Package ocf provides the agents' metadata for Pacemaker, crmsh and pcs. The descriptions are defined here, and the
// parameters come from the table in package config.
package ocf

import (
	"embed"
	"fmt"
	"strings"
	"text/template"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

//go:embed *.tmpl
var templates embed.FS

// Agent describes an agent under whose name nova-evac can be invoked.
type Agent struct {
	// Name is the name of the agent and of its file.
	Name string
	// Short and Long describe the agent, unless its template has its own description.
	Short, Long string
	// Parameters are the parameters that the agent lists, in order.
	Parameters []config.Parameter
	// Automatic is true if Pacemaker calls `on` whenever a node joins (unfencing). Otherwise it calls `on` in the on
	// phase of a reboot, right after the power device's `on`, which is how nova-evac learns that the host is on again
	// (daemons/fenced/fenced_remote.c, op_phase_on).
	Automatic bool
	// RequiresDown is true for a fence agent that is not a hook, and so refuses a host unless it is down and disabled
	// in Nova. Such an agent treats reboot as off, and has no on action.
	RequiresDown bool
	// Probes is true for a fence agent that probes hosts instead of controlling their power.
	Probes bool
	// PrecedesPower is true if such an agent shares its level with power devices. It then has an on action, without which
	// Pacemaker would skip that level for a power-on.
	PrecedesPower bool

	// defaults holds the defaults of an older agent that differ from nova-evac's.
	defaults map[string]string
	template string
}

// Metadata templates. The supervisor's follows version 1.1 of the OCF resource agent API (Pacemaker, ocf-ra-1.1.rng).
// The gate's follows 1.0, which is all that it needs. The fence agents' follows metadata.rng of fence-agents.
const (
	supervisorTemplate = "nova-evacuate.xml.tmpl"
	gateTemplate       = "nova-evac-gate.xml.tmpl"
	fenceTemplate      = "fence.xml.tmpl"
)

// The agents of nova-evac. The older agents that they replace are in predecessors.go.
var (
	Supervisor = Agent{
		Name: "nova-evacuate", Parameters: config.Offered(config.OCFAgent...), template: supervisorTemplate}
	Gate = Agent{
		Name: "nova-evac-gate", Parameters: config.Offered(config.GateAgent...), template: gateTemplate}
	Hook = Agent{
		Name:  "fence_nova_evac",
		Short: "Fence hook that triggers the evacuation of a fenced OpenStack compute host",
		Long: "fence_nova_evac does not control power. Use it as the last device of a fencing level, after the " +
			"device that cuts the power. It records that the compute host is off, and marks it as down in Nova. The " +
			"nova-evacuate resource then evacuates the host's instances. The off action succeeds as soon as the " +
			"record is written, even if Nova is unreachable.",
		Parameters: config.Offered(config.FenceAgent...), template: fenceTemplate,
	}
	Patience = Agent{
		Name:  "fence_nova_patience",
		Short: "Fence device that keeps healthy compute hosts powered on during a network failure",
		Long: "fence_nova_patience does not control power. Use it as the only device in the first fencing level of " +
			"compute hosts that are remote nodes. If it succeeds, the host keeps its power and its instances, " +
			"although Pacemaker counts it as fenced. If it fails, the next level cuts the power. With " +
			"silence_timeout it asks the BMC, waits for a single silent host, and spares three or more. Without, it " +
			"only probes three or more hosts for a grace period. Only clones may run on these hosts.",
		Probes:     true,
		Parameters: append(probeParameters("off"), SilenceParameter, PatienceParameter),
		template:   fenceTemplate,
	}
	Rejoin = Agent{
		Name:  "fence_nova_rejoin",
		Short: "Fence device that keeps a controller with instances powered on during a short network failure",
		Long: "fence_nova_rejoin does not control power. Put one such device first in each fencing level of a full " +
			"member, before the power devices. It fails, and with it the level, if the member is in corosync again. " +
			"Otherwise it succeeds. Give silence_timeout only to the device of the first level, so that Pacemaker " +
			"waits once. Each level needs a device of its own, because a controller runs a device only once in a " +
			"fencing.",
		Probes: true, PrecedesPower: true,
		Parameters: append(probeParameters("on, off"), SilenceParameter),
		template:   fenceTemplate,
	}
)

// probeParameters returns the parameters that Pacemaker passes to an agent that probes. switches lists its first actions.
func probeParameters(switches string) []config.Parameter {
	actions := switches + ", status, monitor, list, list-status, metadata or validate-all"
	return []config.Parameter{
		{
			Name: "action", Letter: "o", Default: "off", Placeholder: "action",
			Short: actions, Long: "The fencing action: " + actions + ".",
		},
		{
			Name: "plug", DeprecatedAlias: "port", Letter: "n", Required: true, Placeholder: "node",
			Short: "node name", Long: "The compute host's node name in the cluster.",
		},
	}
}

// SilenceParameter sets how long Patience and Rejoin wait for a single silent host.
var SilenceParameter = config.Parameter{
	Name: "silence_timeout", Kind: config.Seconds, MaxDuration: config.MaxTimeout, Placeholder: "seconds",
	Short: "how long a single silent host keeps its power",
	Long: "How long a single silent host keeps its power, in seconds, unless its BMC reports the power as off, " +
		"or has just logged a crash. 'nova-evac setup' sets 50. Meanwhile the cluster recovers nothing else. " +
		"Set pcmk_off_timeout at least 30 s longer; otherwise the wait is shortened. The value may have a unit, " +
		"as in 2min.",
}

// PatienceParameter sets the grace period of a Patience without SilenceParameter.
var PatienceParameter = config.Parameter{
	Name: "patience", Kind: config.Seconds, MaxDuration: config.MaxTimeout, Default: "90", Placeholder: "seconds",
	Short: "grace period for hosts that become unreachable together",
	Long: "Grace period in seconds: how long hosts that became unreachable together are probed before their power is " +
		"cut. It must be long enough for a switch to reboot. Meanwhile the cluster recovers nothing else. Set " +
		"pcmk_off_timeout at least 30 s longer, and the failure-timeout of the remote connections at least 120 s " +
		"longer. It has no effect together with silence_timeout.",
}

// Metadata returns the XML that describes the agent to Pacemaker, crmsh and pcs.
func (a Agent) Metadata() string {
	data := struct {
		Agent
		Entries []parameterXML
	}{Agent: a}
	for _, p := range a.Parameters {
		data.Entries = append(data.Entries, entriesOf(p, a.template)...)
	}
	var text strings.Builder
	parsed := template.Must(template.ParseFS(templates, "*.tmpl"))
	if err := parsed.ExecuteTemplate(&text, a.template, data); err != nil {
		panic(err) // the templates are embedded, and the tests execute them
	}
	return text.String()
}

// parameterXML holds the values of one <parameter> element, escaped for XML.
type parameterXML struct {
	Name, Obsoletes  string
	UniqueGroup      string // OCF 1.1's replacement for unique
	Unique, Required int
	Deprecated       bool
	Reloadable       bool
	Getopt           string // the command-line syntax, for fence agents
	Type, Default    string
	Short, Long      string
}

// entriesOf returns one entry for each name under which an agent with the given template lists p.
func entriesOf(p config.Parameter, template string) []parameterXML {
	e := parameterXML{Name: p.Name, Obsoletes: p.DeprecatedAlias, Getopt: getopt(p, p.Name), Long: p.Long}
	e.Short = strings.ToUpper(p.Short[:1]) + p.Short[1:]
	e.Type, e.Default = typeAndDefault(p, template)
	if p.Required {
		e.Required = 1
	}
	if p.Unique {
		e.Unique = 1
	}
	if template == supervisorTemplate {
		e.Reloadable = p.Reloadable
	}
	entries := []parameterXML{e}
	if p.Alias != "" {
		alias := e
		alias.Name, alias.Getopt = p.Alias, getopt(p, p.Alias)
		entries = []parameterXML{alias.withAlias(p.Name), e.withAlias(p.Alias)}
	}
	if p.DeprecatedAlias != "" && template == fenceTemplate {
		old := e
		old.Name, old.Obsoletes, old.Deprecated = p.DeprecatedAlias, "", true
		entries = append(entries, old)
	}
	for n := range entries {
		e := &entries[n]
		if p.Unique && template == supervisorTemplate {
			e.UniqueGroup = e.Name
		}
		for _, text := range []*string{&e.Default, &e.Short, &e.Long} {
			*text = cib.Escape(*text)
		}
	}
	return entries
}

// withAlias returns e with a description that mentions name as an alias.
func (e parameterXML) withAlias(name string) parameterXML {
	e.Long = strings.TrimSuffix(e.Long, ".") + "; " + name + " is an alias."
	return e
}

// typeAndDefault returns the type and default of p in the template's metadata format. A fence agent's boolean has a
// default only if it is on, and only fence agents have a type for seconds.
func typeAndDefault(p config.Parameter, template string) (kind, value string) {
	switch {
	case p.Kind == config.YesNo && p.Default == "yes":
		return "boolean", "1"
	case p.Kind == config.YesNo && template == fenceTemplate:
		return "boolean", ""
	case p.Kind == config.YesNo:
		return "boolean", "0"
	case p.Kind == config.Seconds && template == fenceTemplate:
		return "second", p.Default
	case p.Kind == config.Seconds || p.Kind == config.Number:
		return "integer", p.Default
	}
	return "string", p.Default
}

// getopt returns the command-line syntax of a parameter, in the notation of the fence-agents library.
func getopt(p config.Parameter, name string) string {
	option := "--" + strings.ReplaceAll(name, "_", "-")
	if p.Letter != "" {
		option = fmt.Sprintf("-%s, %s", p.Letter, option)
	}
	if p.Kind != config.YesNo {
		option += fmt.Sprintf("=[%s]", p.Placeholder)
	}
	return option
}
