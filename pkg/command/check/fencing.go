package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// checkLevels checks the fencing levels of a compute host.
func (ck *checker) checkLevels(c Cluster, n node) {
	levels := c.Config.LevelsOf(n.name)
	hook := "a " + ocf.Hook.Name
	if hooks := c.Config.OfType(ocf.Hook.Name); len(hooks) > 0 {
		hook = hooks[0].ID
	}
	if len(levels) == 0 {
		found := "It has no fencing level: the hook is not called, so the host is never evacuated"
		if n.hook != "" {
			found = "It has no fencing level: Pacemaker may call the hook without cutting the power, " +
				"and a running host would be evacuated (split brain)"
		}
		ck.add(Broken, Level, n.name, found, "add a fencing level with its fence device, followed by the hook")
	}
	for i, level := range levels {
		if ck.checkPatienceLevel(c, n, level, i == 0, i == len(levels)-1) {
			continue
		}
		where := fmt.Sprintf("Level %d (%s)", level.Index, strings.Join(level.Devices, ", "))
		hookAt, powerAt := ck.checkLevelDevices(c.Config, n, level, where)
		switch {
		case slices.Contains(level.Devices, cib.Watchdog):
			ck.checkWatchdogLevel(c.Config, n, level, where, hookAt)
		case hookAt < 0 && powerAt < 0:
			ck.add(Broken, Level, n.name,
				where+" does not cut the power: Pacemaker considers the host fenced, and its instances stay down",
				"append its fence device to the level, followed by "+hook+
					": docs/reference/cluster.md, \"Kernel dumps\"")
		case hookAt < 0:
			ck.add(Broken, Level, n.name,
				where+" has no hook: a host that it fences is neither recorded nor evacuated",
				"append "+hook+" to the level")
		case powerAt < 0:
			ck.add(Broken, Level, n.name,
				where+" has no device that cuts the power: a running host would be evacuated (split brain)",
				"put its fence device before the hook")
		case hookAt < powerAt:
			ck.add(Broken, Level, n.name,
				where+" calls the hook before the power is off: a running host may be evacuated (split brain)",
				"put the hook last")
		}
	}
}

// checkLevelDevices checks the devices of a level. It returns the positions of the first hook and of the last device
// that cuts the power, or -1 if there is none.
func (ck *checker) checkLevelDevices(c cib.Config, n node, level cib.Level, where string) (hook,
	power int) {
	hook, power = -1, -1
	for i, id := range level.Devices {
		device, known := c.Primitive(id)
		switch {
		case id == cib.Watchdog:
			power = i
			continue
		case !known:
			ck.add(Broken, Level, n.name,
				fmt.Sprintf("%s names %s, which does not exist: the level always fails", where, id),
				"correct the name")
			continue
		case !covers(device, n.name):
			ck.add(Broken, Level, n.name,
				fmt.Sprintf("%s has %s, whose pcmk_host_map and pcmk_host_list do not name this node: "+
					"the level always fails",
					where, id),
				fmt.Sprintf("add %s to pcmk_host_map of %s", n.name, id))
		}
		switch {
		case device.Type == ocf.Hook.Name && hook < 0:
			hook = i
		case device.Type == ocf.FenceCompute.Name, device.Type == ocf.FenceEvacuate.Name:
			ck.add(Warning, Level, n.name,
				fmt.Sprintf("%s also has the old %s: each fencing is reported to Nova twice", where, device.Type),
				"remove "+id+" from the level")
		case c.CutsPower(device):
			power = i
		}
	}
	return hook, power
}

// staysOn reports whether a power device leaves the machine on when Pacemaker requests off.
func staysOn(device cib.Primitive) bool {
	return slices.Contains([]string{"reboot", "on", "cycle"}, device.Parameters["pcmk_off_action"])
}

// checkPower checks that fenced compute hosts stay off until their instances have moved, and that controllers can be
// fenced.
func (ck *checker) checkPower(c Cluster, h computeHosts, configured settings.Settings) {
	checked := map[string]bool{}
	compute := map[string]bool{}
	for _, n := range h.nodes {
		compute[n.name] = true
		for _, level := range c.Config.LevelsOf(n.name) {
			for _, id := range level.Devices {
				device, _ := c.Config.Primitive(id)
				if !c.Config.CutsPower(device) || checked[id] {
					continue
				}
				checked[id] = true
				ck.checkDevice(c, Power, device)
				if staysOn(device) {
					ck.add(Warning, Power, id,
						"pcmk_off_action="+device.Parameters["pcmk_off_action"]+
							": a fenced compute host boots again before its instances have moved",
						"remove pcmk_off_action from the devices of compute hosts")
				}
			}
		}
	}
	option := c.Config.OptionName("stonith-action")
	action := c.Config.Property("stonith-action")
	off := !c.Config.Reboots()
	for _, name := range c.Config.Members() {
		devices, candidates := c.Config.PowerDevices(name)
		devices = append(devices, candidates...)
		for _, device := range devices {
			if !checked[device.ID] {
				checked[device.ID] = true
				ck.checkDevice(c, Power, device)
			}
		}
		switch {
		case compute[name]:
		case len(devices) == 0 && !c.Config.SelfFences(name):
			ck.add(Warning, Power, name,
				"This controller has no fence device: if it fails, no other controller takes over its evacuations",
				"create a fence device for it (such as fence_ipmilan, with pcmk_host_list="+name+")")
		case off && len(h.nodes) > 0 && !slices.ContainsFunc(devices, staysOn):
			ck.add(Hint, Power, name,
				"This controller stays off after it is fenced ("+option+"="+action+")",
				"set pcmk_off_action=reboot on a fence device that serves only controllers")
		}
	}
	if !ck.checkWatchdogRefence(c.Config, h.nodes, configured.Refence) && !off && len(h.nodes) > 0 && configured.Refence {
		ck.checkRefenceAfterReboot(c, option, action)
	}
}

// checkRefenceAfterReboot reports a cluster with refence=yes that powers fenced hosts back on immediately.
func (ck *checker) checkRefenceAfterReboot(c Cluster, option, action string) {
	if gates := c.Config.OfType(ocf.Gate.Name); len(gates) > 0 {
		ck.add(Hint, Gate, gates[0].ID,
			"refence=yes: a fenced host is fenced again before it reaches the gate",
			"set refence=no on "+ocf.Supervisor.Name)
		return
	}
	ck.add(Warning, Power, option,
		"It is "+action+": a fenced host reboots immediately, "+
			"and must be fenced a second time before it is evacuated",
		"crm_attribute --name "+option+" --update off")
}

// bmcAgents are the fence agents of devices that are part of the machine, and lose power with it.
var bmcAgents = strings.Fields(`
	fence_ipmilan fence_ipmilanplus fence_redfish fence_idrac fence_drac fence_drac5 fence_imm fence_rsa fence_rsb
	fence_ilo fence_ilo2 fence_ilo3 fence_ilo4 fence_ilo5 fence_ilo_mp
	fence_ilo_ssh fence_ilo3_ssh fence_ilo4_ssh fence_ilo5_ssh
	fence_amt fence_amt_ws external/ipmi external/riloe external/drac5`)

// checkBMCOnly reports the compute hosts whose power only their BMC can cut.
func (ck *checker) checkBMCOnly(c cib.Config, nodes []node) {
	var names []string
	for _, n := range nodes {
		devices, _ := c.PowerDevices(n.name)
		hasAlternative := slices.ContainsFunc(devices,
			func(p cib.Primitive) bool { return !slices.Contains(bmcAgents, p.Type) }) ||
			!n.remote && c.HasWatchdogLevel(n.name)
		if len(devices) > 0 && !hasAlternative {
			names = append(names, n.name)
		}
	}
	if len(names) > 0 {
		ck.add(Hint, Power, soleName(names),
			"Only a BMC can cut the power of "+abridged(names)+
				". If the BMC fails with its host, as with a pulled plug, the instances stay down "+
				"until an operator confirms that the host is off",
			"add a second fencing level with a PDU. "+cib.OutletAdvice)
	}
}
