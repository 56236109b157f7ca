package cib

import (
	"slices"
	"strings"
)

// Watchdog is the ID of Pacemaker's built-in fence device for nodes with sbd; a fence_watchdog resource has the same
// ID. Pacemaker only waits for stonith-watchdog-timeout, then completes the whole fencing as a success without
// calling the level's remaining devices (remote_op_watchdog_done in daemons/fenced/fenced_remote.c; seen on 2.1.5).
const Watchdog = "watchdog"

// HasWatchdogLevel reports whether any fencing level of a node includes the Watchdog device.
func (c Config) HasWatchdogLevel(node string) bool {
	return slices.ContainsFunc(c.LevelsOf(node), func(l Level) bool { return slices.Contains(l.Devices, Watchdog) })
}

// SelfFences reports whether the cluster relies on a node's watchdog to reset it (Pacemaker Explained,
// stonith-watchdog-timeout). That is true of all nodes, unless a Watchdog device lists some. have-watchdog says nothing
// about the listed nodes, because it only shows whether the cluster's coordinator runs sbd.
func (c Config) SelfFences(node string) bool {
	timeout := c.Property("stonith-watchdog-timeout")
	if wait, _ := Duration(timeout); wait <= 0 && !strings.HasPrefix(timeout, "-") {
		return false
	}
	if device, exists := c.Primitive(Watchdog); exists && device.HostCheck() == CheckStatic {
		return device.HasTarget(node)
	}
	return IsTrue(c.Property("have-watchdog"))
}

// HasRemoteWatchdog reports whether Pacemaker may count a remote node as fenced just because its watchdog timeout has
// expired. The node may then still run: sbd never sees the cluster from a remote node, and feeds the watchdog for as long
// as pacemaker-remoted exists (seen with sbd 1.5.2 and Pacemaker 2.1.5).
func (c Config) HasRemoteWatchdog(node string) bool {
	fallsBack := c.SelfFences(node) && len(c.LevelsOf(node)) == 0
	return (fallsBack || c.HasWatchdogLevel(node)) && !c.IsMember(node)
}
