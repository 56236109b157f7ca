package check

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// checkDeclarations reports how far Nova would verify the declarations of shared disks on which instances depend.
func (ck *checker) checkDeclarations(c *Cloud) {
	if c.Services.Err != nil {
		return
	}
	factsOf := c.HostFacts()
	var verified, unverified []string // hosts whose instances have declared disks
	for _, host := range slices.Sorted(maps.Keys(c.Instances)) {
		facts := factsOf(host)
		hasSharedDisk := func(s nova.Server) bool {
			shares, _ := facts.SharesDiskOf(s)
			return shares
		}
		switch {
		case !slices.ContainsFunc(c.Instances[host].Value, hasSharedDisk):
		case evacuate.AllShareDisks(facts, c.Services.Value):
			verified = append(verified, host)
		default:
			unverified = append(unverified, host)
		}
	}
	var undeclared []string
	for _, s := range c.Services.Value {
		if !factsOf(s.Host).SharesDisks() {
			undeclared = append(undeclared, s.Host)
		}
	}
	const unrefused = "Nova would not refuse a destination that lacks a shared disk of %s, " +
		"and would build a blank one: %s"
	switch {
	case len(unverified) > 0 && len(undeclared) > 0:
		why := "no aggregate declares the disks of " + abridged(undeclared) + ". Disabled and reserved hosts count too"
		ck.add(Warning, Disks, "unverified", fmt.Sprintf(unrefused, abridged(unverified), why),
			"add each host that shares those disks to the aggregate, and delete the services of hosts that are gone. "+
				"Otherwise make sure that no nova-compute starts without its storage")
	case len(unverified) > 0: // as intended, with several storage systems
		why := "no single aggregate has all hosts"
		ck.add(Hint, Disks, "unverified", fmt.Sprintf(unrefused, abridged(unverified), why),
			"make sure that no nova-compute starts without its storage")
	}
	if len(verified) > 0 {
		ck.add(Hint, Disks, "ceph", "Nova would refuse a destination that lacks the directory of a shared disk. "+
			"That proves nothing on Ceph: a host with another pool or cluster accepts, and builds a blank disk",
			"with Ceph, compare the fsid and images_rbd_pool of "+abridged(verified))
	}
}
