package evacuate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// An operator wants the host back. An instance stays if the host has its
// disk and its only guest when nova-compute starts; the others go on.
func TestWhatCanRunAtHomeStaysOnAHostThatIsWantedBack(t *testing.T) {
	of := func(change func(*scene)) scene {
		return newScene(func(s *scene) {
			s.ForcedDownConfirmed, s.AdmitRequested = true, true
			s.Snapshot.Servers = []nova.Server{server("a")}
			if change != nil {
				change(s)
			}
		})
	}
	sent := func(status nova.Status, dest string) func(*scene) {
		return func(s *scene) { s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", status, dest)} }
	}
	for _, c := range []struct {
		name, want string
		s          scene
		settled    bool
	}{
		{"it was not sent", "a:skipped", of(nil), true},
		{"its rebuild has failed", "a:skipped", of(sent("failed", "d1")), true},
		{"no host took it", "a:skipped", of(sent("error", "")), true},
		{"the host is on", "a:skipped", of(func(s *scene) { s.Source = SourceOn }), true},
		{"it is being rebuilt", "a:rebuilding", of(func(s *scene) { sent("pre-migrating", "d1")(s); s.Snapshot.Servers[0] = rebuilding("a") }), false},
		{"its destination has died", "a:waiting", of(func(s *scene) { sent("pre-migrating", "d1")(s); markDead(s, "d1") }), false},
		{"its rebuild may go on, whatever the start of its host has written", "a:rebuilding",
			of(func(s *scene) { sent("completed", "d1")(s); markDead(s, "d1") }), false},
		{"a dead owner may have sent it", "a:doubtful", of(func(s *scene) { s.InFlight = history.InFlightWindow{Since: t0} }), false},
		{"Nova does not tell what became of its evacuations", "a:failed",
			of(func(s *scene) { s.QueryErrors = map[string]error{"a": nova.ErrAnswered} }), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			plan := c.s.decide(policy)
			var got []string
			for _, i := range plan.Instances {
				got = append(got, fmt.Sprintf("%s:%s", i.ID, i.State))
			}
			if strings.Join(got, " ") != c.want || plan.Finished != c.settled {
				t.Errorf("%v, settled: %t", got, plan.Finished)
			}
		})
	}
}

// The host was on again before Nova was told that it is down. An operator has seen that its instances run.
func TestAHostThatIsWantedBackAndWasNeverDownIsLetIn(t *testing.T) {
	for _, wanted := range []bool{false, true} {
		plan := newScene(func(s *scene) {
			s.AdmitRequested, s.Heartbeat = wanted, history.Alive
			s.Snapshot.Services[0] = nova.Service{Host: "src", Up: true, Enabled: true, Updated: t0.Add(50 * time.Second)}
			s.Snapshot.Servers = []nova.Server{server("a")}
		}).decide(policy)
		if plan.ReadyToEnable != wanted || !plan.Returned {
			t.Errorf("wanted: %t; returned: %t, let in: %t", wanted, plan.Returned, plan.ReadyToEnable)
		}
	}
}

// The clock that dated the fencing is behind, so the dead host's last heartbeat seems to follow it.
func TestAHostThatIsOffIsNotEnabledWhileNovaStillShowsItUp(t *testing.T) {
	for _, off := range []bool{false, true} {
		plan := newScene(func(s *scene) {
			s.AdmitRequested, s.MachineOff = true, off
			s.Snapshot.Services[0] = nova.Service{Host: "src", Up: true, Enabled: true, Updated: t0.Add(50 * time.Second)}
			s.Snapshot.Servers = []nova.Server{server("a")}
		}).decide(policy)
		if plan.ReadyToEnable == off {
			t.Errorf("off: %t; ready to enable: %t", off, plan.ReadyToEnable)
		}
	}
}

// Two hosts that share their disks may each hold an instance that can run only on the other. Admitting either is then
// blocked, so the advice needs a step that depends on neither.
func TestBlockedAdmitAdvisesAnotherPeer(t *testing.T) {
	for _, admit := range []bool{false, true} {
		s := newScene(func(s *scene) {
			s.ForcedDownConfirmed, s.AdmitRequested = true, admit
			s.Snapshot.Servers = []nova.Server{server("a")}
			s.Snapshot.Servers[0].FromImage = true
			s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
			markDead(s, "d1")
			s.Facts = rules.HostFacts{HasAggregates: true, Aggregates: []nova.Aggregate{
				{Hosts: []string{"src", "d1"}, Metadata: map[string]string{rules.SharedDisks: "true"}},
			}}
			s.Facts.Looks.By = map[string]rules.Look{"d2": {Found: map[string]bool{"a": false}}}
		})
		says := record.Join(Messages(s.decide(policy), s.situation())...).String()
		if !strings.Contains(says, "nova-evac admit d1") || strings.Contains(says, "mount the storage on another host") != admit {
			t.Errorf("admit requested: %t: %s", admit, says)
		}
	}
}
