package chaos

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the commands of a story that are about disks: see story.go

// someHosts matches compute-2, or compute-2..4.
const someHosts = `(compute-\d+(?:\.\.\d+)?)`

// storageCommands describe the site, like layoutCommands.
var storageCommands = slices.Concat(sharingSiteCommands, silenceSiteCommands, markSiteCommands, hangSiteCommands, []storyCommand{
	{someHosts + ` (?:has|have) a shared directory`, false,
		changeHosts(novasim.HostChange{Storage: "nfs", StorageKind: instancemonitor.Files})},
	{someHosts + ` (?:has|have) a pool in Ceph`, false,
		changeHosts(novasim.HostChange{Storage: "vms", StorageKind: instancemonitor.Ceph})},
	{someHosts + ` (?:has|have) another pool in Ceph`, false,
		changeHosts(novasim.HostChange{Storage: "other vms", StorageKind: instancemonitor.Ceph})},
	{someHosts + ` (?:has|have) a stale copy beneath the mount`, false, (*stage).leaveStaleCopies},
	{someHosts + ` (?:has|have) booted without the mount`, false, changeHosts(novasim.HostChange{Mounted: new(false)})},
	{someHosts + ` are declared to share their disks`, false, func(s *stage, hosts string) {
		declare(s.cloud, expand(hosts))
	}},
	{someHosts + ` are also in an aggregate for their rack`, false, func(s *stage, hosts string) {
		s.cloud.SetAggregate(nova.Aggregate{Name: "rack", Hosts: expand(hosts)})
	}},
})

// diskCommands are more storyCommands.
var diskCommands = slices.Concat(sharingCommands, silenceCommands, markCommands, hangCommands, []storyCommand{
	{someHosts + ` loses? the mount`, false, changeHosts(novasim.HostChange{Mounted: new(false)})},
	{someHosts + ` (?:has|have) the mount again`, false, changeHosts(novasim.HostChange{Mounted: new(true)})},
	{`the storage of ` + someHosts + ` hangs`, false, changeHosts(novasim.HostChange{StorageHangs: new(true)})},
	{`the monitor of ` + someHosts + ` falls silent`, false,
		changeHosts(novasim.HostChange{Monitor: novasim.MonitorUnreachable})},
	{`an operator disables (compute-\d+)`, false, func(s *stage, host string) {
		s.must(s.cloud.SetService(host, nova.Disabled(operatorReason)))
	}},
	{`wait until (compute-\d+) rebuilds an instance`, true, (*stage).awaitRebuild},
	{`an operator saves the disks, and admits (compute-\d+)`, false, (*stage).saveDisks},

	{`expect (compute-\d+) to be unprotected`, true, (*stage).expectUnprotected},
	{`expect (a critical alert) for each wrong disk`, true, (*stage).expectDiskAlerts},
})

func changeHosts(change novasim.HostChange) func(*stage, string) {
	return func(s *stage, hosts string) {
		for _, host := range expand(hosts) {
			s.must(s.cloud.ChangeHost(host, change))
		}
	}
}

// expand undoes abridge for one range of names.
func expand(names string) (all []string) {
	kind, numbers, _ := strings.Cut(names, "-")
	from, to, isRange := strings.Cut(numbers, "..")
	if !isRange {
		return []string{names}
	}
	first, _ := strconv.Atoi(from) // the pattern has checked them
	last, _ := strconv.Atoi(to)
	for n := first; n <= last; n++ {
		all = append(all, fmt.Sprint(kind, "-", n))
	}
	return all
}

func (s *stage) must(err error) {
	if err != nil {
		s.t.Error(err)
	}
}

func (s *stage) leaveStaleCopies(hosts string) {
	for _, host := range expand(hosts) {
		s.must(s.cloud.LeaveStaleCopy(host, host, staleAge))
	}
}

// awaitRebuild returns when a host has claimed an instance, and has not opened its disk yet.
func (s *stage) awaitRebuild(host string) {
	s.await(host+" rebuilds an instance", func() bool { return s.cloud.Host(host).Rebuilding > 0 })
}

// wrongDisks returns the instances that have a blank or stale disk.
func (s *stage) wrongDisks() []novasim.InstanceState {
	return slices.DeleteFunc(s.cloud.State().Instances, func(i novasim.InstanceState) bool { return !i.Blank })
}

func (s *stage) saveDisks(host string) {
	if err := s.saveOldDisks(s.commands(), host).Admit(s.t.Context(), host); err != nil {
		s.violate("admit %s: %v", host, err)
	}
}

func (s *stage) expectUnprotected(host string) {
	isUnprotected := func(h status.Host) bool { return h.Phase == status.Unprotected }
	if !slices.ContainsFunc(status.Named(s.snapshot(s.processes()[0]).Hosts, host), isUnprotected) {
		s.violate("status does not list %s as unprotected", host)
	}
}

func (s *stage) expectDiskAlerts(string) {
	hosts, wrong := s.snapshot(s.processes()[0]).Hosts, s.wrongDisks()
	if len(wrong) == 0 {
		s.violate("no instance has a wrong disk")
	}
	for _, i := range wrong {
		if !alertNamesDisk(hosts, i.ID) {
			s.violateAs(lostDisk, "%s has a blank or stale disk, and no critical alert names it", i.Name)
		}
	}
}
