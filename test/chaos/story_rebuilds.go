package chaos

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the commands of a story that are about lost writes, and about old faults: see story.go

// someInstances matches vm-2, or vm-2..4.
const someInstances = `(vm-\d+(?:\.\.\d+)?)`

// rebuildCommands are more storyCommands.
var rebuildCommands = slices.Concat(movedCommands, []storyCommand{
	{`Nova will lose the result of the rebuilds? of ` + someInstances, false, losingWrite(leavesGuest)},
	{`Nova will lose the arrival of ` + someInstances, false, losingWrite(arrivesInError)},
	{`the guest of ` + someInstances + ` ignores its power button`, true, func(s *stage, names string) {
		for _, id := range s.idsOf(names) {
			s.must(s.cloud.SetShutdownTime(id, novasim.IgnoresPowerButton))
		}
	}},
	{`rebuilds on ` + someHosts + ` fail within seconds`, false,
		changeHosts(novasim.HostChange{Fail: new("No space left on device"), RebuildTime: "2s"})},
	{`the nova-compute of (compute-\d+) is stuck`, false, changeHosts(novasim.HostChange{Compute: "kill"})},

	{`expect ` + someInstances + ` to be active`, true, func(s *stage, names string) {
		for _, id := range s.idsOf(names) {
			if i := s.cloud.Instance(id); i.Status != "ACTIVE" {
				s.violate("%s is %s, want it active", i.Name, i.Status)
			}
		}
	}},
})

func (s *stage) idsOf(names string) (ids []string) {
	for _, i := range s.cloud.State().Instances {
		if slices.Contains(expand(names), i.Name) {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

func losingWrite(fault novasim.WriteFault) func(*stage, string) {
	fault.Delay = rpcTimeout
	return func(s *stage, names string) {
		for _, id := range s.idsOf(names) {
			s.must(s.cloud.FailWrites(id, fault))
		}
	}
}

func (p storyProcess) askGuests(
	ctx context.Context, r instancemonitor.GuestRequest,
) (map[string]instancemonitor.Guest, error) {
	for _, id := range slices.Sorted(maps.Keys(r.Remove)) {
		p.asks("the monitor of PLACE to remove the guest of SUBJECT", p.Cloud.Instance(id).Name, r.Host)
	}
	guests, err := p.siteProcess.askGuests(ctx, r)
	if p.s.guards.noDomainAge {
		for id, guest := range guests {
			guest.Created = time.Time{}
			guests[id] = guest
		}
	}
	return guests, err
}

// hideStuckHosts shows the hosts whose nova-compute is stuck as offline, if the guard for those is off.
func (s *stage) hideStuckHosts(v cluster.View) {
	for name, node := range v.Nodes {
		if s.guards.noOnlineHosts && s.cloud.Host(name).Compute == "stopped" {
			node.Online = false
			v.Nodes[name] = node
		}
	}
}

// recentFencings is a store in which no fencing has an age.
type recentFencings struct{ store.Store }

func (s recentFencings) Query(ctx context.Context) ([]record.Stored, error) {
	all, err := s.Store.Query(ctx)
	for n, r := range all {
		if time.Since(r.Since) > time.Hour {
			all[n].Since = time.Now().Add(-time.Minute)
		}
	}
	return all, err
}
