package check

import (
	"fmt"
	"strconv"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// maxRemotes is the most remote nodes that one cluster should have. Pacemaker's scheduler is quadratic in the nodes,
// and runs before each fencing and after each write of a record. A run takes 0.2 s of CPU with 60 remote nodes, and 3 s
// with 250 (crm_simulate 2.1.5).
const maxRemotes = 100

// checkSize reports a cluster that is too large for Pacemaker's scheduler, and a clone-max that does not suit the
// cluster.
func (ck *checker) checkSize(c cib.Config) {
	if n := len(c.Remotes()); n > maxRemotes {
		ck.add(Warning, Size, "",
			fmt.Sprintf("The cluster has %d remote nodes: above %d, Pacemaker's scheduler delays fencing and recovery",
				n, maxRemotes),
			`split the compute hosts among several clusters, which share one Nova: docs/limits.md, "Cluster size"`)
	}
	controllers := len(c.Members())
	for _, p := range c.OfType(ocf.Supervisor.Name) {
		clone, cloned := c.Clone(p.Clone)
		if !cloned {
			continue
		}
		remedy := fmt.Sprintf("crm_resource --meta -r %s -p clone-max -v %d", clone.ID, controllers)
		if limit, err := strconv.Atoi(clone.Meta["clone-max"]); err == nil && limit < controllers {
			ck.add(Hint, Size, clone.ID,
				fmt.Sprintf("It has clone-max=%d, "+
					"so not all of the %d controllers run a supervisor", limit, controllers), remedy)
		} else if c.NeedsCloneMax(clone) {
			ck.add(Hint, Size, clone.ID,
				"It has no clone-max: Pacemaker's scheduler spends time on an unused instance for each remote node",
				remedy)
		}
	}
}
