package check

import (
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// options are the options of the whole cluster that can be wrong. want is a good value. In
// found, VALUE stands for today's value.
var options = []struct {
	name        string
	wrong       func(value string) bool
	severity    Severity
	topic       Topic
	found, want string
}{
	{"stonith-enabled", untrue, Broken, Stonith,
		"Fencing is disabled (VALUE): no host is fenced or evacuated", "true"},
	{"startup-fencing", untrue, Broken, Stonith,
		"It is VALUE: Pacemaker assumes that a node is off if it has not seen it since startup. " +
			"Instances could run on two hosts (split brain)", "true"},
	{"no-quorum-policy", func(value string) bool { return value == "ignore" }, Warning, Quorum,
		"It is VALUE: the partitions of a split cluster fence each other", "stop"},
	{"stonith-timeout", func(value string) bool {
		limit, known := cibconfig.Duration(value)
		return !known || limit < leastFencing
	}, Warning, Timeout,
		"It is VALUE: a fence device that takes longer counts as failed", "60s"},
	{"concurrent-fencing", untrue, Hint, Stonith,
		"It is disabled: when two hosts fail together, the second is fenced about a minute later", "true"},
	{"load-threshold", func(value string) bool { return strings.TrimSuffix(value, "%") != "0" }, Hint, Stonith,
		"It is VALUE: on a busy controller Pacemaker throttles itself, and fences one host at a time", "0%"},
}

func untrue(value string) bool { return !cibconfig.IsTrue(value) }

// leastFencing is what a power device and the hook need together: a BMC takes up to 15 seconds, and the
// hook 5 seconds for Nova.
const leastFencing = 30 * time.Second

// options looks at the options of the whole cluster, and at its state.
func (ck *checker) options(c Cluster) {
	for _, o := range options {
		name, value := c.Config.OptionName(o.name), c.Config.Property(o.name)
		if o.wrong(value) {
			ck.add(o.severity, o.topic, name,
				strings.Replace(o.found, "VALUE", value, 1),
				fmt.Sprintf("crm_attribute --name %s --update %s", name, o.want))
		}
	}
	if c.View.Maintenance || cibconfig.IsTrue(c.Config.Property("maintenance-mode")) {
		ck.add(Broken, Stonith, "maintenance-mode",
			"The cluster is in maintenance mode: no new evacuation starts",
			"when the work is done: crm_attribute --name maintenance-mode --update false")
	}
	if !c.View.Quorum {
		ck.add(Broken, Quorum, "",
			"This partition has no quorum: it cannot fence or evacuate",
			"crm_mon -1 shows which controllers are missing")
	}
	if c.Unwritable != nil {
		ck.add(Broken, CIB, "",
			"The CIB rejects changes: "+oneLine(c.Unwritable),
			"see pacemaker.log (pacemaker-based) on this controller")
	}
}
