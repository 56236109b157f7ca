package evacuate

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// countConstants counts the constants of the block in a file that begins with the given one.
func countConstants(t *testing.T, path, first string) int {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range file.Decls {
		if block, is := d.(*ast.GenDecl); is && block.Tok == token.CONST &&
			block.Specs[0].(*ast.ValueSpec).Names[0].Name == first {
			return len(block.Specs)
		}
	}
	t.Fatalf("no constants begin with %s", first)
	return 0
}

func TestEachStateHasItsMeaningAndEachReasonItsStateAndWords(t *testing.T) {
	if n := countConstants(t, "../../record/instance_state.go", "InstanceWaiting"); n != len(states) {
		t.Errorf("there are %d states, and %d rows in the table states", n, len(states))
	}
	if n := countConstants(t, "states.go", "NoReason") - 1; n != len(reasons) {
		t.Errorf("there are %d reasons, and %d rows in the table reasons", n, len(reasons))
	}
	unknown := errors.New("no answer")
	for reason, state := range reasons {
		if _, is := states[state]; !is {
			t.Errorf("reason %q: there is no state %q", reason, state)
		}
		of := history.Instance{Last: &history.Evacuation{}}
		s := Situation{QueryErrors: map[string]error{"": unknown}, Attempts: map[string]Attempt{"": {Err: "refused"}},
			History: history.Read(history.Snapshot{})}
		if instanceMessage(Verdict{State: state, Reason: reason}, of, s) == instanceMessage(Verdict{State: state}, of, s) {
			t.Errorf("reason %q, for which an instance is %s, has no words in words.go", reason, state)
		}
	}
}

// An instance that stays ends the evacuation of its host. So its reason must not pass
// by itself, as a time does, a task, or a query that Nova does not answer. An
// instance that waits keeps the evacuation open, but later tiers do not wait for ever.
func TestAnInstanceStaysOrWaitsForEachReason(t *testing.T) {
	type show func(*scene, *settings.Policy)
	in := func(vmState, task string) show {
		return func(s *scene, _ *settings.Policy) {
			s.Snapshot.Servers[0].VMState, s.Snapshot.Servers[0].TaskState = vmState, task
		}
	}
	late := history.InFlightWindow{Since: t0, Until: t0.Add(time.Hour)}
	refused := func(s *scene, p *settings.Policy) {
		s.Snapshot.Servers[0].FromImage, p.Rules.LocalDisks = true, rules.Evacuate
		s.Snapshot.Evacuations = []nova.Migration{evacuation(2, "a", nova.StatusFailed, "d1")}
		s.Snapshot.Events = map[int]nova.RebuildEvents{2: {Rebuilds: 1, Host: "d1", Failed: true, Exception: nova.Exception{Kind: nova.DiskMissing}}}
	}
	waits := map[Reason]show{
		DiskInDoubt: func(s *scene, _ *settings.Policy) { s.Snapshot.Servers[0].FromImage, s.AwaitsLooks = true, true },
		DiskAtRisk: func(s *scene, p *settings.Policy) {
			refused(s, p)
			s.Snapshot.Services = append(s.Snapshot.Services, nova.Service{Host: "gone", ForcedDown: true})
			s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(1, "a", nova.StatusPreMigrating, "gone"))
		},
		QueryFailed: func(s *scene, _ *settings.Policy) { s.QueryErrors = map[string]error{"a": errors.New("no answer")} },
		RuleInputMissing: func(s *scene, p *settings.Policy) {
			s.Snapshot.Servers[0].FromImage, s.Facts.HasAggregates, p.Rules.LocalDisks = true, false, rules.Leave
		},
		NotListed: func(s *scene, _ *settings.Policy) { s.Snapshot.Servers[0] = nova.Server{ID: "a", Partial: true} },
		NoPeer: func(s *scene, _ *settings.Policy) {
			s.Snapshot.Servers[0].FromImage = true
			s.Snapshot.Services = append(s.Snapshot.Services, nova.Service{Host: "disabled"})
			s.Facts.Looks = rules.Looks{LastMark: t0, By: map[string]rules.Look{"disabled": {Mark: t0, Found: map[string]bool{"a": true}}}}
		},
		Obstructed: func(s *scene, _ *settings.Policy) {
			s.Obstacles = map[string]Obstacle{"a": {Volume: "v", Status: "backing-up", Since: s.Now}}
		},
		Collided: func(s *scene, _ *settings.Policy) {
			s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", nova.StatusFailed, "d1")}
			s.Snapshot.Events = map[int]nova.RebuildEvents{
				1: {Started: s.Now, Rebuilds: 2, Host: "d1", OtherHosts: []string{"d2"}}}
		},
		SecondGuest:   func(s *scene, _ *settings.Policy) { s.Snapshot.GuestReports = guestsOn("a", "d1") },
		AnswerLost:    func(s *scene, _ *settings.Policy) { s.Attempts["a"] = Attempt{Lost: late} },
		MayBeInFlight: func(s *scene, _ *settings.Policy) { s.InFlight = late },
		StaleRequest: func(s *scene, _ *settings.Policy) {
			s.Snapshot.Services = append(s.Snapshot.Services, nova.Service{Host: "booting", ForcedDown: true})
			s.Back = map[string]bool{"booting": true}
			s.Snapshot.Evacuations = []nova.Migration{{ID: 1, Instance: "a", Source: "d1", Status: nova.StatusAccepted, Created: t0.Add(-time.Minute)}}
		},
	}
	stays := map[Reason]show{
		ArrivedAfterFencing: func(s *scene, _ *settings.Policy) {
			came := nova.Migration{ID: 1, Instance: "a", Source: "d1", Dest: "src", Status: nova.StatusDone}
			came.Created, came.Updated = t0.Add(20*time.Second), t0.Add(30*time.Second)
			s.Snapshot.Evacuations = []nova.Migration{came}
		},
		SkippedInError: func(s *scene, p *settings.Policy) { in("error", "")(s, p); p.LeaveError = true },
		NeverRan:       func(s *scene, p *settings.Policy) { in("error", "")(s, p); s.Snapshot.Servers[0].NeverRan = true },
		NotEvacuable:   in("paused", ""),
		BeingDeleted:   in("active", "soft-deleting"),
		LocalDisk:      func(s *scene, _ *settings.Policy) { s.Snapshot.Servers[0].FromImage = true },
		Amphora: func(s *scene, _ *settings.Policy) {
			s.Snapshot.Servers[0].Name = "amphora-0b5e1f7c-3d52-4a0e-9a57-6f0c8a52d1e4"
		},
		OffWithDisk: func(s *scene, p *settings.Policy) {
			in("stopped", "")(s, p)
			s.Snapshot.Servers[0].FromImage, s.Snapshot.Servers[0].Updated, p.Rules.LocalDisks = true, t0.Add(-time.Hour), ""
		},
		DiskUnseen: refused,
		NoCapacity: func(s *scene, _ *settings.Policy) {
			s.CanReturn = true
			for n := range maxAttempts {
				s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(n+1, "a", nova.StatusError, ""))
			}
		},
		VolumeInError: func(s *scene, _ *settings.Policy) {
			s.CanReturn, s.Obstacles = true, map[string]Obstacle{"a": {Volume: "v", Status: "error", Since: s.Now}}
		},
		KeepsFailing: func(s *scene, _ *settings.Policy) {
			long := s.Now.Add(-giveUpAfter)
			s.CanReturn, s.Attempts["a"] = true, Attempt{Finished: true, Refused: true, Failures: 1, FirstSent: long, Answered: long}
		},
		FailsEverywhere: func(s *scene, _ *settings.Policy) {
			s.CanReturn, s.Snapshot.Servers[0].Exception.Kind = true, nova.Permanent
			for n := range maxAttempts {
				s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(n+1, "a", nova.StatusFailed, []string{"d1", "d2"}[n%2]))
			}
		},
		AlwaysRefused: func(s *scene, _ *settings.Policy) {
			s.CanReturn, s.Attempts["a"] = true, Attempt{Finished: true, Declined: true, Failures: maxAttempts}
		},
		UnsupportedHypervisor: func(s *scene, _ *settings.Policy) { s.UnsupportedHypervisor = "ironic" },
		HostAdmitted:          func(s *scene, _ *settings.Policy) { s.AdmitRequested = true },
		SkippedByRule: func(_ *scene, p *settings.Policy) {
			p.Rules.Instances = rules.List{{Action: rules.Leave, What: rules.All}}
		},
		CannotStop: func(_ *scene, p *settings.Policy) {
			p.Rules.Instances = rules.List{{Action: rules.Stopped, What: rules.All}}
		},
	}
	// These reasons say what came of the last request. Whether the instance waits depends on its pause.
	sent := []Reason{RequestFailed, RebuildFailed, Abandoned, MessageLost, DiedWithController, NoResult}
	for reason, state := range reasons {
		if muted := (Situation{QueryTimedOut: map[string]bool{"": true}}); state == record.InstanceFailed &&
			blocksLaterTiers(Verdict{State: state, Reason: reason}, history.Instance{}, muted) {
			t.Errorf("%s: later tiers wait for ever", reason)
		}
		change, stay := stays[reason]
		if !stay {
			change = waits[reason]
		}
		if change == nil {
			if !slices.Contains(sent, reason) {
				t.Errorf("%s: show here an instance that waits, or stays, for this reason", reason)
			}
			continue
		}
		if states[state].mustMove == stay {
			t.Errorf("%s: an instance that is %s: does it stay, or does the evacuation wait for it?", reason, state)
		}
		p := policy
		s := newScene(func(s *scene) {
			s.ForcedDownConfirmed, s.Facts, s.Snapshot.Servers = true, rules.HostFacts{HasAggregates: true}, []nova.Server{server("a")}
			change(s, &p)
		})
		if got := s.decide(p); got.Instances[0].Reason != reason || len(got.Send) > 0 || got.Finished != stay {
			t.Errorf("%s: the instance is %s (%s), %d are sent, and the evacuation is over: %v",
				reason, got.Instances[0].State, got.Instances[0].Reason, len(got.Send), got.Finished)
		}
		if !stay {
			continue
		}
		// Everything else in a situation passes by itself.
		s.Situation = Situation{
			Now: s.Now.Add(24 * time.Hour), ForcedDownConfirmed: true, Facts: s.Facts, Attempts: s.Attempts, CanReturn: s.CanReturn,
			UnsupportedHypervisor: s.UnsupportedHypervisor, AdmitRequested: s.AdmitRequested, Obstacles: s.Obstacles,
		}
		if s.Snapshot.Began = s.Now; reason != BeingDeleted {
			s.Snapshot.Servers[0].TaskState = ""
		}
		if got := s.decide(p).Instances[0]; got.Reason != reason {
			t.Errorf("%s: a day later the instance is %s (%s), so it waits, and does not stay",
				reason, got.State, got.Reason)
		}
	}
}

func TestAnInstanceThatNoHostTakesWaitsForItsOwnOnlyIfThatHarmsNothing(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*scene)
		waits  bool
	}{
		{"its host comes back, and has all of it", func(*scene) {}, true},
		{"its host stays off", func(s *scene) { s.CanReturn = false }, false},
		{"a guest of it may be on another host", func(s *scene) {
			a := s.Attempts["a"]
			a.GuestOn = "d1"
			s.Attempts["a"] = a
		}, false},
		{"the start of its host destroys its disk", func(s *scene) {
			m := evacuation(1, "a", nova.StatusCompleted, "")
			m.Created = t0.Add(-2 * time.Hour)
			s.Snapshot.Evacuations = []nova.Migration{m}
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.CanReturn, s.Snapshot.Servers = true, true, []nova.Server{server("a")}
				s.Attempts["a"] = Attempt{Finished: true, Declined: true, Failures: maxAttempts}
				c.change(s)
			})
			if got := s.decide(policy).Instances[0]; (got.Reason == AlwaysRefused) != c.waits {
				t.Errorf("%s (%s)", got.State, got.Reason)
			}
		})
	}
}
