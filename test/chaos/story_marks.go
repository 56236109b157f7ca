package chaos

import (
	"context"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the commands of a story in which a host that still writes is taken for off: see story.go

// markSiteCommands describe the site.
var markSiteCommands = []storyCommand{
	{`no (BMC) can be proven`, false, func(s *stage, _ string) { s.guards.noBMCProof = true }},
}

// markCommands are more storyCommands.
var markCommands = []storyCommand{
	{someHosts + ` lose their network`, false, func(s *stage, hosts string) {
		for _, host := range expand(hosts) {
			s.cutOff(s.compute(host), lines{cluster: true, heartbeats: true})
		}
	}},
	{someHosts + ` are connected again`, false, func(s *stage, hosts string) {
		for _, host := range expand(hosts) {
			s.reconnect(s.compute(host))
		}
	}},
	{`a switch fails, and cuts off (compute-\d+) and its BMC`, false, func(s *stage, host string) {
		s.cutOff(s.compute(host), lines{cluster: true, heartbeats: true, bmc: true})
	}},
	{`a stranger takes the address of the BMC of (compute-\d+)`, false, func(s *stage, host string) {
		s.locked(func() { s.compute(host).hasStrangersBMC, s.compute(host).isAddressTaken = true, true })
	}},
	{`an operator confirms that (compute-\d+) is off, and is wrong`, false, (*stage).confirmFalsely},
	{`an operator declares (compute-\d+) off, and is wrong`, false, (*stage).declareFalsely},
	{`somebody switches (compute-\d+) on, and it boots within 45 s`, false, func(s *stage, host string) {
		s.locked(func() { s.setPower(s.compute(host), true, 35*time.Second) })
	}},
	{`the storage of ` + someHosts + ` answers again`, false, changeHosts(novasim.HostChange{StorageHangs: new(false)})},
	{`expect no alert to say "(.+)"`, true, func(s *stage, text string) {
		s.pen.Lock()
		isSaid := false
		for _, e := range s.entries {
			isSaid = isSaid || e.actor == "ALERT" && strings.Contains(e.text, text)
		}
		s.pen.Unlock()
		if isSaid {
			s.violate("an alert says %q", text)
		}
	}},
}

// confirmFalsely is confirmFencing for a host that stays on.
func (s *stage) confirmFalsely(name string) {
	s.locked(func() {
		h := s.compute(name)
		h.setLink(offline)
		h.fenced, h.isConfirmedOff, h.sparedAt = true, true, time.Time{}
		s.endFencing(cluster.Fencing{Target: name, Confirmed: true})
	})
}

// declareFalsely is declareOff for a host that stays on.
func (s *stage) declareFalsely(name string) {
	p := s.processes()[0]
	command := operator.ManualEvacuation{Nova: p, Records: siteRecords{s.records, p}, Now: p.supervisor.Now,
		Machine: p.node, PoweredOff: true}
	_, err := command.Record(context.Background(), name)
	s.must(err)
	s.locked(func() { s.compute(name).sparedAt = time.Time{} }) // the record takes its place
}

// fakesMarks reports whether each answer has the present time as its mark. That would look like a living host.
func (g guards) fakesMarks() bool { return g.noAsking || g.noFreshness }

// hasLongBeenSeenToWrite reports whether a host that is cut off has written its mark all along, where a supervisor can
// have it read. The caller has locked the site.
func (s *site) hasLongBeenSeenToWrite(h *siteHost) bool {
	if !s.recommended || s.lastCrashAt.After(time.Now().Add(-namingTime)) {
		return false
	}
	for _, other := range s.computes {
		isReached := other != h && other.link == connected && time.Since(other.linkSince) > timing.GoneTime
		answer, err := s.cloud.AskDisks(other.name, instancemonitor.DiskQuestion{Source: h.name})
		if isReached && err == nil && answer.MarkInSilence && s.cloud.Now().Sub(answer.Mark) < time.Minute {
			return true
		}
	}
	return false
}
