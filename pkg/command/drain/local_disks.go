package drain

import (
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file handles the disks that no monitor has found elsewhere, and that are not declared as shared. If a guest
// powers off while Nova copies such a disk, Nova can delete the only whole one, so a copy needs
// Options.CopiesLocalDisks. A host without a monitor may still share the disk. The request therefore forbids the copy,
// and Nova's check of that host tells.

// hasUnsharedDisk reports whether an instance has a root or ephemeral disk that is not known to be shared. facts are
// those of its host. A swap disk or a config drive beside a boot volume does not count, and may be copied:
// neither has data that outlasts a guest's shutdown or that Nova cannot create again.
func hasUnsharedDisk(s nova.Server, facts rules.HostFacts) bool {
	hasDisk, _ := facts.HasDiskOf(s)
	isShared, _ := facts.SharesDiskOf(s)
	return hasDisk && !isShared
}

// sharing is what this run has learnt of the hosts that see the disks of one source. All disks of a host are in one
// backend, so one answer serves all its instances.
type sharing struct {
	// having have taken an instance without a copy. Nova or their monitors have ruled out the hosts in lacking.
	having, lacking []string
}

// with adds what the requests for an instance have shown.
func (s sharing) with(i instance) sharing {
	if i.hasForbiddenCopy && i.isElsewhere() {
		s.having = append(s.having, i.Host)
	}
	s.lacking = append(s.lacking, i.hostsWithoutDisk()...)
	return s
}

// candidatesFor returns those of hosts that are worth a request for the instance. After one miss it turns to the hosts
// that are known to share its disk, so that its search is short, and the instances still spread.
func (s sharing) candidatesFor(i instance, hosts []string) []string {
	hosts = without(hosts, s.lacking)
	proven := s.provenAmong(hosts)
	if len(proven) > 0 && len(i.hostsWithoutDisk()) > 0 {
		return proven
	}
	return hosts
}

func (s sharing) provenAmong(hosts []string) []string {
	return lists.Filter(hosts, func(host string) bool { return slices.Contains(s.having, host) })
}

func (s sharing) seemsLocal(usable []string) bool {
	return len(s.lacking) > 0 && len(s.provenAmong(usable)) == 0
}

// hostsWithoutDisk returns the destinations that Nova has refused because they lack the instance's disk.
func (i instance) hostsWithoutDisk() (hosts []string) {
	for _, s := range i.setbacks {
		if s.IsDiskUnshared && s.Host != "" {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

func (i instance) needsCopy() bool { return i.choice.seemsLocal }

// outlookOfDisk says what a migration will do with the instance's unshared disk.
func (i instance) outlookOfDisk() string {
	if i.choice.keepsDisks {
		return "moves only if another host shares its disk"
	}
	return "moves, and its disk is copied unless the destination shares it"
}

const copyHazard = "if a guest powers off during the copy, Nova can delete the only whole disk"

// localDisksWarning is for a number of waiting instances with unshared disks.
func localDisksWarning(instances int, areCopied bool) string {
	text := fmt.Sprintf("instances whose disk is not known to be shared: %d. ", instances)
	if areCopied {
		return text + "Back their disks up first: " + copyHazard
	}
	return text + "A disk that is local is not copied, and blocks the drain. --copy-local-disks allows the copy, but " +
		copyHazard
}

// unseenDisksWarning is localDisksWarning while a monitor cannot look, so that the disks may well be shared.
func unseenDisksWarning(instances int, fault string) string {
	return fmt.Sprintf("instances whose disk no other host is known to have: %d. An instance monitor cannot look (%s), "+
		"so such a disk may block the drain. To find the cause: nova-evac check", instances, record.Foreign(fault))
}
