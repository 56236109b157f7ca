package check

import (
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// optionRules are the cluster options that can be misconfigured. want is a good value. In found, VALUE is a placeholder
// for the current value.
var optionRules = []struct {
	name        string
	isWrong     func(value string) bool
	severity    Severity
	topic       Topic
	found, want string
}{
	{"stonith-enabled", isFalse, Broken, Stonith,
		"Fencing is disabled (VALUE): no host is fenced or evacuated", "true"},
	{"startup-fencing", isFalse, Broken, Stonith,
		"It is VALUE: Pacemaker assumes that a node is off if it has not seen it since startup. " +
			"Instances could run on two hosts (split brain)", "true"},
	{"no-quorum-policy", func(value string) bool { return value == "ignore" }, Warning, Quorum,
		"It is VALUE: the partitions of a split cluster fence each other", "stop"},
	{"stonith-timeout", func(value string) bool {
		limit, known := cibconfig.Duration(value)
		return !known || limit < minFencingTimeout
	}, Warning, Timeout,
		"It is VALUE: a fence device that takes longer counts as failed", "60s"},
	{"concurrent-fencing", isFalse, Hint, Stonith,
		"It is disabled: when two hosts fail together, the second is fenced about a minute later", "true"},
	{"load-threshold", func(value string) bool { return strings.TrimSuffix(value, "%") != "0" }, Hint, Stonith,
		"It is VALUE: on a busy controller Pacemaker throttles itself, and fences one host at a time", "0%"},
}

func isFalse(value string) bool { return !cibconfig.IsTrue(value) }

// minFencingTimeout is the time that a power device and the hook need together: a BMC takes up to 15 seconds, and the
// hook up to 5 seconds for Nova.
const minFencingTimeout = 30 * time.Second

// checkOptions checks the cluster-wide options and state.
func (ck *checker) checkOptions(c Cluster) {
	for _, o := range optionRules {
		name, value := c.Config.OptionName(o.name), c.Config.Property(o.name)
		if o.isWrong(value) {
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
	if c.WriteErr != nil {
		ck.add(Broken, CIB, "",
			"The CIB rejects changes: "+oneLine(c.WriteErr),
			"see pacemaker.log (pacemaker-based) on this controller")
	}
}
