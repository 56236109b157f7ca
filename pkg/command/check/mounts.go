package check

import (
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// checkMounts reports the hosts whose gate waits for a mount.
func (ck *checker) checkMounts(c Cluster) {
	byPath := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(c.AwaitedMounts)) {
		path := c.AwaitedMounts[node]
		byPath[path] = append(byPath[path], node)
	}
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		ck.add(Warning, Gate, soleName(byPath[path]),
			"The gate holds nova-compute on "+abridged(byPath[path])+", because "+path+" is not mounted, "+
				"or is read-only or hidden",
			"mount it for writing. If the storage has changed for good, run '"+cluster.ForgetMountsCommand+"' there")
	}
}
