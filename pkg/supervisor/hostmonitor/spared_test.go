package hostmonitor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

// silentHosts returns hosts that were spared at noon, a minute ago. format has their names.
func silentHosts(format string, n int, power cluster.PowerStatus) (hosts subject) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for i := range n {
		name := fmt.Sprintf(format, i+1)
		h := host{Memory: &Memory{}, name: name, cover: cluster.Cover{Plug: name}, now: noon.Add(time.Minute), acts: true}
		h.sparedAt = noon
		h.verdict = sparing.Verdict{Outcome: sparing.SparedSilent, Power: power, Since: noon.Add(-5 * time.Second), At: noon}
		hosts = append(hosts, h)
	}
	return hosts
}

func TestTheAdviceForSilentHostsFollowsTheirBMCs(t *testing.T) {
	noBMC := sparing.Verdict{Outcome: sparing.SparedSilent, Power: cluster.PowerSilent, Since: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	heard := sparing.Verdict{Outcome: sparing.SparedAlive, Power: cluster.ReportedOn, Since: noBMC.Since}
	for name, c := range map[string]struct {
		power            cluster.PowerStatus
		second           *sparing.Verdict
		problem, command string
	}{
		"they answer":        {cluster.ReportedOn, nil, "The power was on at 12:00:00.", "--fence c1 c2"},
		"one was last heard": {cluster.ReportedOn, &heard, "may well be running.", "--fence c1 c2"},
		"they are silent":    {cluster.PowerSilent, nil, "a power failure.", "--i-have-powered-it-off c1 c2"},
		"they cannot report": {cluster.PowerUnknown, nil, "may well be running.", "--fence c1 c2"},
		"one is silent":      {cluster.ReportedOn, &noBMC, "a power failure.", "--i-have-powered-it-off c2"},
		"a verdict is lost":  {cluster.ReportedOn, &sparing.Verdict{}, "may well be running.", "--fence c1 c2"},
	} {
		hosts := silentHosts("c%d", 2, c.power)
		if c.second != nil {
			hosts[1].verdict = *c.second
		}
		m := hosts.areSilent()
		if !strings.HasSuffix(m.Problem, c.problem) || !strings.HasSuffix(m.Action, c.command) {
			t.Errorf("%s: %s", name, m)
		}
		if !strings.Contains(m.Problem, "11:59:55 UTC: c1, c2.") || strings.Contains(m.Next, "10 minutes") == (c.power == cluster.PowerSilent) {
			t.Errorf("%s: it does not say who, since when, and what follows: %s", name, m)
		}
	}
}

func TestTheMessageAboutSilentHostsSuggestsNoPowerFailureOfOneThatWrites(t *testing.T) {
	for writers, want := range []string{"off c1 c2", "--i-have-powered-it-off c2", "Check the network."} {
		hosts := silentHosts("c%d", 2, cluster.PowerSilent)
		for n := range writers {
			hosts[n].lastWrite.IsCurrent = true
		}
		m := hosts.areSilent()
		if !strings.HasSuffix(m.Action, want) || strings.Contains(m.Problem, "power failure") == (writers == len(hosts)) {
			t.Errorf("%d hosts write: %s", writers, m)
		}
	}
}

func TestTheMessageAboutSilentHostsHasRoomForLongNames(t *testing.T) {
	for _, format := range []string{"compute-%03d.dc1.org", "overcloud-novacompute-%03d.rack12.fra1.example.org"} {
		for _, n := range []int{1, 2, 3, 200} {
			for _, power := range []cluster.PowerStatus{cluster.ReportedOn, cluster.PowerSilent} {
				hosts := silentHosts(format, n, power)
				hosts[n-1].verdict.Power = cluster.ReportedOn
				hosts[0].verdict.Power = power
				wording.CheckMessage(t, hosts.areSilent())
				hosts[n-1].lastWrite.IsCurrent = true
				wording.CheckMessage(t, hosts.areSilent())
				wording.CheckMessage(t, hosts.wereNeverReached())
				wording.CheckMessage(t, subjectOf(hosts, hosts[0]).areOnlyHeard())

				h := &hosts[0] // it is overdue, with the longest veto
				h.novaAnswered, h.nova.State, h.nova.Service.Host = true, hostname.Unique, h.name
				h.probe, h.series = cluster.Unreachable, cluster.ProbeSeries{Failures: cluster.MinProbes}
				h.othersAlive, h.count.running, h.attempt.veto = true, 1, vetoGuard
				empty := silentHosts("empty%d", 1, power) // its veto would explain nothing
				hosts = append(empty, hosts...)
				text := silent.entries(hosts)[0].WaitingFor
				wording.Check(t, text)
				if !strings.Contains(text, string(vetoGuard)) || !strings.Contains(text, hosts.areSilent().Action) {
					t.Errorf("the veto or the command is missing: %s", text)
				}
			}
		}
	}
}
