package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// checkLeftovers reports the fencing configuration of nodes that the cluster does not have, such as a removed compute
// host. Levels and power devices are only hints, because Pacemaker can also fence a machine that is not a node.
func (ck *checker) checkLeftovers(c cib.Config) {
	const (
		ifRemoved = "correct the name; if the host was removed: "
		runSetup  = ifRemoved + "delete its service in Nova, then run 'nova-evac setup --apply'"
	)
	nodes := c.ConfiguredNodes()
	for _, hook := range c.OfType(ocf.Hook.Name) {
		for _, name := range slices.DeleteFunc(hook.Targets(), nodes.Has) {
			ck.add(Warning, Names, hook.ID,
				"Its pcmk_host_map or pcmk_host_list names "+name+", which is not a cluster node", runSetup)
		}
	}
	for _, l := range c.OrphanedLevels() {
		remedy := runSetup
		if !c.HasOurDevice(l) {
			remedy = fmt.Sprintf(ifRemoved+`cibadmin --delete --xml-text '<fencing-level id="%s"/>'`, l.ID)
		}
		ck.add(Hint, Level, l.Target,
			fmt.Sprintf("It is not a cluster node, but has fencing level %d (%s)", l.Index,
				strings.Join(l.Devices, ", ")),
			remedy)
	}
	inUse := map[string]bool{} // the devices in a level that may apply to a node
	for _, l := range c.Levels {
		for _, id := range l.Devices {
			inUse[id] = inUse[id] || l.Target == "" || nodes.Has(l.Target)
		}
	}
	for _, device := range c.Primitives {
		if !c.CutsPower(device) || device.HostCheck() != cib.CheckStatic || inUse[device.ID] {
			continue
		}
		if targets := device.Targets(); len(targets) > 0 && !slices.ContainsFunc(targets, nodes.Has) {
			ck.add(Hint, Power, device.ID, "It fences no cluster node, only "+abridged(targets),
				ifRemoved+"remove its levels, then run 'crm_resource --delete -t primitive -r "+device.ID+"'")
		}
	}
}
