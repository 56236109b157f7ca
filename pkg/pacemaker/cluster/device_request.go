package cluster

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// deviceRequest returns the standard input with which this controller's fencer would ask a device for a node's power.
// usable is false if that cannot be determined: with other parameters, the agent might report on another machine.
func deviceRequest(ctx context.Context, c cib.Config, device cib.Primitive, node string) (
	input string, usable bool) {
	device, _, err := resolveDevice(ctx, c, device, tools.SecretsDir)
	if err != nil {
		return "", false
	}
	return agentRequest(ctx, device, node)
}

// agentRequest is statusRequest for the agent that is installed. The device is a result of resolveDevice.
func agentRequest(ctx context.Context, device cib.Primitive, node string) (input string, usable bool) {
	metadata, _, err := run(ctx, 0, "stonith_admin", "--metadata", "--agent", device.Type)
	input, usable = statusRequest(device, node, hostArgument(metadata))
	return input, usable && err == nil
}

// hostArgument returns the parameter in which Pacemaker passes the target to an agent by default, or "". Since
// 3.0.1 Pacemaker prefers plug, but the agents that have both take them for the same option (fence-agents, fencing.py).
func hostArgument(metadata []byte) string {
	agent, _ := cib.ParseElement(metadata)
	for _, name := range []string{"port", "plug"} {
		if slices.ContainsFunc(agent.Find("parameters", "parameter"),
			func(p *cib.Element) bool { return p.Attr("name") == name }) {
			return name
		}
	}
	return ""
}

// statusRequest returns an agent's standard input, with the parameters that Pacemaker would pass (make_args). usable is
// false if a value cannot be passed, because it has several lines.
func statusRequest(device cib.Primitive, node, defaultHostArgument string) (input string, usable bool) {
	parameters := device.ParametersFor(node, defaultHostArgument)
	// An old configuration may set action=reboot, or option, its former name.
	maps.DeleteFunc(parameters, func(name, _ string) bool {
		name = strings.ToLower(strings.TrimSpace(name))
		return strings.HasPrefix(name, "pcmk_") || name == "action" || name == "option"
	})
	input = "nodename=" + node + "\n"
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		line := name + "=" + parameters[name]
		if strings.ContainsAny(line, "\r\n") {
			return "", false
		}
		input += line + "\n"
	}
	return input + "action=status\n", true
}
