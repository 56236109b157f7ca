package chaos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/maintenance"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
)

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
