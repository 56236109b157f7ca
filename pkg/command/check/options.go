package check

import (
	"cmp"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// severityOfHarm has the severity of a wrong cluster option.
var severityOfHarm = map[cib.Harm]Severity{
	cib.Hinders: Hint, cib.Endangers: Warning, cib.Defeats: Broken,
}

// topicOfOption has the cluster options whose topic is not Stonith.
var topicOfOption = map[string]Topic{
	"no-quorum-policy": Quorum, "fence-remote-without-quorum": Quorum,
	"stonith-timeout": Timeout, "cluster-recheck-interval": Timeout,
}

// checkOptions checks the cluster-wide options and state.
func (ck *checker) checkOptions(c Cluster) {
	for _, o := range cib.Options {
		name, value := c.Config.OptionName(o.Name), c.Config.Property(o.Name)
		if o.IsWrong(value) && o.Harm != cib.Depends {
			ck.add(severityOfHarm[o.Harm], cmp.Or(topicOfOption[o.Name], Stonith), name,
				"It is "+cmp.Or(value, "not set")+": "+o.Effect,
				fmt.Sprintf("crm_attribute --name %s --update %s", name, o.Want))
		}
	}
	if c.View.MaintenanceMode || cib.IsTrue(c.Config.Property("maintenance-mode")) {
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
