package chaos

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- operators who take a host of a site into maintenance, with the real command

// mayMaintain has an operator of some sites work on a host for a while, whatever happens to the site meanwhile.
func (s *site) mayMaintain(about string) {
	if s.chance("maintenances") >= 0.4 || s.chance("maintenance "+about) >= 0.6 {
		return
	}
	h := s.computes[int(s.chance("maintained "+about)*float64(len(s.computes)))]
	s.pause("before maintenance "+about, time.Second, 3*time.Minute)
	possible := false
	s.locked(func() {
		if possible = !s.clusterDown && !s.has(disarming, h.name) && !h.hasOperator; possible {
			h.hasOperator = true
		}
	})
	if !possible {
		return
	}
	defer s.locked(func() { h.hasOperator = false })
	if !s.strikes("maintenance " + about) {
		return
	}
	if s.beginMaintenance(h) {
		s.work(about, h)
	}
	s.endMaintenance(about, h)
}

func (s *site) beginMaintenance(h *siteHost) (begun bool) {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	s.log("MAINTENANCE of %s", h.name)
	inNova, err := s.maintenanceCommand().Begin(ctx, record.Disarmed{Reason: "work"}, map[string]string{h.name: h.name})
	s.log("the maintenance of %s has begun: %v; in Nova: %v", h.name, err, inNova[h.name].Err)
	s.locked(func() {
		h.inMaintenance = err == nil
		s.faults["a maintenance"]++
		if inNova[h.name].Err != nil {
			s.faults["a maintenance begins while Nova is down"]++
		}
	})
	return err == nil
}

// work leaves the machine on, as for the days until a technician comes, or switches it off for a while.
func (s *site) work(about string, h *siteHost) {
	pullsPlug := false
	s.locked(func() {
		if pullsPlug = !h.member && h.power && s.chance("plug "+about) < 0.4; pullsPlug {
			s.abandonStopped(h, 0)
			s.setPower(h, false, 0)
		}
	})
	s.pause("work "+about, 3*time.Minute, 25*time.Minute)
	if pullsPlug && s.recordOfHost(h.name).Gen == 0 {
		s.locked(func() { s.setPower(h, !s.clusterDown, s.firmware("after work "+about)) })
		time.Sleep(6 * time.Minute)
	}
}

// endMaintenance runs --end or, now and then, arm.
func (s *site) endMaintenance(about string, h *siteHost) {
	for isDown := true; isDown; s.locked(func() { isDown = s.clusterDown }) {
		time.Sleep(time.Second + 71*time.Nanosecond)
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	s.locked(func() { h.inMaintenance = false })
	m := s.maintenanceCommand()
	windows, _ := s.records.Disarmed(ctx)
	windows = slices.DeleteFunc(windows, func(d record.Disarmed) bool { return d.Host != h.name })
	if len(windows) > 0 && s.chance("arm "+about) < 0.3 {
		s.log("%s is armed: %v", h.name, m.Disarmings.Arm(ctx, windows[0]))
		return
	}
	_, err := m.End(ctx, windows)
	s.log("the maintenance of %s has ended: %v", h.name, err)
}

// checkMaintenancesAreUndone requires that no host is still disabled for its maintenance.
func (s *site) checkMaintenancesAreUndone() {
	for _, service := range s.cloud.Services() {
		if service.WhyDisabled() == nova.ForMaintenance {
			s.violate("%s is still disabled after its maintenance", service.Host)
		}
	}
}

// In these schedules, a host boots in its maintenance. It stays in maintenance until its guests have a record. In the last,
// its nova-compute is still down when the window ends.
func TestAHostThatBootsInItsMaintenanceIsListed(t *testing.T) {
	for _, seed := range []uint64{9500000111, 9500000121, 76} {
		if o := runSite(t, seed, nil, false); len(o.violations) > 0 || o.faults["a maintenance"] == 0 {
			t.Errorf("seed %d has %d maintenances, and the violations %q", seed, o.faults["a maintenance"], o.violations)
		}
	}
}
