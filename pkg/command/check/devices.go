package check

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// checkSharedPower reports nodes whose fencing would switch the same machine.
func (ck *checker) checkSharedPower(c cib.Config) {
	for _, shared := range c.SharedPowerPairs() {
		ck.add(Broken, Power, shared.Node+", "+shared.OtherNode,
			shared.String()+": fencing one node may power off the other, and neither is evacuated",
			"correct the address or plug that is wrong")
	}
}

// checkReliability reports power devices that fence too little, or too much.
func (ck *checker) checkReliability(c cib.Config, h computeHosts) {
	for _, p := range c.Primitives {
		if flaw := p.Unreliable(); flaw != "" {
			ck.add(Warning, Power, p.ID,
				"Its agent "+p.Type+" "+flaw+": a machine that it has fenced may still be running",
				"fence through the machine's BMC instead (fence_ipmilan, fence_redfish)")
		}
	}
	if c.MayFenceEachOther() && slices.ContainsFunc(h.nodes, func(n node) bool { return !n.remote }) {
		ck.add(Warning, Power, strings.Join(c.Members(), ", "),
			"If the link between the two nodes fails, they fence each other simultaneously, "+
				"unless there is a quorum device",
			"set pcmk_delay_base="+cib.FenceDelay+" on the fence device of the node that should survive")
	}
}

// checkRetries reports power devices that Pacemaker gives up on too soon, or retries while a fallback waits.
func (ck *checker) checkRetries(c cib.Config, h computeHosts) {
	var computes []string
	for _, n := range h.nodes {
		computes = append(computes, n.name)
	}
	unset, delaying := map[string][]string{}, map[string][]string{} // devices, by parameter
	for _, r := range c.Retries(computes, c.Reboots()) {
		switch {
		case r.DelaysFallback(), r.HasFallback && r.Value() != r.Recommended():
			delaying[r.Parameter] = append(delaying[r.Parameter], r.Device.ID)
		case !r.HasFallback && r.Value() == "":
			unset[r.Parameter] = append(unset[r.Parameter], r.Device.ID)
		}
	}
	for _, parameter := range slices.Sorted(maps.Keys(unset)) {
		ids := unset[parameter]
		ck.add(Hint, Power, soleName(ids),
			"Pacemaker tries "+abridged(ids)+
				" only twice: a device that is busy for two seconds can delay an evacuation by a minute",
			"set "+parameter+"="+cib.FenceRetries+"; 'nova-evac setup' does that")
	}
	for _, parameter := range slices.Sorted(maps.Keys(delaying)) {
		ids := delaying[parameter]
		ck.add(Hint, Power, soleName(ids),
			"The retries of "+abridged(ids)+" delay the next fencing level",
			"set "+parameter+"="+cib.SingleAttempt+" on all devices but those of the last level")
	}
}

// checkRestarts reports power devices that Pacemaker restarts while their BMC is unreachable.
func (ck *checker) checkRestarts(c cib.Config) {
	var ids []string
	for _, p := range c.Primitives {
		if !c.RestartProtection(p).Complete() {
			ids = append(ids, p.ID)
		}
	}
	if len(ids) > 0 {
		ck.add(Hint, Power, soleName(ids),
			"Pacemaker may restart "+abridged(ids)+
				" while the device is unreachable: each attempt delays the fencing of other hosts",
			"set on-fail=ignore for start and monitor, and "+cib.Stickiness+"=1; 'nova-evac setup' does that")
	}
}

// checkExpiringFailures reports power devices whose ignored failures expire. Pacemaker records only the first of a series
// of failed monitors, so nothing shows an unreachable device afterwards.
func (ck *checker) checkExpiringFailures(c cib.Config) {
	var ids []string
	for _, p := range c.Primitives {
		expiry, _ := cib.Duration(cmp.Or(p.Meta["failure-timeout"], c.RscDefaults["failure-timeout"]))
		if expiry > 0 && p.IsFenceDevice() && c.RestartProtection(p).IgnoresFailures() {
			ids = append(ids, p.ID)
		}
	}
	if len(ids) > 0 {
		ck.add(Hint, Power, soleName(ids),
			"The failures of "+abridged(ids)+" expire (failure-timeout): this check may miss an unreachable device",
			"crm_resource --meta -r "+cmp.Or(soleName(ids), "DEVICE")+" -p failure-timeout -v 0")
	}
}
