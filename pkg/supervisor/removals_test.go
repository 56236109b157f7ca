package supervisor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The destinations are disarmed at first, so their leftover guests keep running for five minutes.
func TestLeftoverGuestsAreNeitherDownNorPagedForWhileTheyHeal(t *testing.T) {
	onSharedStorage(t, novasim.MonitorRuns, func(s *site) {
		s.supervise()
		failed := s.cloud.OnHost("compute-1")
		for _, server := range failed {
			s.must(s.cloud.FailWrites(server.ID, novasim.WriteFault{At: novasim.AfterSpawn}))
		}
		s.setMaintenance("compute-2", true)
		s.setMaintenance("compute-3", true)
		s.fence()
		watch := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
				if headline, hosts := s.headline("ctl3"); strings.Contains(headline, "YOU HAVE TO ACT") {
					t.Fatalf("%s %+v", headline, hosts)
				}
			}
		}

		watch(6 * time.Minute)
		_, hosts := s.headline("ctl3")
		h := status.Named(hosts, "compute-1")[0]
		if down, _ := h.InstancesDown(); down != 0 || h.GuestsRunning != len(failed) || len(s.cloud.Removals()) > 0 {
			t.Errorf("%d are down, after %d removals: %+v", down, len(s.cloud.Removals()), h)
		}
		isHealing := func(i status.Instance) bool { return i.Cause == record.CauseHealing && i.GuestOn != "" }
		if listed := s.listedBy("ctl3").Instances; !slices.ContainsFunc(listed, isHealing) ||
			!strings.Contains(h.WaitingFor, "it is disarmed") {
			t.Errorf("got %+v, and: %s", listed, h.WaitingFor)
		}

		s.setMaintenance("compute-2", false)
		s.setMaintenance("compute-3", false)
		watch(3 * time.Minute)
		if left := s.cloud.OnHost("compute-1"); len(left) > 0 || len(s.cloud.Removals()) != len(failed) {
			t.Errorf("%d instances remain after %d removals", len(left), len(s.cloud.Removals()))
		}
	})
}
