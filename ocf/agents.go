// Package agents holds the agents' metadata for Pacemaker, crmsh and pcs. The texts are
// here; the parameters come from the table of package config.
package agents

import (
	"embed"
	"fmt"
	"strings"
	"text/template"

	"github.com/nova-evac/nova-evac/pkg/config"
)

//go:embed *.tmpl
var files embed.FS

// Agent is an agent whose name nova-evac answers to.
type Agent struct {
	// Name is the name of the agent and of its file.
	Name string
	// Short and Long describe the agent if its template does not.
	Short, Long string
	// Parameters are the parameters that the agent lists, in order.
	Parameters []config.Parameter
	// Automatic is true if Pacemaker calls `on` by itself when a node joins (unfencing).
	// Otherwise it calls `on` in the on-phase of a reboot, right after the power device's `on`.
	// So nova-evac knows that the host is on again (daemons/fenced/fenced_remote.c, op_phase_on).
	Automatic bool
	// OnlyDown is true of a fence agent that is no hook: it refuses a host unless Nova has
	// the host down and disabled. For such an agent reboot means off, and there is no on.
	OnlyDown bool
	// Asks is true of a fence agent that neither cuts nor gives power, but asks hosts. It has no on.
	Asks bool

	// defaults are the defaults of an older agent that differ from nova-evac's.
	defaults map[string]string
	template string
}

// Templates of the metadata. The supervisor's is for version 1.1 of the OCF
// resource agent API (Pacemaker, ocf-ra-1.1.rng). The gate's is for 1.0, because
// the gate needs no more. The fence agents' is for metadata.rng of fence-agents.
const (
	supervisorTemplate = "nova-evacuate.xml.tmpl"
	gateTemplate       = "nova-evac-gate.xml.tmpl"
	fenceTemplate      = "fence.xml.tmpl"
)

// The agents of nova-evac. predecessors.go has the older agents that they replace.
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
			"compute hosts that are remote nodes. If one or two hosts become unreachable, it fails immediately, and " +
			"the next level cuts the power. If more become unreachable together, it probes them for a grace period. " +
			"A host that responds in time keeps its power and its instances, and Pacemaker reconnects to it. Only " +
			"clones may run on these hosts.",
		Asks: true,
		Parameters: []config.Parameter{
			{
				Name: "action", Letter: "o", Default: "off", Value: "action",
				Short: "off, status, monitor, list, list-status, metadata or validate-all",
				Long:  "The fencing action: off, status, monitor, list, list-status, metadata or validate-all.",
			},
			{
				Name: "plug", Old: "port", Letter: "n", Required: true, Value: "node",
				Short: "node name", Long: "The compute host's node name in the cluster.",
			},
			PatienceTime,
		},
		template: fenceTemplate,
	}
)

// PatienceTime is the one parameter that only Patience has.
var PatienceTime = config.Parameter{
	Name: "patience", Kind: config.Seconds, MaxDuration: config.MaxTimeout, Default: "90", Value: "seconds",
	Short: "grace period for hosts that become unreachable together",
	Long: "Grace period in seconds: how long hosts that became unreachable together are probed before their power is " +
		"cut. It must be long enough for a switch to reboot. Meanwhile the cluster recovers nothing else. Set " +
		"pcmk_off_timeout at least 30 s longer, and the failure-timeout of the remote connections at least 120 s " +
		"longer.",
}

// Metadata describes the agent to Pacemaker, crmsh and pcs.
func (a Agent) Metadata() string {
	page := struct {
		Agent
		Entries []parameterXML
	}{Agent: a}
	for _, p := range a.Parameters {
		page.Entries = append(page.Entries, entriesOf(p, a.template)...)
	}
	var text strings.Builder
	if err := template.Must(template.ParseFS(files, "*.tmpl")).ExecuteTemplate(&text, a.template, page); err != nil {
		panic(err) // the files are the program's own, and the tests read them
	}
	return text.String()
}

// parameterXML is one <parameter>, escaped for XML.
type parameterXML struct {
	Name, Obsoletes  string
	UniqueGroup      string // OCF 1.1's word for unique
	Unique, Required int
	Deprecated       bool
	Reloadable       bool
	Getopt           string // the fence agents' command line
	Type, Default    string
	Short, Long      string
}

// entriesOf gives the entries of a parameter: one for each name that an agent with this template lists.
func entriesOf(p config.Parameter, template string) []parameterXML {
	e := parameterXML{Name: p.Name, Obsoletes: p.Old, Getopt: getopt(p, p.Name), Long: p.Long}
	e.Short = strings.ToUpper(p.Short[:1]) + p.Short[1:]
	e.Type, e.Default = content(p, template)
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
	if p.Equal != "" {
		equal := e
		equal.Name, equal.Getopt = p.Equal, getopt(p, p.Equal)
		entries = []parameterXML{equal.sameAs(p.Name), e.sameAs(p.Equal)}
	}
	if p.Old != "" && template == fenceTemplate {
		old := e
		old.Name, old.Obsoletes, old.Deprecated = p.Old, "", true
		entries = append(entries, old)
	}
	for n := range entries {
		e := &entries[n]
		if p.Unique && template == supervisorTemplate {
			e.UniqueGroup = e.Name
		}
		for _, text := range []*string{&e.Default, &e.Short, &e.Long} {
			*text = escape.Replace(*text)
		}
	}
	return entries
}

// sameAs says that another name means the same.
func (e parameterXML) sameAs(name string) parameterXML {
	e.Long = strings.TrimSuffix(e.Long, ".") + "; " + name + " is an alias."
	return e
}

var escape = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;")

// content gives the type and the default of a parameter as the agent's kind of metadata has them. A
// fence agent's switch has a default only if that is on, and only fence agents have a type for seconds.
func content(p config.Parameter, template string) (kind, value string) {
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

// getopt gives the options of a parameter as the fence agents' library writes them.
func getopt(p config.Parameter, name string) string {
	option := "--" + strings.ReplaceAll(name, "_", "-")
	if p.Letter != "" {
		option = fmt.Sprintf("-%s, %s", p.Letter, option)
	}
	if p.Kind != config.YesNo {
		option += fmt.Sprintf("=[%s]", p.Value)
	}
	return option
}
