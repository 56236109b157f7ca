package supervisor_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// The tests in this file follow sentences of the manual word for word.

// "If you admit only some hosts, the hold may end, and the others are then evacuated. To keep one waiting, run
// nova-evac hold HOST first."
func TestHeldHostWaitsWhileTheOthersOfItsStormAreAdmitted(t *testing.T) {
	afterPowerLoss(t, 3, func(w *world, hosts []string) {
		w.must(w.operator().Hold(w.Context(), hosts[2], ""))
		w.must(w.operator().Admit(w.Context(), hosts[:2]...))
		time.Sleep(time.Hour)
		if w.accepted() > 0 {
			w.Errorf("%d instances were evacuated", w.accepted())
		}
	})
}

// "If the host was fenced, and its evacuation has not begun, that waits too, and pages. nova-evac resume HOST starts
// it." Until the maintenance ends, "nova-evac switches it neither on nor off".
func TestFailedHostInMaintenanceStaysOffAfterResume(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		window := record.Disarmed{Host: "compute-1", Parks: true}
		s.must(s.fakePower.fenceHost("compute-1"))
		s.must(s.records.Disarm(s.Context(), window))
		s.supervise()
		time.Sleep(time.Hour)
		if page := s.pageOf(); s.accepted() > 0 || page == "" {
			s.Errorf("%d instances were evacuated; the page is %q", s.accepted(), page)
		}

		s.must(s.operator().Resume(s.Context(), "compute-1"))
		s.requireMovedWithin(2 * time.Minute)
		time.Sleep(time.Hour)
		s.expectPower(nil, nil)

		s.must(s.records.Arm(s.Context(), window))
		s.awaitReturn()
		s.expectPower(once, nil)
	})
}
