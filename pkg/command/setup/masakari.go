package setup

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// MasakariFlag is the flag with which an operator states that Masakari's host monitor is stopped. No API shows that.
const MasakariFlag = "masakari-monitor-stopped"

// hostMonitors are the agents and services of Masakari that have a host evacuated once Pacemaker counts it as fenced.
var hostMonitors = []string{"masakari-hostmonitor", "masakari-host-monitor", "nova-host-alerter"}

func isHostMonitor(p cib.Primitive) bool {
	return slices.Contains(hostMonitors, strings.TrimSuffix(p.Type, ".service"))
}

// NeedsMasakari reports whether New uses Input.Masakari. It does in a first setup, unless the operator has stated that the
// host monitor is stopped.
func (in Input) NeedsMasakari() bool {
	isComplete := len(in.Cluster.OfType(hookType)) > 0 && len(in.Cluster.OfType(agentType)) > 0
	return !isComplete && !in.MasakariMonitorStopped
}

// rejectMasakari blocks a first setup if Masakari may evacuate the same hosts.
func (b *builder) rejectMasakari() {
	if !b.NeedsMasakari() {
		return
	}
	if evidence := b.masakariEvidence(); evidence != "" {
		b.block("%s. If both Masakari and nova-evac evacuate, instances can run on two hosts (split brain). Stop "+
			"masakari-hostmonitor on every machine, then run setup again with --%s", evidence, MasakariFlag)
	}
}

// masakariEvidence returns why Masakari's host monitor may be running, as a sentence without its period, or "".
func (b *builder) masakariEvidence() string {
	isOutside := func(s nova.Service) bool {
		return !slices.ContainsFunc(b.computes, func(c compute) bool { return c.host == s.Host })
	}
	active, maybeActive := nova.MasakariOverlap(lists.Without(b.Services, isOutside), b.Masakari)
	monitor := slices.IndexFunc(b.cfg.Primitives, isHostMonitor)
	switch {
	case len(active) > 0:
		return "Masakari has recently reported or disabled " + abridged(active)
	case len(maybeActive) > 0:
		return "Masakari has " + abridged(maybeActive) + " in a failover segment"
	case monitor >= 0:
		return "The resource " + b.cfg.Primitives[monitor].ID + " reports failed hosts to Masakari"
	case b.MasakariErr != nil:
		return "The catalogue lists Masakari, but its hosts cannot be read (" + b.MasakariErr.Error() + ")"
	}
	return ""
}
