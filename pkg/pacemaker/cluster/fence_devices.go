package cluster

import (
	"cmp"
	"context"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file finds the nodes that Pacemaker could not fence, from the results of its own monitors.

// DeviceFailure describes a power device that does not work. The zero value is none.
type DeviceFailure struct {
	Device string
	// Stopped is true if an operator has stopped the device, so that Pacemaker does not use it.
	Stopped bool
	// On is the controller where it has last failed, and Since when it began to, by that clock. Both are zero for a
	// stopped device.
	On    string
	Since time.Time
	// Reason is Pacemaker's exit reason. It has one for a timeout, and none for an agent's error (seen on 2.1.5 and 3.0.0).
	Reason string
}

// IsZero reports whether there is no failure.
func (f DeviceFailure) IsZero() bool { return f.Device == "" }

// deviceFailures returns the failures of the power devices and of those that must succeed before them, by their IDs.
func deviceFailures(c cib.Config, results map[string]map[string]Result) map[string]DeviceFailure {
	failures := map[string]DeviceFailure{}
	for _, device := range c.Primitives {
		if !c.CutsPower(device) && device.Type != cib.Rejoin {
			continue
		}
		if f := failureOf(c, device, results); !f.IsZero() {
			failures[device.ID] = f
		}
	}
	return failures
}

// failureOf returns the failure of a device that works on no controller. With on-fail=ignore it stays started, and
// Pacemaker records only the first of a series of failed monitors. Otherwise it is stopped after its last failed start.
func failureOf(c cib.Config, device cib.Primitive, results map[string]map[string]Result) DeviceFailure {
	if c.IsStopped(device) {
		return DeviceFailure{Device: device.ID, Stopped: true}
	}
	newest := DeviceFailure{Device: device.ID}
	hasFailed := false
	for _, controller := range c.Members() {
		r := results[controller][device.ID]
		if r.Action != "" && r.Runs() && r.Code == 0 {
			return DeviceFailure{}
		}
		hasFailed = hasFailed || r.Failure != ""
		if !r.probe && r.at.After(newest.Since) {
			newest.On, newest.Since, newest.Reason = controller, r.at, r.Reason
		}
	}
	if !hasFailed {
		return DeviceFailure{}
	}
	return newest
}

// powerPaths returns the ways to cut a node's power, each as the devices that all have to work. A full member's
// watchdog is a way that needs none. Pacemaker falls back to it only for a node without fencing levels.
func powerPaths(c cib.Config, node string) (paths [][]string) {
	devices, candidates := c.PowerDevices(node)
	ids, levels := cib.IDs(append(devices, candidates...)), c.LevelsOf(node)
	resetsItself := c.SelfFences(node) && c.IsMember(node)
	for _, level := range levels {
		needed := among(level.Devices, ids)
		if slices.Contains(level.Devices, cib.Watchdog) && resetsItself {
			paths = append(paths, nil)
		} else if len(needed) > 0 {
			paths = append(paths, append(needed, among(level.Devices, cib.IDs(c.OfType(cib.Rejoin)))...))
		}
	}
	if len(levels) > 0 {
		return paths
	}
	for _, id := range ids {
		paths = append(paths, []string{id})
	}
	if resetsItself {
		paths = append(paths, nil)
	}
	return paths
}

// among returns the devices that are also in all.
func among(devices, all []string) []string {
	return lists.Filter(devices, func(id string) bool { return slices.Contains(all, id) })
}

// unfenceable returns the value of Cover.Unfenceable.
func unfenceable(c cib.Config, failures map[string]DeviceFailure, node string) (last DeviceFailure) {
	if len(failures) == 0 {
		return DeviceFailure{}
	}
	for _, path := range powerPaths(c, node) {
		n := slices.IndexFunc(path, func(id string) bool { return !failures[id].IsZero() })
		if n < 0 {
			return DeviceFailure{}
		}
		if f := failures[path[n]]; last.IsZero() || f.Since.After(last.Since) {
			last = f
		}
	}
	return last
}

// AgentError asks a device once for a node's power, and returns the agent's error without any secret, or "" if it has
// none. Pacemaker writes that error only to the log of one controller.
func (Recovery) AgentError(ctx context.Context, id, node string) string {
	c, err := ReadConfig(ctx)
	device, exists := c.Primitive(id)
	if err != nil || !exists {
		return ""
	}
	device, secrets, err := resolveDevice(ctx, c, device, tools.SecretsDir)
	if err != nil {
		return ""
	}
	input, usable := agentRequest(ctx, device, node)
	if !usable {
		return ""
	}
	_, stderr, _ := tools.RunAgent(ctx, DeviceTime(c, device), device.Type, input)
	return agentError(string(stderr), append(secrets, secretsOf(ctx, device)...))
}

// errorLine matches an error of the agents' common library, after its timestamp (fence-agents, fencing.py).
var errorLine = regexp.MustCompile(`(?m)\bERROR:(?:root:)? *(.*\S)`)

// agentError returns the first error in an agent's standard error. The other lines may quote its command.
func agentError(stderr string, secrets []string) string {
	match := errorLine.FindStringSubmatch(stderr)
	if match == nil {
		return ""
	}
	text := match[1]
	// One secret may contain another.
	for _, secret := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return text
}

var secretParameter = regexp.MustCompile(`pass|secret|token|key|community`)

// secretsOf returns the values of a device's parameters that may be secret. A script stands for its output, which the
// agent gets in the same way.
func secretsOf(ctx context.Context, device cib.Primitive) (secrets []string) {
	for name, value := range device.Parameters {
		if !secretParameter.MatchString(name) {
			continue
		}
		if strings.HasSuffix(name, "script") {
			script := exec.CommandContext(ctx, "sh", "-c", value)
			script.WaitDelay = time.Second
			out, _ := script.Output() // if it prints nothing, there is nothing to hide
			value = strings.TrimSpace(string(out))
		}
		secrets = append(secrets, value)
	}
	return secrets
}
