package cluster

import (
	"bytes"
	"context"
	"slices"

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
	return powerStatus(c, node, func(device cibconfig.Primitive) PowerStatus { return askDevice(ctx, c, device, node) })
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
func askDevice(ctx context.Context, c cibconfig.Config, device cibconfig.Primitive, node string) PowerStatus {
	const exitOff = 2
	input, usable := deviceRequest(ctx, c, device, node)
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
