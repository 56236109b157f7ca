package chaos

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// TestADrainIsNoVeto has a drained host die without Pacemaker fencing it. Only a supervisor can, and an operator's own
// reason forbids that.
func TestADrainIsNoVeto(t *testing.T) {
	for reason, isVeto := range map[string]bool{nova.DrainReason: false, operatorReason: true} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, 1, recommendedSite, *seed == 1)
			s.begin()
			defer s.end()
			h := s.computes[1]
			if err := s.cloud.SetService(h.name, nova.Disabled(reason)); err != nil {
				t.Fatal(err)
			}
			s.pause("drain", time.Minute, 2*time.Minute)
			s.askForPowerOns("")
			s.crashUnnoticed("drain", h)
			time.Sleep(quietTime)
			if down := len(s.downInstances()); (down > 0) != isVeto {
				t.Errorf("%q: %d guests are down; -seed 1 -v prints the log", reason, down)
			}
			if now := s.cloud.Host(h.name); now.Up == isVeto || now.DisabledReason != reason {
				t.Errorf("%q: the host ends as %+v", reason, now)
			}
			s.locked(func() {
				if !isVeto && len(s.siteViolations) > 0 {
					t.Error(s.siteViolations)
				}
			})
		})
	}
}
