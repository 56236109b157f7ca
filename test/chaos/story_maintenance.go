package chaos

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// ---- the commands of a story in which a technician works on a machine

const storyReason = "new board"

var maintenanceCommands = []storyCommand{
	{`an operator runs: nova-evac maintenance (compute-\d+) --reason "` + storyReason + `"`, false,
		(*stage).beginWork},
	{`an operator runs: nova-evac maintenance --end (compute-\d+)`, false, (*stage).endWork},
	{`the technician switches (compute-\d+ (?:on|off))`, false, func(s *stage, text string) {
		host, power, _ := strings.Cut(text, " ")
		s.locked(func() {
			s.abandonStopped(s.compute(host), 0)
			s.setPower(s.compute(host), power == "on", s.firmware("technician"))
		})
	}},
	{`a colleague saves (the configuration)`, false, func(s *stage, _ string) { s.saved = s.configuration() }},
	{`the colleague loads (that configuration)`, false, func(s *stage, _ string) { s.load(s.saved) }},
	{`the colleague loads (that configuration), while no supervisor runs`, false, func(s *stage, _ string) {
		for _, name := range siteControllers {
			s.kill(name)
		}
		s.load(s.saved)
		s.startCluster("story")
	}},
	{`expect (compute-\d+) to be in maintenance`, true, (*stage).expectMaintenance},
	{`expect (no maintenance)`, true, func(s *stage, _ string) {
		if windows := s.configuration().windows; len(windows) > 0 {
			s.violate("%s is in maintenance", windows[0].Host)
		}
	}},
}

func (s *stage) beginWork(host string) {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	s.locked(func() { s.compute(host).hasOperator = true })
	window := record.Disarmed{At: time.Now(), Reason: storyReason}
	if _, err := s.maintenanceCommand().Begin(ctx, window, map[string]string{host: host}); err != nil {
		s.violate("the maintenance of %s does not begin: %v", host, err)
	}
	s.locked(func() { s.compute(host).inMaintenance = true })
}

func (s *stage) endWork(host string) {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	s.locked(func() { s.compute(host).inMaintenance, s.compute(host).hasOperator = false, false })
	window, err := operator.FindWindow("maintenance", s.configuration().windows, host, "is not in maintenance")
	if err == nil {
		_, err = s.maintenanceCommand().End(ctx, []record.Disarmed{window})
	}
	if err != nil {
		s.violate("the maintenance of %s does not end: %v", host, err)
	}
}

// expectMaintenance reads status as the next shift does, and tries admit.
func (s *stage) expectMaintenance(host string) {
	hosts := status.Build(status.Sources{
		Known: s.processes()[0].supervisor.Status(), KnownHasRecords: true, Disarmed: s.configuration().windows,
	}).Hosts
	text := status.Table(status.Named(hosts, host), status.Viewer{Now: time.Now(), Width: 1000})
	isMisleading := strings.Contains(text, "disarmed") || strings.Contains(text, "nova-evac admit")
	if !strings.Contains(text, storyReason) || !strings.Contains(text, "maintenance --end "+host) || isMisleading {
		s.violate("status does not show the maintenance of %s, or misleads:\n%s", host, text)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := s.commands().Admit(ctx, host); !errors.Is(err, operator.ErrInMaintenance) {
		s.violate("admit %s: got %v, want a refusal", host, err)
	}
}

// savedConfiguration is what a tool that replaces the CIB's configuration brings back.
type savedConfiguration struct {
	records []record.Stored
	windows []record.Disarmed
	bans    map[string]connectionBans
}

type connectionBans struct {
	banned, shielded bool
	parked           cluster.Departure
}

func (s *stage) configuration() savedConfiguration {
	c := savedConfiguration{bans: map[string]connectionBans{}}
	c.records, _ = s.records.Query(context.Background()) // a store in memory does not fail
	c.windows, _ = s.records.Disarmed(context.Background())
	s.locked(func() {
		for _, h := range s.computes {
			c.bans[h.name] = connectionBans{h.banned, h.shielded, h.parked}
		}
	})
	return c
}

// load replaces the configuration. No time passes meanwhile, so no supervisor sees a part of that.
func (s *stage) load(saved savedConfiguration) {
	ctx, now := context.Background(), s.configuration()
	var errs []error
	for _, r := range now.records {
		errs = append(errs, s.records.Delete(ctx, r))
	}
	for _, window := range now.windows {
		errs = append(errs, s.records.Arm(ctx, window))
	}
	for _, window := range saved.windows {
		errs = append(errs, s.records.Disarm(ctx, window))
	}
	for _, r := range saved.records {
		_, err := s.records.Create(ctx, r.Record)
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		s.t.Error(err)
	}
	s.locked(func() {
		for _, h := range s.computes {
			bans := saved.bans[h.name]
			h.banned, h.shielded, h.parked = bans.banned, bans.shielded, bans.parked
		}
		s.configurationChanged()
	})
}
