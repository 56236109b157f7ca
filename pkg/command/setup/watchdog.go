package setup

import (
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

const whyWatchdog = "Pacemaker calls no device after the watchdog"

// checkWatchdogs checks the compute hosts that have a fencing level with the watchdog.
func (b *builder) checkWatchdogs() {
	var members, remotes []string
	for _, node := range b.computeNodes() {
		switch {
		case !b.cfg.HasWatchdogLevel(node):
		case b.cfg.IsMember(node):
			members = append(members, node)
		default:
			remotes = append(remotes, node)
		}
	}
	if len(remotes) > 0 { // a problem would fail the upgrade of a site that has such levels
		b.note("%s: a fencing level relies on the watchdog, but sbd does not reset a remote node that is cut off. "+
			"nova-evac treats that level as a failed fencing. Replace it with a BMC or a switched PDU. %s",
			abridged(remotes), cib.OutletAdvice)
	}
	if disabled := lists.Without(members, b.cfg.SelfFences); len(disabled) > 0 {
		b.problem("%s: a fencing level uses the watchdog, but watchdog fencing is not enabled there, so that level "+
			"always fails. Run sbd on these nodes and set %s, then run setup again",
			abridged(disabled), b.cfg.OptionName("stonith-watchdog-timeout"))
	}
	if len(members) > 0 && !b.allowsEarlyBoot() {
		b.problem("%s: the watchdog reboots a host, so nova-compute would start during the evacuation. Install the "+
			"gate on each host (docs/configuring.md, \"The gate\"), set refence=no on %s, then run setup again",
			abridged(members), agentType)
	}
}

// wouldRelyOnWatchdog reports whether a remote node has only its watchdog, and the hook does not cover the node yet.
func (b *builder) wouldRelyOnWatchdog(node, hookID string) bool {
	hook, exists := b.cfg.Primitive(hookID)
	isCovered := exists && (hook.HasTarget(node) || hook.HostCheck() != cib.CheckStatic)
	return !isCovered && b.cfg.HasRemoteWatchdog(node) && len(b.powerDevicesOf(node)) == 0
}
