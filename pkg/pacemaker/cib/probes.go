package cib

import (
	"cmp"
	"slices"
	"strings"
)

// This file knows the probes: resources that measure something on a node, and report it in a node attribute.

// probeAgents maps the types of the usual probes to their attributes, unless a parameter names another one (the agents'
// sources, in Pacemaker and resource-agents).
var probeAgents = map[string]func(Primitive) string{
	"ping":         func(Primitive) string { return "pingd" },
	"pingd":        func(Primitive) string { return "pingd" },
	"ethmonitor":   func(p Primitive) string { return "ethmonitor-" + p.Parameters["interface"] },
	"storage-mon":  func(p Primitive) string { return "#health-" + p.ID },
	"SysInfo":      func(Primitive) string { return "#health_disk" },
	"HealthCPU":    func(Primitive) string { return "#health-cpu" },
	"HealthIOWait": func(Primitive) string { return "#health-iowait" },
	"HealthSMART":  func(Primitive) string { return "#health-smart" },
}

// IsProbe reports whether the resource has the agent of one of the usual probes.
func (p Primitive) IsProbe() bool { return p.Class == "ocf" && probeAgents[p.Type] != nil }

// IsPing reports whether the resource is a probe that pings addresses.
func (p Primitive) IsPing() bool { return p.Class == "ocf" && (p.Type == "ping" || p.Type == "pingd") }

// Attribute returns the node attribute that the resource may set, or "". The agent of a site's own probe is unknown, so
// any resource may set the one that its parameter name or attribute names.
func (p Primitive) Attribute() string {
	if p.Class != "ocf" {
		return ""
	}
	named := cmp.Or(p.Parameters["attribute"], p.Parameters["name"])
	if named == "" && p.IsProbe() {
		return probeAgents[p.Type](p)
	}
	return named
}

// meta returns a meta attribute of a resource, of its clone, or the default. That of a group is not known.
func (c Config) meta(p Primitive, name string) string {
	clone, _ := c.Clone(p.Clone)
	return cmp.Or(p.Meta[name], clone.Meta[name], c.RscDefaults[name])
}

// IsStopped reports whether an operator has stopped a resource.
func (c Config) IsStopped(p Primitive) bool {
	return strings.EqualFold(c.meta(p, "target-role"), "stopped")
}

// IsUnmanaged reports whether an operator has unmanaged a resource, or has put it into maintenance.
func (c Config) IsUnmanaged(p Primitive) bool {
	return !IsTrue(cmp.Or(c.meta(p, "is-managed"), "true")) || IsTrue(c.meta(p, "maintenance"))
}

// IsPaused reports whether a resource is stopped or unmanaged, or has no recurring monitor that is enabled.
func (c Config) IsPaused(p Primitive) bool {
	recurs := func(o Operation) bool {
		interval, _ := Duration(o.Interval)
		return o.Name == "monitor" && interval > 0 && !o.Disabled
	}
	return c.IsStopped(p) || c.IsUnmanaged(p) || !slices.ContainsFunc(p.Operations, recurs)
}
