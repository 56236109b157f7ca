package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

const spareCommand = "nova-evac setup --apply --spare-silent-hosts"

// checkSilence checks the devices that spare silent hosts, and names the hosts that could have them.
func (ck *checker) checkSilence(c Cluster, h computeHosts) {
	var exposed []string
	for _, n := range h.nodes {
		if n.hook != "" && !c.Config.SparesSilent(n.name) && !c.Config.HasWatchdogLevel(n.name) {
			exposed = append(exposed, n.name)
		}
	}
	if len(exposed) > 0 {
		ck.add(Hint, Patience, "", "A network failure can get healthy hosts powered off: "+abridged(exposed),
			"read docs/network.md, then run '"+spareCommand+"'")
	}
	for _, device := range c.Config.SilenceDevices() {
		ck.checkDevice(c, Patience, device)
		if nodes := c.Config.TargetsWithoutLevels(device); len(nodes) > 0 {
			ck.add(Broken, Patience, device.ID,
				"It covers nodes without a fencing level ("+abridged(nodes)+
					"): Pacemaker may use it instead of a device that cuts the power",
				"give it a static pcmk_host_list without them; '"+spareCommand+"' does that")
		}
	}
	for _, member := range c.Config.Members() {
		ck.checkRejoinLevels(c.Config, member)
	}
}

// checkRejoinLevels checks the levels of a full member, if any of them has a rejoin device.
func (ck *checker) checkRejoinLevels(c cib.Config, member string) {
	isRejoin := func(id string) bool {
		device, _ := c.Primitive(id)
		return device.Type == cib.Rejoin
	}
	cutsPower := func(id string) bool {
		device, _ := c.Primitive(id)
		return c.CutsPower(device) || id == cib.Watchdog
	}
	levels := c.LevelsOf(member)
	if !slices.ContainsFunc(levels, func(l cib.Level) bool { return slices.ContainsFunc(l.Devices, isRejoin) }) {
		return
	}
	const remedy = "put a " + cib.Rejoin + " device of its own first in each level; '" +
		spareCommand + "' does that"
	var earlier []string
	for _, level := range levels {
		where := fmt.Sprintf("Level %d (%s)", level.Index, strings.Join(level.Devices, ", "))
		at, hasPower := slices.IndexFunc(level.Devices, isRejoin), slices.ContainsFunc(level.Devices, cutsPower)
		switch {
		case at < 0 && !hasPower: // it harms no member that is back
		case at < 0:
			ck.add(Warning, Level, member,
				where+" has no "+cib.Rejoin+": it powers off a member that is back", remedy)
		case !hasPower:
			ck.add(Broken, Level, member,
				where+" cuts no power after "+level.Devices[at]+
					": a running member would count as fenced (split brain)",
				"put its fence device after "+level.Devices[at])
		case slices.Contains(earlier, level.Devices[at]):
			ck.add(Broken, Level, member,
				where+" may never run: an earlier level has "+level.Devices[at]+
					", and a controller runs a device only once in a fencing", remedy)
		case at > 0:
			ck.add(Warning, Level, member,
				where+" waits for a lost member only after another device has acted", remedy)
		}
		earlier = append(earlier, level.Devices...)
	}
}
