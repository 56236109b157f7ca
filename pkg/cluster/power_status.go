package cluster

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/pacemaker"
	"github.com/nova-evac/nova-evac/pkg/timing"
)

// PowerStatus is what a machine's fence devices report about its power.
type PowerStatus int

// The states. Only ReportedOff is evidence that a fencing would take nobody's power.
const (
	PowerUnknown PowerStatus = iota
	ReportedOn
	ReportedOff
)

// statusTimeout limits a fence agent's action status. It is the usual timeout of a device's monitor, which asks the same.
const statusTimeout = timing.OperationTimeout

// PowerStatus asks the power devices of a node. It runs their agents itself, because 'stonith_admin --query' succeeds
// whether the power is on or off (seen on Pacemaker 3.0.0).
func (Recovery) PowerStatus(ctx context.Context, node string) (PowerStatus, error) {
	text, err := ReadCIB(ctx)
	if err != nil {
		return PowerUnknown, err
	}
	c, err := ParseWithAgents(ctx, text)
	if err != nil {
		return PowerUnknown, err
	}
	return AskPower(ctx, c, node), nil
}

// AskPower is Recovery.PowerStatus for a configuration that has been read.
func AskPower(ctx context.Context, c cibconfig.Config, node string) PowerStatus {
	return powerStatus(c, node, func(device cibconfig.Primitive) PowerStatus { return askDevice(ctx, device, node) })
}

// powerStatus returns the answer of the first fencing level that has one. A machine with two supplies is off only if
// both are, and a PDU feeds a machine that has shut down, so levels are not compared with each other.
func powerStatus(c cibconfig.Config, node string, ask func(cibconfig.Primitive) PowerStatus) PowerStatus {
	for _, level := range c.LevelsOf(node) {
		var answers []PowerStatus
		for _, id := range level.Devices {
			if device, _ := c.Primitive(id); c.KnowsPower(device) {
				answers = append(answers, ask(device))
			}
		}
		switch {
		case slices.Contains(answers, ReportedOn):
			return ReportedOn
		case len(answers) > 0 && !slices.Contains(answers, PowerUnknown):
			return ReportedOff
		}
	}
	return PowerUnknown
}

// askDevice runs a device's agent. The exit code 2 means both "off" and "bad arguments" (fence-agents, fencing.py), so
// the output has to agree.
func askDevice(ctx context.Context, device cibconfig.Primitive, node string) PowerStatus {
	const exitOff = 2
	input, usable := deviceRequest(ctx, device, node)
	if !usable {
		return PowerUnknown
	}
	switch out, _, code := pacemaker.RunAgent(ctx, statusTimeout, device.Type, input); {
	case code == 0 && bytes.Contains(out, []byte("Status: ON")):
		return ReportedOn
	case code == exitOff && bytes.Contains(out, []byte("Status: OFF")):
		return ReportedOff
	}
	return PowerUnknown
}

// deviceRequest is statusRequest for the agent that is installed.
func deviceRequest(ctx context.Context, device cibconfig.Primitive, node string) (input string, usable bool) {
	metadata, _, err := run(ctx, 0, "stonith_admin", "--metadata", "--agent", device.Type)
	input, usable = statusRequest(device, node, hostArgument(metadata))
	return input, usable && err == nil
}

// hostArgument returns the parameter in which Pacemaker passes the target to an agent by default, or "". Since
// 3.0.1 Pacemaker prefers plug, but the agents that have both take them for the same option (fence-agents, fencing.py).
func hostArgument(metadata []byte) string {
	agent, _ := cibconfig.ParseElement(metadata)
	for _, name := range []string{"port", "plug"} {
		if slices.ContainsFunc(agent.Find("parameters", "parameter"),
			func(p *cibconfig.Element) bool { return p.Attr("name") == name }) {
			return name
		}
	}
	return ""
}

// statusRequest returns an agent's standard input, with the parameters that Pacemaker would pass (make_args). usable is
// false if a value cannot be passed: it has several lines, or is kept by cibsecret.
func statusRequest(device cibconfig.Primitive, node, defaultHostArgument string) (input string, usable bool) {
	parameters := maps.Clone(device.Parameters)
	// An old configuration may set action=reboot, or option, its former name.
	maps.DeleteFunc(parameters, func(name, _ string) bool {
		name = strings.ToLower(strings.TrimSpace(name))
		return strings.HasPrefix(name, "pcmk_") || name == "action" || name == "option"
	})
	argument := cmp.Or(device.Parameters["pcmk_host_argument"], defaultHostArgument, "none")
	configured := cmp.Or(parameters[argument], parameters["plug"])
	if argument != "none" && (configured == "" || configured == "dynamic") {
		delete(parameters, "plug")
		parameters[argument] = device.Plug(node)
	}
	input = "nodename=" + node + "\n"
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		line := name + "=" + parameters[name]
		if strings.ContainsAny(line, "\r\n") || parameters[name] == "lrm://" {
			return "", false
		}
		input += line + "\n"
	}
	return input + "action=status\n", true
}
