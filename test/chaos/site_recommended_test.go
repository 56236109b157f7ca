package chaos

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// shareStorage puts the disks of those hosts into one directory or one pool. Nothing is declared.
func (s *site) shareStorage() {
	s.mixed.evacuatesLocal = s.chance("local_disks=evacuate") < 0.4
	change := novasim.HostChange{Storage: "shared", StorageKind: instancemonitor.Files}
	if s.chance("Ceph") < 0.5 {
		change.StorageKind = instancemonitor.Ceph
	}
	for _, h := range s.sharingHosts() {
		_ = s.cloud.ChangeHost(h.name, change)
	}
}

// checkCrashedGuestIsRestarted has a guest crash after all hosts have recovered. Nothing that the outages have left
// behind may prevent its restart, except a domain on another host, whose disk may be newer.
func (s *site) checkCrashedGuestIsRestarted() {
	if !s.recommended {
		return
	}
	running := slices.DeleteFunc(s.cloud.State().Instances, func(i novasim.InstanceState) bool {
		return len(i.GuestsOn) == 0 || i.VMState != "active" || len(i.DomainsOn) > 1
	})
	if len(running) == 0 {
		return
	}
	id := running[int(s.chance("crashing guest")*float64(len(running)))].ID
	s.crashed.Store(id, true)
	s.log("FAULT: the guest of %.8s crashes", id)
	if err := s.cloud.Crash(id); err != nil {
		s.t.Error(err)
	}
	for began := time.Now(); time.Since(began) < unlistedLimit; time.Sleep(10 * time.Second) {
		if runs, _ := s.cloud.Runs(id); runs {
			return
		}
	}
	s.violate("the guest of %.8s has crashed, and is not restarted", id)
}

// A part that is wired but never called would let every schedule pass.
func TestTheRecommendedSiteUsesAllItsParts(t *testing.T) {
	unused := []string{didPurge, didForecast, didRestart, didVerify, metRebuild}
	for seed := uint64(1); seed <= 20 && len(unused) > 0; seed++ {
		counts := runSiteOf(t, seed, recommendedSite, nil, false).faults
		unused = slices.DeleteFunc(unused, func(what string) bool { return counts[what] > 0 })
	}
	if len(unused) > 0 {
		t.Errorf("no schedule has %v", unused)
	}
}
