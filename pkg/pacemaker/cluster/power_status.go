package cluster

import (
	"cmp"
	"context"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// PowerStatus is what a machine's fence devices report about its power.
type PowerStatus int

// The states. Only ReportedOff is evidence that a fencing would take nobody's power.
const (
	// PowerUnknown: the devices cannot report the power, and may well be able to cut it.
	PowerUnknown PowerStatus = iota
	ReportedOn
	ReportedOff
	// PowerSilent: each way to cut the power has a device whose query has failed. The agents have the same exit code
	// for a refused login as for a timeout, and a cut would fail in both cases. A node with a cib.SharedPower
	// counts as silent too: its devices may describe another machine, and a cut must not be tried.
	PowerSilent
)

// IsReport reports whether a device has answered.
func (s PowerStatus) IsReport() bool { return s == ReportedOn || s == ReportedOff }

// UsualDeviceTime limits a fence agent's action status, unless the operator has raised a timeout of its device. It is the
// default timeout of a device's monitor, which asks the same.
const UsualDeviceTime = timing.OperationTimeout

// DeviceTime returns how long a device may take to report the power: as long as Pacemaker lets it monitor, report or cut.
// stonith-timeout does not count, because its default is a minute on every cluster.
func DeviceTime(c cib.Config, device cib.Primitive) time.Duration {
	monitor, _ := device.Operation("monitor")
	limit, _ := cib.Duration(cmp.Or(monitor.Timeout, c.OpDefaults["timeout"]))
	for _, parameter := range []string{"pcmk_monitor_timeout", "pcmk_status_timeout", "pcmk_off_timeout"} {
		raised, _ := c.DeviceTimeout(device.Parameters[parameter])
		limit = max(limit, raised)
	}
	return max(limit, UsualDeviceTime)
}

// PowerTime returns how long the slowest of a node's power devices may take to report the power, or 0 if none can.
func PowerTime(c cib.Config, node string) (longest time.Duration) {
	devices, _ := c.PowerDevices(node)
	for _, device := range devices {
		if c.KnowsPower(device) {
			longest = max(longest, DeviceTime(c, device))
		}
	}
	return longest
}

// PowerStatus asks the power devices of a node, one after the other. That may take minutes. It runs their agents itself,
// because 'stonith_admin --query' succeeds whether the power is on or off (seen on Pacemaker 3.0.0).
func (Recovery) PowerStatus(ctx context.Context, node string) (PowerStatus, error) {
	c, err := ReadWithAgents(ctx)
	if err != nil {
		return PowerUnknown, err
	}
	return powerStatus(c, node, func(device cib.Primitive) PowerStatus { return AskDevice(ctx, c, device, node) }), nil
}

// ReadWithAgents reads the configuration, with what ParseWithAgents adds.
func ReadWithAgents(ctx context.Context) (cib.Config, error) {
	text, err := ReadCIB(ctx)
	if err != nil {
		return cib.Config{}, err
	}
	return ParseWithAgents(ctx, text)
}

// powerStatus returns the report of the first fencing level that has one. A PDU feeds a machine that has shut down, so
// levels are not compared with each other. A device that cuts no power, such as kdump, counts neither way.
func powerStatus(c cib.Config, node string, ask func(cib.Primitive) PowerStatus) PowerStatus {
	if !c.SharedPower()[node].IsZero() {
		return PowerSilent
	}
	answers := map[string]func() PowerStatus{}
	devices, _ := c.PowerDevices(node)
	for _, device := range devices {
		answers[device.ID] = sync.OnceValue(func() PowerStatus { return ask(device) })
	}
	var levels []PowerStatus
	for _, level := range c.LevelsOf(node) {
		var devices []PowerStatus
		for _, id := range level.Devices {
			if answer := answers[id]; answer != nil {
				devices = append(devices, answer())
			}
		}
		if len(devices) == 0 {
			continue
		}
		status := LevelStatus(devices)
		if status.IsReport() {
			return status
		}
		levels = append(levels, status)
	}
	if len(levels) == 0 || slices.Contains(levels, PowerUnknown) {
		return PowerUnknown
	}
	return PowerSilent
}

// LevelStatus combines the answers of one level's devices. A cut needs all of them, and a machine with two supplies is
// off only if both are.
func LevelStatus(devices []PowerStatus) PowerStatus {
	for _, status := range []PowerStatus{PowerSilent, ReportedOn, PowerUnknown} {
		if slices.Contains(devices, status) {
			return status
		}
	}
	return ReportedOff
}

// AskDevice runs the agent of one device, and returns what it reports about a node's power.
func AskDevice(ctx context.Context, c cib.Config, device cib.Primitive, node string) PowerStatus {
	// The plugins of Linux-HA, such as external/ipmi, are no programs.
	if _, err := exec.LookPath(device.Type); err != nil || !c.KnowsPower(device) {
		return PowerUnknown
	}
	input, usable := deviceRequest(ctx, c, device, node)
	if !usable && ctx.Err() != nil {
		return PowerSilent
	}
	if !usable {
		return PowerUnknown
	}
	out, _, code := tools.RunAgent(ctx, DeviceTime(c, device), device.Type, input)
	switch status := reportOf(out, code); {
	case status.IsReport():
		return status
	case code == 0, code == exitOff, lacksStatus(ctx, device.Type):
		return PowerUnknown
	}
	return PowerSilent
}

// lacksStatus reports whether an agent's metadata has actions, and status is not among them.
func lacksStatus(ctx context.Context, agent string) bool {
	actions := Pacemaker{}.FenceActions(ctx, []string{agent})[agent]
	return len(actions) > 0 && !slices.Contains(actions, "status")
}
