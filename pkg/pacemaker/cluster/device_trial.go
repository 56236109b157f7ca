package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// DeviceParameters returns the parameters that this controller's fencer has for a device of c. They may include
// passwords.
func DeviceParameters(ctx context.Context, c cib.Config, device cib.Primitive) (map[string]string, error) {
	device, _, err := resolveDevice(ctx, c, device, tools.SecretsDir)
	return device.Parameters, err
}

// ErrNoStatus is the failure of an agent whose action status succeeds, but prints no power status.
var ErrNoStatus = errors.New("it has reported no status")

// AgentMetadata runs a fence agent for its metadata, which needs no Pacemaker. It returns nothing if that fails.
func AgentMetadata(ctx context.Context, agent string) []byte {
	metadata, _, _ := tools.RunAgent(ctx, UsualDeviceTime, agent, "action=metadata\n")
	return metadata
}

// TryDevice asks a device that the cluster does not have yet for a node's power. Its error quotes no secret.
func TryDevice(ctx context.Context, c cib.Config, device cib.Primitive, node string) (PowerStatus, error) {
	input, usable := statusRequest(device, node, hostArgument(AgentMetadata(ctx, device.Type)))
	if !usable {
		return PowerUnknown, fmt.Errorf("%s cannot be run with these parameters", device.Type)
	}
	out, stderr, code := tools.RunAgent(ctx, DeviceTime(c, device), device.Type, input)
	if status := reportOf(out, code); status.IsReport() {
		return status, nil
	}
	if code == 0 {
		return PowerUnknown, fmt.Errorf("%s: %w", device.Type, ErrNoStatus)
	}
	said := agentError(string(stderr), secretsOf(ctx, device))
	return PowerUnknown, fmt.Errorf("%s: %s", device.Type, cmp.Or(said, fmt.Sprint("it has exited with ", code)))
}

// FailureOf returns the failure of a fence device that works on no controller, or else the zero value.
func FailureOf(c cib.Config, device cib.Primitive) DeviceFailure {
	return failureOf(c, device, Results(c.Status))
}

// exitOff is an agent's exit code both for "off" and for bad arguments (fence-agents, fencing.py).
const exitOff = 2

// reportOf returns the report of an agent's action status, or PowerUnknown. The output has to agree with the exit code.
func reportOf(out []byte, code int) PowerStatus {
	switch {
	case code == 0 && bytes.Contains(out, []byte("Status: ON")):
		return ReportedOn
	case code == exitOff && bytes.Contains(out, []byte("Status: OFF")):
		return ReportedOff
	}
	return PowerUnknown
}
