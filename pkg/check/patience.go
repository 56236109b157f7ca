package check

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/fence"
)

// patience looks at the device that asks hosts before their power is cut, if there is one.
func (ck *checker) patience(c Cluster, h hosts) {
	devices := c.Config.OfType(cibconfig.Patience)
	for _, device := range devices {
		asks := fence.PatienceOf(device)
		if device.Parameters["pcmk_action_limit"] != "-1" {
			ck.add(Warning, Patience, device.ID,
				"Pacemaker has it ask one host after another (pcmk_action_limit): the last ones lose their power",
				"pcmk_action_limit=-1")
		}
		if device.Parameters["pcmk_off_retries"] != "1" {
			ck.add(Warning, Patience, device.ID,
				"Pacemaker has it ask each dead host twice (pcmk_off_retries), and recovers nothing meanwhile",
				"pcmk_off_retries=1")
		}
		limit, known := cibconfig.Duration(cmp.Or(device.Parameters[fence.OffTimeout], c.Config.Property("stonith-timeout")))
		if known && limit < asks+fence.OffMargin {
			ck.add(Warning, Patience, device.ID,
				fmt.Sprintf("It asks hosts for %v, and Pacemaker ends it after %v: then it cuts their power", asks, limit),
				fmt.Sprintf("%s=%.0fs", fence.OffTimeout, (asks+fence.OffMargin).Seconds()))
		}
		var forgets []string
		for _, n := range h.nodes {
			connection, _ := c.Config.Primitive(n.name)
			limit, _ := cibconfig.Duration(cmp.Or(connection.Meta["failure-timeout"], c.Config.RscDefaults["failure-timeout"]))
			if n.remote && c.Config.MaySpare(n.name) && limit > 0 && limit <= fence.Remembered(asks) {
				forgets = append(forgets, n.name)
			}
		}
		if len(forgets) > 0 {
			ck.add(Warning, Patience, device.ID,
				"Pacemaker forgets too soon which hosts fell silent together (failure-timeout of "+some(forgets)+")",
				fmt.Sprintf("meta failure-timeout=%.0fs, or more", (fence.Remembered(asks)+fence.OffMargin).Seconds()))
		}
	}
	if len(devices) > 0 && c.May != nil {
		for _, id := range fence.MayRunTwice(c.Config, c.May) {
			ck.add(Broken, Patience, id,
				"It is no clone, and may run on compute hosts: it runs twice when a host answers again that was silent",
				"keep it from there: location … rule -inf: #kind eq remote")
		}
	}
}

// asksFirst reports whether a level has the device that asks hosts, and looks at such a level. first and last say
// whether it is the first or the last level of the node.
func (ck *checker) asksFirst(c Cluster, n node, level cibconfig.Level, first, last bool) bool {
	var device cibconfig.Primitive
	for _, id := range level.Devices {
		if p, _ := c.Config.Primitive(id); p.Type == cibconfig.Patience {
			device = p
		}
	}
	if device.ID == "" {
		return false
	}
	where := fmt.Sprintf("Level %d (%s)", level.Index, strings.Join(level.Devices, ", "))
	alone := "put " + device.ID + " alone into the first level"
	switch {
	case len(level.Devices) > 1:
		ck.add(Broken, Level, n.name,
			where+" fails when this host alone is dead: "+device.ID+" cuts no power, and lets the next level do that", alone)
	case last:
		ck.add(Broken, Level, n.name,
			"Nothing cuts its power after "+where+": if it dies alone, it is never fenced",
			"add a level with its power device, then the hook")
	case !first:
		ck.add(Broken, Level, n.name, where+" asks the host after another level has tried to cut its power", alone)
	case !n.remote:
		ck.add(Hint, Level, n.name,
			where+" has no effect: only remote nodes are asked, and this is a full member",
			"take the level out")
	case !covers(device, n.name):
		ck.add(Warning, Level, n.name,
			where+" has no effect: pcmk_host_list of "+device.ID+" does not name this node",
			"add "+n.name+" there")
	}
	return true
}
