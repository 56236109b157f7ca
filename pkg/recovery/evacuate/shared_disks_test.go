package evacuate_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// simulatePeers has the dead host share its disks with d1 and d2. The scheduler prefers d3, which is empty.
func simulatePeers(t *testing.T, batches []novasim.Batch, test func(w *world)) {
	t.Helper()
	batches = append(batches, novasim.Batch{Host: "d1", Count: 20}, novasim.Batch{Host: "d2", Count: 20})
	simulateCloud(t, novasim.Config{Instances: batches, MoveTime: time.Second, LandTime: time.Minute}, func(w *world) {
		w.changeHosts(novasim.HostChange{Storage: "nfs"}, dead, "d1", "d2")
		test(w)
	})
}

// simulateSharedDisks is simulatePeers with monitors. It fails if a disk is lost.
func simulateSharedDisks(t *testing.T, batches []novasim.Batch, test func(w *world)) {
	t.Helper()
	simulatePeers(t, batches, func(w *world) {
		w.askMonitors()
		test(w)
		for _, i := range w.cloud.State().Instances {
			if i.Blank {
				w.Errorf("%s has lost its disk on %s", i.Name, i.Host)
			}
		}
	})
}

// countByHost counts the instances with a name by their hosts.
func (w *world) countByHost(name string) map[string]int {
	hosts := map[string]int{}
	for _, i := range w.cloud.State().Instances {
		if strings.HasPrefix(i.Name, name) {
			hosts[i.Host]++
		}
	}
	return hosts
}

func TestSharedDisksStayAmongPeersAndVolumesGoAnywhere(t *testing.T) {
	for _, localDisks := range []string{rules.Evacuate, rules.Leave} {
		simulateSharedDisks(t, []novasim.Batch{
			{Host: dead, Count: 8, Name: "disk", FromImage: true}, {Host: dead, Name: "disk", Ephemeral: true},
			{Host: dead, Name: "disk", FromImage: true, DataVolume: true},
			{Host: dead, Name: "volume"}, {Host: dead, Name: "volume", BootVolume: true},
		}, func(w *world) {
			w.engine.Policy.Rules.LocalDisks = localDisks
			w.run(nil)
			if disks, volumes := w.countByHost("disk"), w.countByHost("volume"); disks["d1"] != 5 || disks["d2"] != 5 || volumes["d3"] != 2 {
				w.Errorf("local_disks=%s: disks on %v, volumes on %v", localDisks, disks, volumes)
			}
		})
	}
}

func TestSharedDisksStayAmongPeersOnRetries(t *testing.T) {
	failure, full := "libvirtError", 20
	for name, harm := range map[string]func(w *world){
		"rebuilds fail on a peer": func(w *world) { w.changeHost("d1", novasim.HostChange{Fail: &failure}) },
		"a peer is full":          func(w *world) { w.changeHost("d1", novasim.HostChange{Capacity: &full}) },
		"a peer dies": func(w *world) {
			time.Sleep(3 * time.Second)
			w.changeHost("d1", novasim.HostChange{Power: "off"})
			w.must(w.nova.ForceDown(w.Context(), w.service("d1"), "broken"))
		},
		"Nova does not tell the aggregates at first": func(w *world) {
			w.changeHost("d1", novasim.HostChange{Capacity: &full})
			w.addFault(api.Fault{Match: api.Match{Kind: "aggregates"}, Status: 500, For: "1m"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateSharedDisks(t, []novasim.Batch{{Host: dead, Count: 6, Name: "disk", FromImage: true}}, func(w *world) {
				w.run(func() { harm(w) })
				if on := w.countByHost("disk"); on["d2"] != 6 {
					w.Errorf("they are on %v", on)
				}
			})
		})
	}
}

func TestSharedDiskWaitsForCapacityAmongPeers(t *testing.T) {
	simulateSharedDisks(t, []novasim.Batch{{Host: dead, Name: "disk", FromImage: true}}, func(w *world) {
		full, free := 20, 0
		w.changeHost("d1", novasim.HostChange{Capacity: &full})
		w.changeHost("d2", novasim.HostChange{Capacity: &full})
		w.run(func() {
			time.Sleep(time.Hour)
			says := record.Join(w.latestReport().Messages...)
			if n := w.cloud.Report().MostAccepted; n > 20 || says.Urgency != record.ActionRequired || !strings.Contains(says.String(), "nova-evac admit "+dead) {
				w.Errorf("after %d requests: %s", n, says)
			}
			w.changeHost("d2", novasim.HostChange{Capacity: &free})
		})
		if on := w.countByHost("disk"); on["d2"] != 1 {
			w.Errorf("it is on %v", on)
		}
	})
}

// The instance was being live-migrated to a host that does not share its disk. A rebuild there would make a blank one.
func TestSharedDiskWithAGuestOutsideStays(t *testing.T) {
	simulateSharedDisks(t, []novasim.Batch{{Host: dead, Name: "disk", FromImage: true}}, func(w *world) {
		w.changeHost(dead, novasim.HostChange{Power: "on", Compute: "start", SyncDelay: "1h"})
		w.cloud.RebootGuests(dead)
		id := w.cloud.Servers(dead)[0].ID
		w.must(w.cloud.LiveMigrate(id, "d3", "req-operator"))
		time.Sleep(2 * time.Second)
		w.changeHost(dead, novasim.HostChange{Power: "off"})
		w.run(nil)
		if i := w.cloud.State().Instances[0]; i.Accepted > 0 || i.VMState != "error" || !slices.Equal(i.GuestsOn, []string{"d3"}) {
			w.Errorf("%+v", i)
		}
	})
}

// The host's start would destroy the disk of an instance whose evacuation is open, so that cannot go home.
func TestSharedDiskWhoseLastPeerDiesNamesThatPeer(t *testing.T) {
	simulateSharedDisks(t, []novasim.Batch{{Host: dead, Name: "disk", FromImage: true}}, func(w *world) {
		w.cloud.SetAggregate(nova.Aggregate{Name: "nfs", Hosts: []string{dead, "d1"}, Metadata: map[string]string{rules.SharedDisks: "true"}})
		w.changeHost("d2", novasim.HostChange{Mounted: new(false)})
		w.owner.CanReturn = func() bool { return true }
		w.run(func() {
			time.Sleep(3 * time.Second)
			w.changeHost("d1", novasim.HostChange{Power: "off"})
			w.must(w.nova.ForceDown(w.Context(), w.service("d1"), record.ReasonPrefix))
			time.Sleep(time.Hour)
			if says := record.Join(w.latestReport().Messages...); says.Urgency != record.ActionRequired || !strings.Contains(says.String(), "nova-evac admit d1") {
				w.Errorf("it says: %s", says)
			}
			w.changeHost("d2", novasim.HostChange{Mounted: new(true)})
		})
		if on := w.countByHost("disk"); on["d2"] != 1 {
			w.Errorf("it is on %v", on)
		}
	})
}
