package chaos

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/maintenance"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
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

// maintenanceCommand returns the command as it runs on a controller.
func (s *site) maintenanceCommand() maintenance.Command {
	p := &siteProcess{Cloud: s.cloud, s: s, node: "ctl1", began: time.Now()}
	m := maintenance.Command{
		Cluster: p, Disarmings: siteWindows{s.records, s}, Records: s.records, View: p.View, Coverage: p.Coverage,
		Probe: p.Probe, BeingSwitched: func(context.Context) ([]string, error) { return nil, nil }, Nova: p,
		Directory: func(services []nova.Service) hostname.Directory {
			return hostname.NewDirectory(services, "", history.ClockOf(p.Skew()))
		},
		Now: time.Now, Notice: func(string) {},
	}
	if s.noDisabling {
		m.NovaErr = errors.New("the command leaves Nova alone")
	}
	return m
}

// commandLimit is when an operator interrupts a command that waits.
const commandLimit = 10 * time.Minute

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

// checkNoHostIsInMaintenance notes a violation if an evacuation to dest, which may be "", can end on such a host.
func (p *siteProcess) checkNoHostIsInMaintenance(id, dest string) {
	for _, h := range p.s.computes {
		inMaintenance := false
		p.s.locked(func() { inMaintenance = h.inMaintenance })
		if !inMaintenance || dest != "" && dest != h.name {
			continue
		}
		if now := p.s.cloud.Host(h.name); now.Up && now.Status == "enabled" {
			p.s.violate("%s may send %.8s to %s, which is in maintenance", p.node, id, h.name)
		}
	}
}

// checkComputeHasTimeToStart requires that no supervisor pages for the nova-compute of a machine that was on when its window
// ended, less than a minute ago. Hosts whose nova-compute is down are named together, so the host has to be the only one.
func (s *site) checkComputeHasTimeToStart() {
	for _, p := range s.processes() {
		paged := slices.DeleteFunc(p.supervisor.Status(), func(h status.Host) bool {
			return h.Phase != status.Unfenced || h.Cause != status.ComputeDown
		})
		if len(paged) != 1 {
			continue
		}
		tooEarly := false
		s.locked(func() {
			h := s.compute(paged[0].Host)
			sawWindow := p.began.Before(h.armedAt.Add(-time.Minute))
			tooEarly = sawWindow && h.power && h.kernelAt.Before(h.armedAt) && time.Since(h.armedAt) < time.Minute
		})
		if tooEarly {
			s.violate("%s pages for %s, whose window has just ended: %s", p.node, paged[0].Host, paged[0].WaitingFor)
		}
	}
}

// checkMaintenancesAreUndone requires that no host is still disabled for its maintenance.
func (s *site) checkMaintenancesAreUndone() {
	for _, service := range s.cloud.Services() {
		if service.WhyDisabled() == nova.ForMaintenance {
			s.violate("%s is still disabled after its maintenance", service.Host)
		}
	}
}

func (p *siteProcess) Disable(ctx context.Context, service nova.Service, reason string) error {
	return p.change("disable "+service.Host, func() error { return p.Direct.Disable(ctx, service, reason) })
}

func (p *siteProcess) Enable(ctx context.Context, service nova.Service) error {
	return p.change("enable "+service.Host, func() error {
		inMaintenance := false
		p.s.locked(func() { inMaintenance = p.s.compute(service.Host).inMaintenance })
		if inMaintenance {
			p.s.violate("%s enables %s, which is in maintenance", p.node, service.Host)
		}
		return p.Direct.Enable(ctx, service)
	})
}

// siteWindows are the maintenance windows as the command reaches them. A window is a veto, and a change of the CIB.
type siteWindows struct {
	store.Disarmings
	s *site
}

func (w siteWindows) Disarm(ctx context.Context, d record.Disarmed) error {
	defer w.s.locked(func() {
		w.s.vetoes[vetoOf(disarming, d.Host)] = time.Now()
		w.s.configurationChanged()
	})
	return w.Disarmings.Disarm(ctx, d)
}

func (w siteWindows) Arm(ctx context.Context, d record.Disarmed) error {
	defer w.s.locked(func() {
		w.s.endVeto(vetoOf(disarming, d.Host))
		w.s.configurationChanged()
	})
	return w.Disarmings.Arm(ctx, d)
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
