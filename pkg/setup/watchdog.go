package setup

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/cluster"
)

const whyWatchdog = "Pacemaker calls no device after the watchdog, " +
	"so a supervisor records the host once that fencing completes"

// checkWatchdogs checks the compute hosts that fence themselves with sbd. A watchdog resets its machine, which then
// boots while its instances are being evacuated.
func (b *builder) checkWatchdogs() {
	nodes := slices.DeleteFunc(b.computeNodes(), func(node string) bool { return !cluster.ByWatchdog(b.cfg, node) })
	if len(nodes) == 0 {
		return
	}
	if !b.cfg.HasWatchdogFencing() {
		b.problem("%s: a fencing level uses the watchdog, but watchdog fencing is not enabled, so that level always "+
			"fails. Run sbd on all nodes and set %s, then run setup again",
			abridged(nodes), b.cfg.OptionName("stonith-watchdog-timeout"))
	}
	if !b.hasGate() {
		b.problem("%s: the watchdog reboots a host, so nova-compute would start during the evacuation. Install the "+
			"gate on each host (docs/configuring.md, \"The gate\"), set refence=no on %s, then run setup again",
			abridged(nodes), agentType)
	}
}
