package hostmonitor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file names the nodes that Pacemaker could not fence, because their power devices fail or are shared.

// deviceGrace is how long the devices fail before their node is named. That is several of their monitors, and longer than
// a BMC takes to restart.
const deviceGrace = 5 * time.Minute

// deviceMemory is what a Monitor has observed of one node's power devices.
type deviceMemory struct {
	// fenceableAt is when the CIB last showed a way to cut the node's power; zero if it never has.
	fenceableAt time.Time
	// devicesFail is true while it shows none, as it has since devicesFailSince.
	devicesFail      bool
	devicesFailSince time.Time
	// agentError is the error of explainedDevice.
	explainedDevice, agentError string
}

// noteDevices follows the node's devices in a CIB that was read at readAt. The CIB dates their failure, so that all
// supervisors name the node together, also after their restart. Their own observations limit the error of that clock.
func (h host) noteDevices(readAt time.Time) {
	failure := h.cover.Unfenceable
	switch {
	case failure.IsZero():
		h.deviceMemory = deviceMemory{fenceableAt: readAt}
		return
	case h.devicesFail:
		return
	case failure.Since.After(h.now), failure.Stopped && !h.final:
		h.devicesFailSince = h.now
	case failure.Since.Before(h.fenceableAt):
		h.devicesFailSince = h.fenceableAt
	default:
		h.devicesFailSince = failure.Since
	}
	h.devicesFail = true
}

// isUnfenceable reports whether the node is to be named for its devices. An operator who disarms it may be at work on them.
func (h host) isUnfenceable() bool {
	hasFailedForLong := h.devicesFail && h.now.Sub(h.devicesFailSince) >= deviceGrace
	return (hasFailedForLong || h.sharesPower()) && !h.disarmed && !h.fencingOff
}

// unfenceableControllers returns those that are online, and no compute hosts. If one failed, every recovery would wait for
// its fencing.
func (f Facts) unfenceableControllers() []host {
	if !f.hasFailingDevices() && !f.hasSharedPower() {
		return nil
	}
	return slices.DeleteFunc(f.nodes(), func(h host) bool {
		return !h.cover.Member || h.isComputeHost() || !h.node.Online || !h.isUnfenceable()
	})
}

// allUnfenceable returns the compute hosts that are in use, if none of them can be fenced. Their monitors run at different
// moments, so the grace period of the first one counts for all.
func allUnfenceable(hosts []host) []host {
	inUse := lists.Without(hosts, func(h host) bool { return h.disarmed || h.isUnused() })
	canBeFenced := func(h host) bool { return !h.devicesFail && !h.sharesPower() }
	if slices.ContainsFunc(inUse, canBeFenced) || !slices.ContainsFunc(inUse, host.isUnfenceable) {
		return nil
	}
	return inUse
}

// hasFailingDevices reports whether the CIB has to be watched. A monitor's alert reaches only one controller.
func (f Facts) hasFailingDevices() bool {
	return slices.ContainsFunc(f.nodeNames(), func(node string) bool { return f.memoryOf(node).devicesFail })
}

// explainDevices gets the agents' errors that the messages quote, once for each failure. Hosts that share a message share
// the error of the first, so the BMCs get a few requests however many fail.
func (m *Monitor) explainDevices(ctx context.Context) {
	if m.Recovery == nil || !m.facts.hasFailingDevices() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	hosts := m.facts.hosts()
	quoted := allUnfenceable(hosts)
	quoted = quoted[:min(len(quoted), 1)]
	if len(quoted) == 0 {
		named := slices.DeleteFunc(hosts, func(h host) bool { return h.classify().condition != unfenceable })
		quoted = slices.Concat(quotedOf(named), quotedOf(m.facts.unfenceableControllers()))
	}
	for _, h := range quoted {
		if f := h.cover.Unfenceable; f.Device != h.explainedDevice && f.Reason == "" && !f.Stopped && !h.sharesPower() {
			h.explainedDevice, h.agentError = f.Device, m.Recovery.AgentError(ctx, f.Device, h.name)
		}
	}
}

// quotedOf returns those of the hosts with one condition whose details appear in its messages.
func quotedOf(hosts []host) []host {
	if len(hosts) >= manyHosts {
		return hosts[:1]
	}
	return hosts
}

// deviceProblem describes the failure of the node's last way to cut its power, and its remedy.
func (h host) deviceProblem() (problem, action string) {
	if h.sharesPower() {
		return h.cover.SharedPower.String() + ".", correctSharedPower + "."
	}
	f := h.cover.Unfenceable
	if f.Stopped {
		return "The fence device " + f.Device + " is stopped.",
			"Start it: crm_resource --meta -r " + f.Device + " -p target-role -v Started"
	}
	problem = "The monitor of " + f.Device + " fails on " + f.On
	if reason := cmp.Or(f.Reason, h.agentError); reason != "" {
		problem += " (" + record.Foreign(reason) + ")"
	}
	return problem + ".", "Check the device's password, address and network. This ends when its monitor succeeds."
}

// cannotBeFenced reports compute hosts, or controllers, whose devices fail.
func (s subject) cannotBeFenced() record.Message {
	problem, action := s[0].deviceProblem()
	next := "If it fails, its instances stay down until you confirm that it is off."
	if !s[0].isComputeHost() {
		next = "If this controller fails, all recoveries wait until you confirm that it is off."
	}
	return record.Message{Reason: record.ReasonUnprotected,
		Problem: fmt.Sprintf("The cluster cannot fence %s. %s", s, problem), Next: next, Action: action}
}

// noHostCanBeFenced returns the one entry of status for the result of allUnfenceable. Unlike other entries of its phase,
// it pages.
func noHostCanBeFenced(hosts []host) status.Host {
	problem, action := hosts[0].deviceProblem()
	entry := entryForAll(status.Unfenceable, hosts[0].now, record.Message{Reason: record.ReasonUnprotected,
		Problem: "The cluster cannot fence any compute host. " + problem,
		Next:    "A host that fails is not evacuated.", Action: action})
	entry.Urgency = record.ActionRequired
	return entry
}
