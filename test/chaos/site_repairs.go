package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- machines that people switch off, and the checks of each power-on: see site.go

const repairReason = "replacing a DIMM"

// siteRepair is what is true of a host's power, whatever the cluster can know. The site's mutex guards it.
type siteRepair struct {
	// wasOffBeforeFencing is true if the host is off, and the cluster has not cut its power.
	wasOffBeforeFencing bool
	// isInRepair is true while the host is off, because an operator has disabled it and switched it off.
	isInRepair bool
	// hadOurPowerOn is true if a supervisor has powered the host on since its last fencing.
	hadOurPowerOn bool
}

var repairCommands = []storyCommand{
	{`an operator disables (compute-\d+) in Nova, and switches it off`, false, func(s *stage, host string) {
		s.takeOutForRepair("story", s.compute(host))
	}},
	{`a technician switches (compute-\d+) off`, false, func(s *stage, host string) { s.crash("story", s.compute(host)) }},
	{`a technician switches (compute-\d+) on`, false, func(s *stage, host string) {
		s.locked(func() { s.setPower(s.compute(host), true, time.Minute) })
	}},
	{`an operator wants each host back that has lost its power()`, true, (*stage).askForPowerOns},
	{`an operator runs: nova-evac admit (compute-\d+)`, false, func(s *stage, host string) {
		s.boots.Go(func() { // the command waits for the host's return
			if err := s.commands().Admit(context.Background(), host); err != nil {
				s.violate("admit %s: %v", host, err)
			}
		})
	}},
}

// askForPowerOns is for the stories about a host's return. From now on, each record of a host that was already off gets
// the request of 'maintenance --end', which overrules nothing else.
func (s *site) askForPowerOns(string) {
	s.boots.Go(func() {
		for !s.ended.Load() {
			time.Sleep(time.Second + 97*time.Nanosecond)
			all, _ := s.records.Query(context.Background())
			for _, r := range all {
				isKeptOff := r.Found >= record.FoundOff && r.Phase == record.Evacuated && r.Owner == ""
				if isKeptOff && !r.IsPowerOnAsked() {
					_, _ = s.records.Replace(context.Background(), r, r.AskingForPowerOn()) // a conflict is retried
				}
			}
		}
	})
}

func (s *site) serviceOf(host string) nova.Service {
	services, _ := novasim.Direct{Cloud: s.cloud}.Services(context.Background())
	service, _ := history.ServiceOf(services, host)
	return service
}

// takeOutForRepair tells Nova, and nobody else. The operator enables the host again when it is back.
func (s *site) takeOutForRepair(about string, h *siteHost) {
	cloud := novasim.Direct{Cloud: s.cloud}
	if len(s.rackOf(h, 1)) == 0 || s.rackOf(h, 1)[0] != h || !s.serviceOf(h.name).Enabled {
		return
	}
	_ = cloud.Disable(context.Background(), s.serviceOf(h.name), repairReason)
	s.crash(about, h)
	s.locked(func() { h.isInRepair = true })
	s.boots.Go(func() {
		for !s.ended.Load() {
			time.Sleep(10*time.Second + 83*time.Nanosecond)
			service := s.serviceOf(h.name)
			if service.OperatorReason() != repairReason {
				return
			}
			isOn := s.cloud.Host(h.name).Power == "on"
			if isOn && service.Up && !service.Marked() && s.recordOfHost(h.name).Gen == 0 {
				_ = cloud.Enable(context.Background(), service)
			}
		}
	})
}

// powerFound is the hook's judgement, just before the cut. The agent of a requested fencing has one look at the power.
func (s *site) powerFound(name string, requested bool) (found record.PowerFound) {
	s.locked(func() {
		h := s.compute(name)
		if !s.spares || s.noPowerFound {
			return
		}
		if requested {
			e := sparing.Evidence{Earlier: h.verdict.Lasting(h.connection())}
			if s.bmcs.delay == 0 {
				e.Power = s.powerOf(h)
			}
			h.verdict = e.Verdict(sparing.Cut, s.clock("ctl3")(), s.clock("ctl3")())
		}
		fencings := slices.Clone(s.fencings)
		for n := range fencings {
			fencings[n].Completed = s.stamp("ctl3", fencings[n].Completed)
		}
		found, _ = sparing.Witness{
			Verdicts: func(context.Context) (map[string]sparing.Verdict, error) {
				return map[string]sparing.Verdict{name: h.verdict}, nil
			},
			Fencings: func(context.Context) ([]cluster.Fencing, error) { return fencings, nil },
		}.PowerFound(context.Background(), name)
	})
	return found
}

// checkPowerOn judges a power-on that no operator has asked for. It states the manual's promises, and does not ask the
// table. The caller has locked the site.
func (p *siteProcess) checkPowerOn(h *siteHost, r record.Record) {
	s := p.s
	isAwaited := slices.ContainsFunc(s.cloud.State().Instances, func(i novasim.InstanceState) bool {
		return i.Host == h.name && (i.VMState != "stopped" || i.CrashStopped) // by Nova, not by its user
	})
	// Nothing shows that a host was off if no agent asks its BMC, or if that answers too slowly for a requested fencing.
	couldKnow := s.spares && !s.devicesCannotReport && s.bmcs.delay == 0
	isColdStart := r.IsColdStart() || r.Unfinished()
	switch {
	case h.power:
	case h.isConfirmedOff:
		s.violateLocked(wrongPowerOn, "%s powers %s on, which an operator has confirmed to be off", p.node, h.name)
	case h.isInRepair && !r.Unfinished(): // without Nova, nothing shows that a late controller is disabled
		s.violateLocked(wrongPowerOn, "%s powers %s on, which an operator has disabled and switched off", p.node, h.name)
	case isColdStart:
	case h.hadOurPowerOn:
		s.violateLocked(wrongPowerOn, "%s powers %s on for the second time since its fencing", p.node, h.name)
	case h.wasOffBeforeFencing && couldKnow && !h.member && !isAwaited:
		s.violateLocked(wrongPowerOn, "%s powers %s on, which the cluster has not switched off", p.node, h.name)
	}
}
