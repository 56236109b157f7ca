package ocf

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config"
)

// The older agents that nova-evac replaces. It can be invoked under their names, so that a cluster's configuration need
// not change. docs/reference/older-agents.md lists the differences.
var (
	FenceCompute = Agent{
		Name:  "fence_compute",
		Short: "Fence hook of nova-evac, a drop-in replacement for fence_compute",
		Long: "This is nova-evac, installed as fence_compute. It does not control power. Use it after the device " +
			"that cuts the power. It records that the compute host is off, and marks it as down in Nova. The " +
			"NovaEvacuate resource then evacuates the host's instances.",
		Automatic:  true,
		Parameters: olderFenceParameters(fenceComputeDefaults),
		defaults:   fenceComputeDefaults,
		template:   fenceTemplate,
	}
	// Resources with requires=unfencing wait for `on` to finish. nova-compute is one of them, and must not start before
	// the instances have moved off its host.
	fenceComputeDefaults = map[string]string{"on_wait": "30"}

	FenceEvacuate = Agent{
		Name:  "fence_evacuate",
		Short: "Fence agent of nova-evac, a drop-in replacement for fence_evacuate",
		Long: "This is nova-evac, installed as fence_evacuate. It triggers the evacuation of a compute host that is " +
			"already down and disabled in Nova. It does not control power, and does not prove that the host is off.",
		RequiresDown: true,
		Parameters:   olderFenceParameters(fenceEvacuateDefaults, "record_only", "on_wait"),
		defaults:     fenceEvacuateDefaults,
		template:     fenceTemplate,
	}
	fenceEvacuateDefaults = map[string]string{"action": "reboot"}

	NovaEvacuate = Agent{
		Name:       "NovaEvacuate",
		Parameters: olderSupervisorParameters(),
		defaults:   config.WithoutMonitors,
		template:   supervisorTemplate,
	}
)

// olderSupervisorParameters returns the parameters of NovaEvacuate.
func olderSupervisorParameters() []config.Parameter {
	var parameters []config.Parameter
	for _, p := range config.Offered(config.OCFAgent...) {
		p.Default = cmp.Or(config.WithoutMonitors[p.Name], p.Default)
		parameters = append(parameters, p)
	}
	return append(parameters, noSharedStorage)
}

// olderFenceParameters returns the parameters of an older fence agent: the hook's, minus those in except, followed by
// compatibilityParameters.
func olderFenceParameters(defaults map[string]string, except ...string) []config.Parameter {
	var parameters []config.Parameter
	for _, p := range config.Offered(config.FenceAgent...) {
		if slices.Contains(except, p.Name) {
			continue
		}
		p.Default = cmp.Or(defaults[p.Name], p.Default)
		// The older agents also list these two names with a dash.
		if p.Name == "user_domain" || p.Name == "project_domain" {
			p.DeprecatedAlias = strings.ReplaceAll(p.Name, "_", "-")
		}
		parameters = append(parameters, p)
	}
	return append(parameters, compatibilityParameters...)
}

const noEffect = "no effect"

// compatibilityParameters are those that fence agents inherit from their library, and those whose job Nova or nova-evac
// now does.
var compatibilityParameters = []config.Parameter{
	{Name: "compute_domain", DeprecatedAlias: "compute-domain", Placeholder: "domain",
		Short: "alias of domain", Long: "An alias of domain."},
	{Name: "password_script", DeprecatedAlias: "passwd_script", Letter: "S", Placeholder: "script",
		Short: "command that prints the password",
		Long: "A command that prints the password, used if no password is set. It runs without a shell, " +
			"with a timeout of 3 seconds."},
	{Name: "instance_filtering", Kind: config.YesNo, Default: "yes", Short: noEffect,
		Long: "Has no effect: the resource's parameters select the instances to evacuate."},
	noSharedStorage,
	{Name: "quiet", Letter: "q", Kind: config.YesNo, Short: noEffect, Long: "Has no effect."},
	{Name: "verbose_level", Kind: config.Number, Placeholder: "level", Short: noEffect, Long: "Has no effect."},
	{Name: "debug_file", DeprecatedAlias: "debug", Letter: "D", Placeholder: "debugfile",
		Short: noEffect, Long: "Has no effect: messages go to standard error, which Pacemaker logs."},
	{Name: "version", Letter: "V", Kind: config.YesNo, Short: "print the version",
		Long: "Print the version and exit."},
	{Name: "help", Letter: "h", Kind: config.YesNo, Short: "print the help", Long: "Print the help and exit."},
	{Name: "plug_separator", Default: ",", Placeholder: "char", Short: noEffect,
		Long: "Has no effect: each call is for one host."},
	{Name: "separator", Letter: "C", Default: ",", Placeholder: "char", Short: noEffect,
		Long: "Has no effect: the list is for Pacemaker, which expects a comma."},
	{Name: "delay", Kind: config.Seconds, Default: "0", Placeholder: "seconds", Short: noEffect,
		Long: "Has no effect: the power is off before this agent is called."},
	{Name: "disable_timeout", Placeholder: "true/false", Short: noEffect,
		Long: "Has no effect: nova_timeout limits the requests to Nova."},
	{Name: "login_timeout", Kind: config.Seconds, Default: "5", Placeholder: "seconds", Short: noEffect,
		Long: "Has no effect: see nova_timeout."},
	{Name: "power_timeout", Kind: config.Seconds, Default: "20", Placeholder: "seconds", Short: noEffect,
		Long: "Has no effect: see nova_timeout."},
	{Name: "power_wait", Kind: config.Seconds, Default: "0", Placeholder: "seconds", Short: noEffect,
		Long: "Has no effect."},
	{Name: "shell_timeout", Kind: config.Seconds, Default: "180", Placeholder: "seconds", Short: noEffect,
		Long: "Has no effect: see nova_timeout."},
	{Name: "stonith_status_sleep", Kind: config.Seconds, Default: "1", Placeholder: "seconds", Short: noEffect,
		Long: "Has no effect."},
	{Name: "retry_on", Kind: config.Number, Default: "1", Placeholder: "attempts", Short: noEffect,
		Long: "Has no effect: Pacemaker retries failed actions."},
}

var noSharedStorage = config.Parameter{Name: "no_shared_storage", Kind: config.YesNo, Short: noEffect,
	Long: "Has no effect: Nova detects whether a disk is on shared storage."}

// WithDefaults returns a copy of parameters, completed with the defaults that are specific to the agent.
func (a Agent) WithDefaults(parameters map[string]string) map[string]string {
	given, set := map[string]string{}, config.Canonicalize(parameters)
	maps.Copy(given, parameters)
	for name, value := range a.defaults {
		if set[name] == "" {
			given[name] = value
		}
	}
	return given
}
