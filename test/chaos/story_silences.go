package chaos

import (
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the commands of a story that are about silent monitors: see story.go

var silenceSiteCommands = []storyCommand{
	{someHosts + ` (?:has|have) never had a monitor`, false,
		changeHosts(novasim.HostChange{Monitor: novasim.MonitorAbsent})},
	{`the site has set (power_on=never)`, false, func(s *stage, _ string) {
		s.mixed.options = append(s.mixed.options, func(o *supervisor.Options) { o.KeepOff = true })
	}},
	{`(vm-\d+) is in a first tier, which the others follow after 2m`, false, func(s *stage, name string) {
		s.must(s.cloud.SetTags(s.idsOf(name)[0], "first"))
		s.mixed.options = append(s.mixed.options, func(o *supervisor.Options) {
			o.Policy.Rules.Tiers = rules.Tiers{{Tier: 1, Selector: rules.Rule{What: "tag", Name: "first"}}}
			o.Policy.TierDelay = 2 * time.Minute
		})
	}},
}

var silenceCommands = []storyCommand{
	{`the storage of (compute-[\d.]+ takes \d+s) for each look`, false, func(s *stage, text string) {
		hosts, length, _ := strings.Cut(text, " takes ")
		lookTime, _ := time.ParseDuration(length) // the pattern has checked it
		for _, host := range expand(hosts) {
			s.silences.lookTimes.Store(host, lookTime)
		}
	}},
	{`(ctl[1-3]) no longer reaches a monitor`, false, func(s *stage, node string) { s.silences.blind.Store(node, true) }},
	{`the supervisor of (ctl[1-3]) hangs, and Pacemaker does not notice`, false, func(s *stage, node string) {
		s.locked(func() { s.running[node].dead.Store(true) })
	}},
	{`expect (ctl[1-3] to own compute-\d+)`, true, func(s *stage, text string) {
		want, host, _ := strings.Cut(text, " to own ")
		if got := s.recordOfHost(host).Owner; got != want {
			s.violate("the owner of %s is %q, want %s", host, got, want)
		}
	}},
	{`the site is dark for 3h, and (compute-\d+) never boots again`, false, (*stage).outlastBlackout},
	{`an operator cuts the power of (compute-\d+) with host --fence`, false, func(s *stage, host string) {
		s.fenceHost(host)
	}},
	{`expect an alert that says "(.+)"`, true, (*stage).expectAlertText},
	{`expect no advice to (give up disks)`, true, func(s *stage, _ string) {
		s.pen.Lock()
		advises := func(e timedEntry) bool { return strings.Contains(e.text, "give-up-disks") }
		isAdvised := slices.ContainsFunc(s.entries, advises)
		s.pen.Unlock()
		if isAdvised {
			s.violate("an event advises blank disks")
		}
	}},
}

// expectAlertText checks that status calls an operator now, with some text.
func (s *stage) expectAlertText(text string) {
	p := s.processes()[0]
	says := func(h status.Host) bool {
		return h.NeedsOperator(p.supervisor.Now()) && strings.Contains(h.WaitingFor, text)
	}
	if !slices.ContainsFunc(s.snapshot(p).Hosts, says) {
		s.violate("no critical alert says %q", text)
	}
}

// outlastBlackout cuts all power for longer than a mark is fresh. One host's board does not survive that.
func (s *stage) outlastBlackout(broken string) {
	const length = 3 * time.Hour
	s.locked(func() {
		s.compute(broken).isBroken = true
		for _, h := range s.computes {
			s.setPower(h, false, 0)
		}
		s.stopCluster()
		s.lastCrashAt = time.Now().Add(length)
	})
	for _, controller := range siteControllers {
		s.kill(controller)
	}
	time.Sleep(length)
	s.locked(func() {
		for _, h := range s.computes {
			s.setPower(h, true, 30*time.Second)
		}
	})
	time.Sleep(90 * time.Second)
	s.locked(s.startPacemaker)
	time.Sleep(20 * time.Second)
	s.startCluster("story")
}
