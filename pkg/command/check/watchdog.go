package check

import (
	"slices"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// checkWatchdogLevel checks a level in which a host fences itself. hookAt is the position of its hook, or -1.
func (ck *checker) checkWatchdogLevel(c cib.Config, n node, level cib.Level, where string, hookAt int) {
	const removeHook = "remove the hook from this level: " +
		"a supervisor records the host when the watchdog timeout has expired"
	switch {
	case hookAt >= 0 && hookAt < slices.Index(level.Devices, cib.Watchdog):
		ck.add(Broken, Level, n.name,
			where+" calls the hook before the watchdog has reset the host: "+
				"a running host may be evacuated (split brain)", removeHook)
	case n.remote:
		ck.add(Broken, Watchdog, n.name,
			where+" relies on a watchdog, but sbd does not reset a remote node that is cut off. "+
				"Pacemaker then counts a running host as fenced, and nova-evac waits for an operator",
			"replace this level with a BMC or a switched PDU, followed by the hook. "+cib.OutletAdvice)
	case hookAt >= 0:
		ck.add(Broken, Level, n.name, where+" has the hook after the watchdog, where Pacemaker never calls it",
			removeHook)
	case !c.SelfFences(n.name):
		ck.add(Broken, Level, n.name, where+" always fails: watchdog fencing is not enabled for this node",
			"run sbd on it, set "+c.OptionName("stonith-watchdog-timeout")+", and list it in the watchdog device, if any")
	case n.hook == "":
		ck.add(Broken, Level, n.name, where+" fences a host that no hook names: it is neither recorded nor evacuated",
			"add "+n.name+" to pcmk_host_map of the hook")
	case c.MaySpare(n.name):
		ck.add(Broken, Level, n.name,
			where+" follows a level that may spare the host. Both report success, so the host is not recorded",
			"remove this host's level with "+ocf.Patience.Name+": its watchdog resets it anyway")
	}
}

// checkWatchdogRefence checks that full members which fence themselves may reach their gate. It returns false if there
// are no such hosts.
func (ck *checker) checkWatchdogRefence(c cib.Config, nodes []node, refence bool) bool {
	var names []string
	for _, n := range nodes {
		if !n.remote && c.HasWatchdogLevel(n.name) {
			names = append(names, n.name)
		}
	}
	if len(names) > 0 && refence {
		ck.add(Broken, Gate, hostname.Abridged(names, hostname.MaxNamed),
			"The watchdog reboots a host, so nova-compute would start during the evacuation. "+
				"That needs the gate, and refence=no: a watchdog cannot keep a host off",
			"install the gate (docs/configuring.md, \"The gate\"), then set refence=no on "+ocf.Supervisor.Name)
	}
	return len(names) > 0
}
