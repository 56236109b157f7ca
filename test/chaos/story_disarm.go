package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- the commands of a story that disarm and arm: see story.go

// disarmCommands are more storyCommands.
var disarmCommands = []storyCommand{
	{`an operator runs: nova-evac disarm (compute-\d+) --until 2h`, false, func(s *stage, host string) {
		now := s.clock("ctl1")()
		s.setWindow(record.Disarmed{Host: host, At: now, Until: now.Add(2 * time.Hour), Reason: "a cable"})
	}},
	{`(the site) begins its trial`, false, func(s *stage, _ string) {
		s.setWindow(record.NewTrial(s.clock("ctl1")(), "ctl1"))
	}},
	{`(compute-\d+) resets, and boots within two minutes`, false, func(s *stage, host string) {
		h := s.compute(host)
		s.crash("story", h)
		s.locked(func() { s.setPower(h, true, 90*time.Second) })
	}},
	{`(an operator) arms the site`, false, func(s *stage, _ string) {
		for _, window := range s.windows() {
			s.must(s.records.Arm(context.Background(), window))
		}
		s.locked(func() {
			for _, h := range s.computes {
				s.endVeto(vetoOf(disarming, h.name))
			}
			s.configurationChanged()
		})
	}},
}

// setWindow is setVeto for any window.
func (s *stage) setWindow(window record.Disarmed) {
	s.must(s.records.Disarm(context.Background(), window))
	s.locked(func() {
		for _, h := range s.computes {
			if window.Host == h.name || window.Host == record.AllHosts {
				s.vetoes[vetoOf(disarming, h.name)] = time.Now()
			}
		}
		s.configurationChanged()
	})
}
