package evacuate

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// guestsOn returns the reports of monitors that have confirmed a guest of an instance on each of the hosts.
func guestsOn(id string, hosts ...string) history.GuestReports {
	reports := history.GuestReports{Confirmed: map[string]bool{id: true}}
	for _, host := range hosts {
		reports.Hosts = append(reports.Hosts, history.HostReport{Host: host, IsCurrent: true,
			Domains: map[string]instancemonitor.Domain{id: {ID: id, State: instancemonitor.Running}}})
	}
	return reports
}

func TestEvacuationStartsNoGuestBesideAReportedOne(t *testing.T) {
	failedOnD1 := func(evidence nova.GuestEvidence) func(*scene, *settings.Policy) {
		return func(s *scene, _ *settings.Policy) {
			s.Snapshot.Servers[0].VMState, s.Snapshot.Servers[0].Exception.Guest = "error", evidence
			s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", nova.StatusFailed, "d1")}
		}
	}
	for name, c := range map[string]struct {
		reportedOn []string
		change     func(*scene, *settings.Policy)
		// heldFor is the host that the message names. If it is empty, a request goes to dest.
		heldFor, dest string
	}{
		"Nova knows of no guest":              {reportedOn: []string{"d2"}, heldFor: "d2"},
		"the dead host's last report has one": {reportedOn: []string{"src"}},
		"its host was fenced, and answers": {reportedOn: []string{"d1"}, heldFor: "d1",
			change: func(s *scene, _ *settings.Policy) {
				s.Snapshot.Services[1] = nova.Service{Host: "d1", ForcedDown: true}
			}},
		"a rebuild has left that guest":    {[]string{"d1"}, failedOnD1(nova.FoundGuest), "", "d1"},
		"a rebuild has left another one":   {[]string{"d1", "d2"}, failedOnD1(nova.FoundGuest), "d2", ""},
		"a rebuild may have left another":  {[]string{"d2"}, failedOnD1(nova.MayHaveStartedGuest), "d2", ""},
		"a rebuild has found none earlier": {[]string{"d1"}, failedOnD1(nova.FoundNoGuest), "d1", ""},
		"it would wait for its host": {reportedOn: []string{"d2"}, heldFor: "d2", change: func(s *scene, p *settings.Policy) {
			s.Snapshot.Servers[0].FromImage, p.Rules.LocalDisks = true, rules.Leave
		}},
		"an operator admits its host": {reportedOn: []string{"d2"}, heldFor: "d2",
			change: func(s *scene, _ *settings.Policy) { s.AdmitRequested = true }},
	} {
		t.Run(name, func(t *testing.T) {
			p := policy
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Snapshot.Servers = true, []nova.Server{server("a")}
				s.Snapshot.GuestReports = guestsOn("a", c.reportedOn...)
				if c.change != nil {
					c.change(s, &p)
				}
			}).situation()
			plan := Decide(s, p)
			if c.heldFor == "" {
				if len(plan.Send) != 1 || plan.Send[0].Dest != c.dest {
					t.Errorf("requests: got %+v, want one to %q", plan.Send, c.dest)
				}
				return
			}
			if len(plan.Send) > 0 || plan.Finished || plan.Instances[0].Reason != SecondGuest {
				t.Fatalf("want no request, and an instance that keeps its host off; got %+v", plan)
			}
			m := instanceMessage(plan.Instances[0], s.History.Instances[0], s)
			if !m.NeedsOperator() || !strings.HasSuffix(m.Problem, " on "+c.heldFor+".") {
				t.Errorf("want an alert about %s, got %+v", c.heldFor, m)
			}
		})
	}
}
