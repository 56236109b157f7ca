package evacuate

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

var (
	t0     = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	policy = settings.Policy{MaxInFlight: 2, APITimeout: time.Minute, RetryMin: 5 * time.Second, RetryMax: 5 * time.Minute}
)

// scene is a situation, and the poll of Nova from which its history is made.
type scene struct {
	Situation
	Since    time.Time
	Skew     time.Duration
	Back     map[string]bool
	Snapshot history.Snapshot
}

// situation returns the scene's situation, with its history.
func (s scene) situation() Situation {
	look := s.Snapshot
	look.Host, look.Now, look.Clock = "src", s.Now, history.Clock{Ahead: s.Skew}
	look.Fenced = look.Clock.LocalFencing(s.Since)
	look.SeenPoweredOn, look.PoweredOn, look.EventsFetchedAt = s.Source != SourceOff, s.Back, map[int]time.Time{}
	for id := range look.Events {
		look.EventsFetchedAt[id] = s.Now
	}
	s.History = history.Read(look)
	return s.Situation
}

// decide decides on the scene.
func (s scene) decide(p settings.Policy) Plan { return Decide(s.situation(), p) }

// withoutTexts returns the scene without any sentence: names, faults, and what Nova said of a failure.
func (s scene) withoutTexts() scene {
	s.Snapshot.Servers, s.Attempts = slices.Clone(s.Snapshot.Servers), maps.Clone(s.Attempts)
	s.Snapshot.Events = maps.Clone(s.Snapshot.Events)
	for n := range s.Snapshot.Servers {
		one := &s.Snapshot.Servers[n]
		one.Name, one.Fault = "", ""
	}
	for id, a := range s.Attempts {
		a.Err = ""
		s.Attempts[id] = a
	}
	for id, c := range s.Snapshot.Events {
		if c.Err != "" {
			c.Err = "?" // that there is an error is a fact
		}
		s.Snapshot.Events[id] = c
	}
	return s
}

// newScene is a scene one minute into the evacuation of the dead host src, with the
// destinations d1 and d2 alive.
func newScene(change func(*scene)) scene {
	s := scene{
		Now: t0.Add(time.Minute), Attempts: map[string]Attempt{}, DisabledReason: "nova-evac", Since: t0,
		Snapshot: history.Snapshot{
			Began: t0.Add(time.Minute),
			Services: []nova.Service{{Host: "src", ForcedDown: true, DisabledReason: "nova-evac"},
				{Host: "d1", Up: true, Enabled: true}, {Host: "d2", Up: true, Enabled: true}},
		},
	}
	if change != nil {
		change(&s)
	}
	return s
}

func server(id string) nova.Server {
	return nova.Server{ID: id, Name: "vm-" + id, Host: "src", VMState: "active"}
}

func rebuilding(id string) nova.Server {
	s := server(id)
	s.TaskState = "rebuild_spawning"
	return s
}

func inError(id string) nova.Server {
	s := server(id)
	s.VMState = "error"
	return s
}

func evacuation(n int, id string, status nova.Status, dest string) nova.Migration {
	return nova.Migration{ID: n, Instance: id, Source: "src", Dest: dest, Status: status, Created: t0.Add(10 * time.Second)}
}

func markDead(s *scene, host string) {
	for i := range s.Snapshot.Services {
		if s.Snapshot.Services[i].Host == host {
			s.Snapshot.Services[i].Up, s.Snapshot.Services[i].ForcedDown, s.Snapshot.Services[i].Updated = false, true, t0.Add(20*time.Second)
		}
	}
}

func TestDecide(t *testing.T) {
	answered := t0.Add(30 * time.Second)
	for _, c := range []struct {
		name string
		s    scene
		// want lists the verdicts as "id:state". send lists what is sent:
		// the id, and behind it the destination if the request names one.
		want, send string
		settled    bool
		wait       string // part of it
	}{
		{
			name: "rebuilds whose end Nova has missed keep nobody from being sent, and the evacuation is not over",
			s: newScene(func(s *scene) {
				s.Now, s.Snapshot.Began = t0.Add(11*time.Minute), t0.Add(11*time.Minute)
				s.ForcedDownConfirmed = true
				for n, id := range []string{"a", "b", "c"} {
					s.Snapshot.Servers = append(s.Snapshot.Servers, rebuilding(id))
					s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(n+1, id, "pre-migrating", "d1"))
				}
				s.Snapshot.Servers = append(s.Snapshot.Servers, server("d"))
			}),
			want: "a:rebuilding b:rebuilding c:rebuilding d:waiting", send: "d",
		},
		{
			name: "an evacuation from before the fencing that a destination has just claimed is under way, whatever the task is",
			s: newScene(func(s *scene) {
				claimed := evacuation(1, "a", "pre-migrating", "d1")
				claimed.Created, claimed.Updated = t0.Add(-2*time.Minute), s.Now.Add(-time.Second)
				s.ForcedDownConfirmed, s.Snapshot.Servers, s.Snapshot.Evacuations = true, []nova.Server{server("a")}, []nova.Migration{claimed}
			}),
			want: "a:rebuilding",
		},
		{
			name: "an evacuation from before the fencing that its named destination has not taken yet is under way, too",
			s: newScene(func(s *scene) {
				queued := evacuation(1, "a", "accepted", "d1")
				queued.Created, queued.Updated = t0.Add(-2*time.Minute), t0.Add(-2*time.Minute)
				s.ForcedDownConfirmed, s.Snapshot.Servers, s.Snapshot.Evacuations = true, []nova.Server{server("a")}, []nova.Migration{queued}
			}),
			want: "a:rebuilding",
		},
		{
			name: "nothing is sent before the host is known to be down",
			s: newScene(func(s *scene) {
				s.Snapshot.Services[0].ForcedDown = false
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", wait: "src is being forced down in Nova.",
		},
		{
			name: "a nova-compute that runs too early is named as the danger that it is, and what was not sent is held",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source = true, SourceRuns
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", wait: "DANGER: src is on again, with nova-compute, and 1 of its instances may be running there.",
		},
		{
			name: "a host that runs again before any instance was sent keeps them",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source, s.Heartbeat = true, SourceRuns, history.Alive
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:skipped", settled: true, wait: "vm-a stays: src returns to service with it.",
		},
		{
			name: "but not where one was sent when it died before",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source, s.Heartbeat = true, SourceRuns, history.Alive
				s.Snapshot.Servers = []nova.Server{server("a"), server("b")}
				before := evacuation(1, "b", "failed", "d1")
				before.Created = t0.Add(-time.Minute)
				s.Snapshot.Evacuations = []nova.Migration{before}
			}),
			want: "a:waiting b:waiting", wait: "2 of its instances may be running there.",
		},
		{
			name: "nor where the host may never have been off",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source, s.Heartbeat, s.NeverOff = true, SourceRuns, history.Alive, true
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", wait: "1 of its instances may be running there.",
		},
		{
			name: "while its nova-compute does not run, it is said that they stay",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source = true, SourceOn
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", wait: "src is on again, and 1 instance was not moved. It returns to service with its instances",
		},
		{
			name: "a host that is on with nothing before its nova-compute is sent nothing from, and what is on its way goes on",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source = true, SourceOn
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), server("b")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
			}),
			want: "a:rebuilding b:waiting", wait: "DANGER: src is on again, and 1 of its instances may be running there.",
		},
		{
			name: "a host that is on behind a gate is evacuated",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source = true, SourceGated
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", send: "a", wait: "starting on other hosts",
		},
		{
			name: "after a sign of life nothing is sent until it is known",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source = true, SourceUnknown
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", wait: "src may be on again. 1 instance is on hold",
		},
		{
			name: "a host that runs and that everything has left, or is leaving, is no danger to be held for",
			s: newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Source = true, SourceRuns
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
			}),
			want: "a:rebuilding", wait: "DANGER: src is on again, with nova-compute, and destroys the disks",
		},
		{
			name: "a host that Nova has heard from since its fencing, and that nobody has forced down, is left alone",
			s: newScene(func(s *scene) {
				s.Snapshot.Services[0].ForcedDown, s.Snapshot.Services[0].Up, s.Snapshot.Services[0].Updated = false, true, t0.Add(20*time.Second)
				s.Snapshot.Servers = []nova.Server{server("a"), inError("b")}
			}),
			want: "a:waiting b:waiting", wait: "Nova has 2 instances there, and these may be off: vm-a, vm-b. To start those that cannot be running elsewhere: nova-evac admit src",
		},
		{
			name: "nor is it forced down when it has fallen silent again: its guests may run",
			s: newScene(func(s *scene) {
				s.Snapshot.Services[0].ForcedDown, s.Snapshot.Services[0].Updated = false, t0.Add(20*time.Second)
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", wait: "If the host is off: openstack compute service set --down src nova-compute",
		},
		{
			name: "a heartbeat from before the fencing is none since",
			s: newScene(func(s *scene) {
				s.Snapshot.Services[0].ForcedDown, s.Snapshot.Services[0].Up, s.Snapshot.Services[0].Updated = false, true, t0.Add(2*time.Second)
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", wait: "src is being forced down in Nova.",
		},
		{
			name: "a host that was evacuated in this generation and is up was let in: it is not forced down again",
			s: newScene(func(s *scene) {
				s.Snapshot.Services[0].ForcedDown, s.Snapshot.Services[0].Up = false, true
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "b", "completed", "d1")}
			}),
			want: "a:waiting", wait: "these may be off: vm-a.",
		},
		{
			name: "a host whose forced_down was cleared meanwhile is not evacuated any more",
			s: newScene(func(s *scene) {
				s.Snapshot.Services[0].ForcedDown = false
				s.ForcedDownConfirmed = true
				s.Snapshot.Servers = []nova.Server{server("a")}
			}),
			want: "a:waiting", wait: "forced_down of src was cleared",
		},
		{
			name: "an empty host is settled",
			s:    newScene(nil), settled: true,
		},
		{
			name: "an empty host that is not forced down is not settled",
			s:    newScene(func(s *scene) { s.Snapshot.Services[0].ForcedDown = false }),
			wait: "src is being forced down in Nova.",
		},
		{
			name: "as many are sent as there are slots, in the order of their ids",
			s:    newScene(func(s *scene) { s.Snapshot.Servers = []nova.Server{server("c"), server("a"), server("b")} }),
			want: "a:waiting b:waiting c:waiting", send: "a b", wait: "Instances: 2 starting on other hosts, 1 queued (2 at a time).",
		},
		{
			name: "an instance being rebuilt keeps its slot",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), server("b"), server("c")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
			}),
			want: "a:rebuilding b:waiting c:waiting", send: "b", wait: "Instances: 2 starting on other hosts (1 on d1, 1 not placed yet), 1 queued (2 at a time).",
		},
		{
			name: "no task is not completion while the record is open",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
			}),
			want: "a:rebuilding", wait: "Instances: 1 starting on other hosts (1 on d1).",
		},
		{
			name: "a record that is done does not count while Nova has the instance on the host",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "done", "d1")}
			}),
			want: "a:rebuilding",
		},
		{
			name: "a request without an answer keeps its slot, also when its instance is not listed",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a"), server("b"), server("c")}
				s.Attempts["a"] = Attempt{Pending: true}
				s.Attempts["z"] = Attempt{Pending: true}
			}),
			want: "a:sent b:waiting c:waiting", wait: "Instances: 1 starting on other hosts, 2 queued (2 at a time).",
		},
		{
			name: "a request answered after the look began is not sent again",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Attempts["a"] = Attempt{Answered: s.Snapshot.Began}
			}),
			want: "a:sent",
		},
		{
			name: "after a lost answer the instance is left alone for the API's time, and keeps its slot",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a"), server("b"), server("c")}
				s.Attempts["a"] = Attempt{Answered: answered, Lost: history.InFlightWindow{Since: answered, Until: answered.Add(time.Minute)}}
			}),
			want: "a:doubtful b:waiting c:waiting", send: "b", wait: "Nova's response to the request for vm-a was lost.",
		},
		{
			name: "a lost answer whose record shows up is a request that Nova took",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(8, "a", "accepted", "")}
				s.Attempts["a"] = Attempt{Answered: answered, Lost: history.InFlightWindow{Since: answered, Until: answered.Add(time.Minute)}, LastRecord: 7}
			}),
			want: "a:rebuilding",
		},
		{
			name: "a lost answer whose record has failed needs no more waiting",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(8, "a", "failed", "d1")}
				s.Attempts["a"] = Attempt{Answered: answered, Lost: history.InFlightWindow{Since: answered, Until: answered.Add(time.Minute)}, LastRecord: 7}
			}),
			want: "a:waiting", send: "ad2", // a, to d2: its rebuild failed on d1
		},
		{
			name: "what every host has rejected since its failed rebuild is the scheduler's choice again",
			s: newScene(func(s *scene) {
				s.Attempts["a"] = Attempt{Answered: answered, Finished: true, Named: []string{"d2", "d1"}}
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(8, "a", "failed", "d1"), evacuation(9, "a", "error", "d2")}
			}),
			want: "a:waiting", send: "a",
		},
		{
			name: "a lost answer that never shows is sent again when its time is over",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Attempts["a"] = Attempt{Answered: answered, Finished: true}
			}),
			want: "a:waiting", send: "a",
		},
		{
			name: "a failed instance waits for its pause to end, and says why it failed",
			s: newScene(func(s *scene) {
				a := server("a")
				a.VMState, a.Fault, a.Exception.Kind = "error", "No valid host was found.", nova.NoValidHost
				s.Snapshot.Servers = []nova.Server{a}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "error", "")}
				s.Attempts["a"] = Attempt{Answered: answered, LastRecord: 0, Finished: true, Failures: 1, NotBefore: s.Now.Add(time.Second)}
			}),
			want: "a:failed", wait: "vm-a could not be started (No valid host was found).",
		},
		{
			name: "the pause over, it is sent again",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "error", "")}
				s.Attempts["a"] = Attempt{Answered: answered, Finished: true, Failures: 1, NotBefore: s.Now}
			}),
			want: "a:waiting", send: "a",
		},
		{
			name: "an evacuation whose destination died is sent again",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1"), evacuation(2, "b", "pre-migrating", "d2")}
			}),
			want: "a:waiting b:rebuilding", send: "a",
		},
		{
			name: "a rebuild that its operator has reset is sent again, to the same host",
			s: newScene(func(s *scene) {
				s.Now = t0.Add(2 * time.Minute)
				a := server("a")
				a.VMState = "error"
				s.Snapshot.Servers = []nova.Server{a}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
			}),
			want: "a:waiting", send: "ad1",
		},
		{
			name: "a rebuild that takes long is named, with what to do if it is stuck",
			s: newScene(func(s *scene) {
				s.Now = t0.Add(2 * time.Hour)
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1"), evacuation(2, "b", "pre-migrating", "d2")}
				s.Snapshot.Evacuations[1].Created = t0.Add(time.Hour)
			}),
			want: "a:rebuilding b:rebuilding",
			wait: "2 rebuilds have taken more than 5 minutes: vm-a, vm-b.",
		},
		{
			name: "a destination that took it after it was fenced is alive again, and works on it",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Services[1].DisabledReason = "nova-evac gen=1 since=2026-03-01T03:00:20Z at=2026-03-01T03:00:20Z: fenced, being evacuated"
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1"), evacuation(2, "b", "pre-migrating", "d1")}
				s.Snapshot.Evacuations[0].Updated, s.Snapshot.Evacuations[1].Updated = t0.Add(30*time.Second), t0.Add(15*time.Second)
			}),
			want: "a:rebuilding b:waiting", send: "b",
		},
		{
			name: "one that merely does not answer is waited for",
			s: newScene(func(s *scene) {
				s.Snapshot.Services[1].Up = false
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
			}),
			want: "a:rebuilding",
		},
		{
			name: "sent again after a death, the new record is the one that counts",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1"), evacuation(2, "a", "accepted", "")}
			}),
			want: "a:rebuilding",
		},
		{
			name: "accepted without a destination, placement knows that it was headed for a dead host",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Now = t0.Add(4 * time.Minute)
				s.Snapshot.Services[0].Updated = s.Now // Nova still hears others
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", ""), evacuation(2, "b", "accepted", "")}
				s.Snapshot.Allocations = map[string][]string{"a": {"src", "d1"}, "b": {"src", "d1", "d2"}}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Sent: t0.Add(11 * time.Second)}, 2: {Sent: t0.Add(11 * time.Second)}}
			}),
			want: "a:waiting b:rebuilding", send: "a",
		},
		{
			name: "the destination's time begins when the conductor has sent it, which may be late",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				markDead(s, "d2")
				s.Now = t0.Add(4 * time.Minute)
				s.Snapshot.Services[0].Updated = s.Now // Nova still hears others
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b"), rebuilding("c"), rebuilding("d")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", ""), evacuation(2, "b", "accepted", "d1"), evacuation(3, "c", "accepted", "d1"), evacuation(4, "d", "accepted", "d1")}
				s.Snapshot.Allocations = map[string][]string{"a": {"src", "d1"}}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Sent: t0.Add(3 * time.Minute)}, 2: {Sent: t0.Add(3 * time.Minute)}, 3: {}, 4: {Sent: t0.Add(11 * time.Second)}}
			}),
			want: "a:rebuilding b:rebuilding c:rebuilding d:waiting", send: "",
		},
		{
			name: "room on a host that was dead long before is left over from an earlier evacuation",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Now = t0.Add(time.Hour)
				s.Snapshot.Services[1].Updated = t0.Add(-time.Hour)
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", "")}
				s.Snapshot.Allocations = map[string][]string{"a": {"src", "d1"}}
			}),
			want: "a:rebuilding",
			wait: "restart nova-api and nova-conductor on each controller, and wait a minute. | Then: nova-evac retry src",
		},
		{
			name: "room on a dead host alone says nothing as long as that may come back and take it",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", "")}
				s.Snapshot.Evacuations[0].Created = t0.Add(40 * time.Second)
				s.Snapshot.Allocations = map[string][]string{"a": {"src", "d1"}}
			}),
			want: "a:rebuilding",
		},
		{
			name: "accepted with nothing set aside but on the source is not scheduled yet",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", "")}
				s.Snapshot.Allocations = map[string][]string{"a": {"src"}}
			}),
			want: "a:rebuilding",
		},
		{
			name: "what an operator says is stuck on a host goes there again, where its guest may be",
			s: newScene(func(s *scene) {
				s.Now = t0.Add(2 * time.Minute)
				stuck, exists, dead := server("a"), server("b"), server("c")
				stuck.VMState, exists.VMState, dead.VMState = "error", "error", "error"
				exists.Exception.Guest = nova.FoundGuest
				markDead(s, "d2")
				s.Snapshot.Servers = []nova.Server{stuck, exists, dead}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1"), evacuation(2, "b", "failed", "d1"), evacuation(3, "c", "pre-migrating", "d2")}
			}),
			want: "a:waiting b:waiting c:waiting", send: "ad1 bd1",
		},
		{
			name: "where its guest may run on a host that cannot be used, it waits for that host",
			s: newScene(func(s *scene) {
				s.Now = t0.Add(2 * time.Minute)
				tookLate, silent, dead := server("a"), server("b"), server("c")
				tookLate.VMState, silent.VMState, dead.VMState = "error", "error", "error"
				markDead(s, "d1") // d1 was on again when it took this evacuation
				s.Snapshot.Services[1].DisabledReason = "nova-evac gen=1 since=2026-03-01T03:00:20Z at=2026-03-01T03:00:20Z: fenced, being evacuated"
				s.Snapshot.Services[2].Up = false
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1"), evacuation(2, "b", "pre-migrating", "d2"), evacuation(3, "c", "pre-migrating", "d1")}
				s.Snapshot.Evacuations[0].Updated = t0.Add(50 * time.Second)
				s.Snapshot.Evacuations[2].Updated = t0.Add(10 * time.Second)
				s.Snapshot.Servers = []nova.Server{tookLate, silent, dead}
			}),
			want: "a:failed b:failed c:waiting", send: "c",
			wait: "vm-a could not be started on d1 (the evacuation ended as pre-migrating). It may be running on d1, which is unavailable",
		},
		{
			name: "a record that its source's start has completed is over only where its events say so",
			s: newScene(func(s *scene) {
				for n, id := range []string{"a", "b"} {
					one := server(id)
					one.VMState = "error"
					m := evacuation(n+1, id, "completed", "d1")
					m.Created = t0.Add(-time.Hour)
					s.Snapshot.Servers, s.Snapshot.Evacuations = append(s.Snapshot.Servers, one), append(s.Snapshot.Evacuations, m)
				}
				hour := t0.Add(-time.Hour)
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Started: hour}, 2: {Started: hour, Failed: true}}
			}),
			want: "a:waiting b:waiting", send: "ad1 b",
		},
		{
			name: "its source's start hides when an instance came, the events do not",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a"), server("b"), server("c")}
				for n, id := range []string{"a", "b", "c"} {
					m := evacuation(n+1, id, "completed", "src")
					m.Source, m.Created, m.Updated = "d1", t0.Add(-time.Minute), t0.Add(20*time.Second)
					s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, m)
				}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Ended: t0.Add(-40 * time.Second)}, 2: {Ended: t0.Add(15 * time.Second)}}
			}),
			want: "a:waiting b:skipped c:waiting", send: "a c",
		},
		{
			name: "where the host was seen on again, an instance whose coming nobody can date is taken to have come since",
			s: newScene(func(s *scene) {
				s.Source = SourceGated
				s.Snapshot.Servers = []nova.Server{server("a")}
				m := evacuation(1, "a", "completed", "src")
				m.Source, m.Created, m.Updated = "d1", t0.Add(-time.Minute), t0.Add(20*time.Second)
				s.Snapshot.Evacuations = []nova.Migration{m}
			}),
			want: "a:skipped", settled: true,
		},
		{
			name: "an evacuation from before the fencing ends in a moment without a task",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a"), server("b")}
				s.Snapshot.Servers[0].Updated, s.Snapshot.Servers[1].Updated = t0.Add(55*time.Second), t0.Add(-time.Hour)
				for n, id := range []string{"a", "b"} {
					m := evacuation(n+1, id, "pre-migrating", "d1")
					m.Created, m.Updated = t0.Add(-time.Minute), t0.Add(-50*time.Second)
					s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, m)
				}
			}),
			want: "a:rebuilding b:waiting", send: "bd1",
		},
		{
			name: "what Nova gave up without a word to anybody is sent again",
			s: newScene(func(s *scene) {
				s.Now = t0.Add(2 * time.Minute)
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", ""), evacuation(2, "b", "accepted", "")}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Err: "MessagingTimeout"}, 2: {}}
			}),
			want: "a:waiting b:rebuilding", send: "a", wait: "starting on other hosts",
		},
		{
			name: "what was given up before something else was sent counts no more",
			s: newScene(func(s *scene) {
				s.Now = t0.Add(2 * time.Minute)
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", ""), evacuation(2, "a", "accepted", "")}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Err: "MessagingTimeout"}}
			}),
			want: "a:rebuilding",
		},
		{
			name: "a destination that has taken later ones has lost one that it has not",
			s: newScene(func(s *scene) {
				s.Now = t0.Add(4 * time.Minute)
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b"), rebuilding("c"), rebuilding("d")}
				later := evacuation(4, "d", "pre-migrating", "d1")
				later.Created, later.Updated = t0.Add(20*time.Second), t0.Add(25*time.Second)
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", "d1"), evacuation(2, "b", "accepted", "d2"), evacuation(3, "c", "accepted", ""), later}
				sent := nova.RebuildEvents{Sent: t0.Add(11 * time.Second)}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: sent, 2: sent, 3: sent}
				s.Snapshot.Allocations = map[string][]string{"c": {"d1", "src"}}
			}),
			want: "a:waiting b:rebuilding c:waiting d:rebuilding",
		},
		{
			name: "it has not while it is away, or has begun, or nothing shows what came first",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Services[1].ForcedDown = false
				s.Now = t0.Add(4 * time.Minute)
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b"), rebuilding("c"), rebuilding("d"), rebuilding("e")}
				later, too := evacuation(4, "d", "pre-migrating", "d1"), evacuation(5, "e", "pre-migrating", "d2")
				later.Created, too.Created = t0.Add(20*time.Second), t0.Add(20*time.Second)
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", "d1"), evacuation(2, "b", "accepted", "d2"), evacuation(3, "c", "accepted", "d2"), later, too}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Sent: t0.Add(11 * time.Second)}, 2: {Sent: t0.Add(18 * time.Second)}, 3: {Sent: t0.Add(11 * time.Second), Started: t0.Add(12 * time.Second)}}
			}),
			want: "a:rebuilding b:rebuilding c:rebuilding d:rebuilding e:rebuilding",
		},
		{
			name: "a record left open by an earlier generation does not hold the instance back",
			s: newScene(func(s *scene) {
				old := evacuation(1, "a", "pre-migrating", "d1")
				old.Created = t0.Add(-time.Hour)
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{old}
			}),
			want: "a:waiting", send: "a",
		},
		{
			name: "a record that the source's return has completed is still under way while its instance rebuilds",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "completed", "d1")}
			}),
			want: "a:rebuilding", wait: "Instances: 1 starting on other hosts (1 on d1).",
		},
		{
			name: "nor is it over in the moment when the task has gone and the host has not changed",
			s: newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "completed", "d1")}
			}),
			want: "a:rebuilding",
		},
		{
			name: "a completed record whose destination has died is sent again, for nothing was completed",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "completed", "d1")}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Sent: t0.Add(10 * time.Second), Started: t0.Add(11 * time.Second)}}
			}),
			want: "a:waiting", send: "a",
		},
		{
			name: "nor was one completed that still waits for its destination or the conductor",
			s: newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Servers = []nova.Server{rebuilding("a"), rebuilding("b")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "completed", "d1"), evacuation(2, "b", "completed", "d1")}
				s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Sent: t0.Add(10 * time.Second)}}
			}),
			want: "a:rebuilding b:rebuilding",
		},
		{
			name: "of what was sent only now nobody can say that it is stuck",
			s: newScene(func(s *scene) {
				s.Now = t0.Add(2 * time.Minute)
				s.Snapshot.Servers = []nova.Server{server("a"), server("b")}
				for n := range s.Snapshot.Servers {
					s.Snapshot.Servers[n].VMState = "error"
					m := evacuation(n+1, s.Snapshot.Servers[n].ID, "pre-migrating", "d1")
					m.Created = t0.Add(100 * time.Second)
					s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, m)
				}
				s.Snapshot.Events = map[int]nova.RebuildEvents{2: {Started: t0.Add(101 * time.Second), Failed: true}}
			}),
			want: "a:rebuilding b:waiting", send: "bd1",
		},
		{
			name: "an evacuation begun by hand before the fencing is waited for while it rebuilds",
			s: newScene(func(s *scene) {
				old := evacuation(1, "a", "pre-migrating", "d1")
				old.Created = t0.Add(-30 * time.Second)
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{old}
			}),
			want: "a:rebuilding",
		},
		{
			name: "a rebuild by its user that the host took with it is no evacuation",
			s:    newScene(func(s *scene) { s.Snapshot.Servers = []nova.Server{rebuilding("a")} }),
			want: "a:waiting", send: "a",
		},
		{
			name: "an evacuation to this host from elsewhere is not this host's",
			s: newScene(func(s *scene) {
				m := evacuation(1, "a", "done", "src")
				m.Source = "d2"
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{m}
			}),
			want: "a:waiting", send: "a",
		},
		{
			name: "what Nova cannot evacuate is left, with its reason, and holds nothing up",
			s: newScene(func(s *scene) {
				a, b := server("a"), server("b")
				a.VMState, b.TaskState = "paused", "deleting"
				s.Snapshot.Servers = []nova.Server{a, b}
			}),
			want: "a:skipped b:skipped", settled: true, wait: "2 instances stay on src. One of them: vm-a stays on src: Nova does not evacuate an instance that is paused.",
		},
		{
			name: "an instance of a cell that is down is waited for",
			s:    newScene(func(s *scene) { s.Snapshot.Servers = []nova.Server{{ID: "a", Partial: true}} }),
			want: "a:failed", wait: "its cell is unreachable",
		},
		{
			name: "it keeps the slot of an evacuation from before a second fencing",
			s: newScene(func(s *scene) {
				earlier := evacuation(1, "a", "pre-migrating", "d1")
				earlier.Created = t0.Add(-10 * time.Second)
				s.Snapshot.Servers = []nova.Server{{ID: "a", Partial: true}}
				s.Snapshot.Evacuations = []nova.Migration{earlier}
			}),
			want: "a:rebuilding", wait: "1 starting",
		},
		{
			name: "after the death of an owner everything waits that Nova does not show as under way",
			s: newScene(func(s *scene) {
				s.InFlight = history.InFlightWindow{Since: t0, Until: s.Now.Add(time.Second)}
				paused := server("d")
				paused.VMState = "paused" // the dead owner may have had another policy
				s.Snapshot.Servers = []nova.Server{server("a"), rebuilding("b"), server("c"), paused}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "b", "pre-migrating", "d1"), evacuation(2, "c", "failed", "d1")}
			}),
			want: "a:doubtful b:rebuilding c:doubtful d:doubtful", wait: "so that no instance is started twice. It continues with 3 instances at 03:01:01Z.",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			plan := c.s.decide(policy)
			nameless := func(i Verdict) Verdict { i.Name = ""; return i }
			if diff := cmp.Diff(plan, c.s.withoutTexts().decide(policy), cmp.Transformer("nameless", nameless), cmp.AllowUnexported(history.Time{})); diff != "" {
				t.Errorf("with every sentence blank: %s", diff)
			}
			var got []string
			for _, i := range plan.Instances {
				got = append(got, i.ID+":"+string(i.State))
			}
			if diff := cmp.Diff(c.want, strings.Join(got, " ")); diff != "" {
				t.Errorf("verdicts: %s", diff)
			}
			var sent []string
			for _, send := range plan.Send {
				sent = append(sent, send.ID+send.Dest)
			}
			if diff := cmp.Diff(c.send, strings.Join(sent, " ")); diff != "" {
				t.Errorf("sent: %s", diff)
			}
			if plan.Finished != c.settled {
				t.Errorf("settled: %v", plan.Finished)
			}
			words := Messages(plan, c.s.situation())
			checkMessages(t, words)
			if says := record.Join(words...).String(); !strings.Contains(says, c.wait) {
				t.Errorf("it says %q, expected in it %q", says, c.wait)
			}
		})
	}
}

func TestDoneIsCountedFromNovaAlone(t *testing.T) {
	s := newScene(func(s *scene) {
		s.Snapshot.Servers = []nova.Server{server("c")}
		old := evacuation(1, "x", "completed", "d1")
		old.Created = t0.Add(-time.Hour)
		s.Snapshot.Evacuations = []nova.Migration{old, evacuation(2, "a", "failed", "d1"), evacuation(3, "a", "done", "d2"),
			evacuation(4, "b", "completed", "d1"), evacuation(5, "c", "done", "d1"), evacuation(6, "d", "error", "")}
	})
	if done := s.situation().History.MovedCount; done != 2 {
		t.Errorf("%d done; a and b are, c is still on the host, d failed and was deleted, x is of an earlier time", done)
	}
}

func TestNovasClockMayBeAheadOrBehind(t *testing.T) {
	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		s := newScene(func(s *scene) {
			s.Skew = skew
			m := evacuation(1, "a", "pre-migrating", "d1")
			m.Created = t0.Add(skew + time.Second)
			s.Snapshot.Servers = []nova.Server{server("a")}
			s.Snapshot.Evacuations = []nova.Migration{m}
		})
		if plan := s.decide(policy); len(plan.Send) != 0 {
			t.Errorf("skew %v: an evacuation of this generation was taken for an old one", skew)
		}
	}
}

func TestLearn(t *testing.T) {
	answered := t0.Add(30 * time.Second)
	for _, c := range []struct {
		name string
		s    scene
		want Attempt
	}{
		{"an instance that is still there with nothing under way has failed",
			newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "failed", "d1")}
				s.Attempts["a"] = Attempt{Answered: answered, Failures: 1}
			}),
			Attempt{Answered: answered, Finished: true, Failures: 2, Excused: 1, NotBefore: t0.Add(65 * time.Second)}},
		{"one whose destination died has not failed",
			newScene(func(s *scene) {
				markDead(s, "d1")
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
				s.Attempts["a"] = Attempt{Answered: answered}
			}),
			Attempt{Answered: answered, Finished: true}},
		{"one under way is not over",
			newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{rebuilding("a")}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "accepted", "")}
				s.Attempts["a"] = Attempt{Answered: answered}
			}),
			Attempt{Answered: answered}},
		{"one whose answer was lost is not over before its time",
			newScene(func(s *scene) {
				s.Snapshot.Servers = []nova.Server{server("a")}
				s.Attempts["a"] = Attempt{Answered: answered, Lost: history.InFlightWindow{Since: answered, Until: s.Now.Add(time.Second)}}
			}),
			Attempt{Answered: answered, Lost: history.InFlightWindow{Since: answered, Until: t0.Add(61 * time.Second)}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, UpdateAttempts(c.s.situation(), policy)["a"], cmpopts.EquateComparable(history.Time{})); diff != "" {
				t.Error(diff)
			}
		})
	}
	s := newScene(func(s *scene) { s.Attempts["a"] = Attempt{Answered: answered} })
	if got := UpdateAttempts(s.situation(), policy); len(got) != 0 {
		t.Errorf("an instance that has left is still remembered: %v", got)
	}
}

func TestPausesGrowToTheirBound(t *testing.T) {
	var got []time.Duration
	for n := 1; n < 10; n++ {
		got = append(got, policy.Backoff(n)/time.Second)
	}
	if want := "[5ns 10ns 20ns 40ns 80ns 160ns 300ns 300ns 300ns]"; fmt.Sprint(got) != want {
		t.Errorf("%v", got)
	}
}

// dead reports whether a host is forced down.
func dead(host string, services map[string]nova.Service) bool { return services[host].ForcedDown }

// Whatever Nova shows, some things must never happen.
func TestDecideNeverSendsWhatMayBeUnderWay(t *testing.T) {
	hosts := []string{"", "d1", "d2", "src"}
	rapid.Check(t, func(t *rapid.T) {
		s := newScene(nil)
		if rapid.Bool().Draw(t, "d1 died") {
			markDead(&s, "d1")
		}
		s.Snapshot.Services[0].ForcedDown = rapid.Bool().Draw(t, "down")
		for n := range rapid.IntRange(0, 6).Draw(t, "servers") {
			id := string(rune('a' + n))
			srv := server(id)
			srv.VMState = rapid.SampledFrom([]string{"active", "stopped", "error", "paused"}).Draw(t, "vm")
			srv.TaskState = rapid.SampledFrom([]string{"", "rebuilding", "rebuild_spawning", "powering-off", "deleting"}).Draw(t, "task")
			s.Snapshot.Servers = append(s.Snapshot.Servers, srv)
			for range rapid.IntRange(0, 2).Draw(t, "records") {
				s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(len(s.Snapshot.Evacuations)+1, id,
					rapid.SampledFrom([]nova.Status{"accepted", "pre-migrating", "done", "completed", "error", "failed"}).Draw(t, "status"),
					rapid.SampledFrom(hosts).Draw(t, "dest")))
			}
			if rapid.Bool().Draw(t, "tried") {
				s.Attempts[id] = Attempt{Pending: rapid.Bool().Draw(t, "pending"), LastRecord: rapid.IntRange(0, 3).Draw(t, "last"),
					Answered: s.Snapshot.Began.Add(time.Duration(rapid.IntRange(-5, 5).Draw(t, "answered")) * time.Second)}
			}
		}
		plan := s.decide(policy)
		if len(plan.Send) > 0 && !s.Snapshot.Services[0].ForcedDown {
			t.Fatal("sent from a host that is not known to be down")
		}
		if len(plan.Send)+plan.Count(record.InstanceSent, record.InstanceRebuilding) > max(policy.MaxInFlight, plan.Count(record.InstanceSent, record.InstanceRebuilding)) {
			t.Fatal("more in flight than allowed")
		}
		if plan.Finished && plan.Count(record.InstanceSkipped) != len(plan.Instances) {
			t.Fatal("settled with instances left that can be evacuated")
		}
		for _, send := range plan.Send {
			id := send.ID
			if send.Dest == "src" || send.Dest != "" && dead(send.Dest, map[string]nova.Service{"d1": s.Snapshot.Services[1]}) {
				t.Fatalf("%s was sent to %s", id, send.Dest)
			}
			if a := s.Attempts[id]; a.Pending || !a.Answered.Before(s.Snapshot.Began) {
				t.Fatalf("%s was sent again while its request may be under way", id)
			}
			srv := s.Snapshot.Servers[slices.IndexFunc(s.Snapshot.Servers, func(one nova.Server) bool { return one.ID == id })]
			if srv.VMState == "error" && srv.TaskState == "" {
				continue // its evacuation has failed, whatever the records say
			}
			for _, m := range s.Snapshot.Evacuations {
				if m.Instance == id && m.Status == "pre-migrating" && m.Dest != "src" && m.Dest != "" && !dead(m.Dest, map[string]nova.Service{
					"d1": s.Snapshot.Services[1], "d2": s.Snapshot.Services[2]}) {
					t.Fatalf("%s was sent again while %s rebuilds it", id, m.Dest)
				}
			}
		}
	})
}

func TestPolicyDecidesOnWhatCostsTheUserSomething(t *testing.T) {
	with := func(state string, records ...nova.Migration) scene {
		return newScene(func(s *scene) {
			one := server("a")
			one.VMState = state
			s.ForcedDownConfirmed, s.Snapshot.Servers, s.Snapshot.Evacuations = true, []nova.Server{one}, records
		})
	}
	failed, starting := evacuation(1, "a", "failed", "d1"), with("stopped")
	starting.Snapshot.Servers[0].TaskState = "powering-on"
	for _, c := range []struct {
		name   string
		s      scene
		change func(*settings.Policy)
		want   []Send
	}{
		{"an instance in error is evacuated", with("error"), nil, []Send{{ID: "a", CheckStopped: true}}},
		{"or left", with("error"), func(p *settings.Policy) { p.LeaveError = true }, nil},
		{"but not one whose rebuild has failed", with("error", failed), func(p *settings.Policy) { p.LeaveError = true }, []Send{{ID: "a", Dest: "d2", FailedHosts: []string{"d1"}, CheckStopped: true}}},
		{"a stopped one stays stopped", with("stopped"), nil, []Send{{ID: "a"}}},
		{"unless its user has asked the dead host to start it", starting, nil, []Send{{ID: "a", Reset: "active"}}},
		{"a paused one is left", with("paused"), nil, nil},
		{"or reset first", with("paused"), func(p *settings.Policy) { p.ResetStates = []string{"paused"} }, []Send{{ID: "a", Reset: "error"}}},
		{"which says nothing of other states", with("suspended"), func(p *settings.Policy) { p.ResetStates = []string{"paused"} }, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := policy
			if c.change != nil {
				c.change(&p)
			}
			if diff := cmp.Diff(c.want, c.s.decide(p).Send, cmpopts.EquateEmpty()); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// eventsQueriedFor returns the instances about whose evacuations Nova is asked for the events.
func (s scene) eventsQueriedFor(p settings.Policy) (ids []string) {
	for _, m := range PendingQueries(s.situation(), p).Events {
		ids = append(ids, m.Instance)
	}
	return ids
}

func TestOfThoseInErrorThoseAreTracedWhoseTurnIsNextAndThoseThatWaitForAHost(t *testing.T) {
	s := newScene(func(s *scene) {
		for n, id := range []string{"a", "b", "c", "d"} {
			one := server(id)
			one.VMState = "error"
			m := evacuation(n+1, id, "completed", "d1")
			m.Created = t0.Add(-time.Hour)
			s.Snapshot.Servers, s.Snapshot.Evacuations = append(s.Snapshot.Servers, one), append(s.Snapshot.Evacuations, m)
		}
		s.Snapshot.Servers[1].VMState = "active"
		held := server("e")
		held.VMState = "error"
		s.Snapshot.Servers = append(s.Snapshot.Servers, held)
		s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(5, "e", "completed", "d2"))
		s.Snapshot.Services[2].Up = false
		s.Now = t0.Add(2 * time.Minute)
	})
	if diff := cmp.Diff([]string{"a", "c", "e"}, s.eventsQueriedFor(settings.Policy{MaxInFlight: 3})); diff != "" {
		t.Error(diff)
	}
}

// An answer may hold up the first instance. Then the second one is sent in the same poll.
func TestWhyARebuildHasFailedIsAskedWhateverTheTurnOfItsInstance(t *testing.T) {
	s := newScene(func(s *scene) {
		s.Snapshot.Servers = []nova.Server{inError("a"), inError("b"), inError("c")}
		s.Snapshot.Evacuations = []nova.Migration{
			evacuation(1, "a", "failed", "d1"), evacuation(2, "b", "failed", "d1"), evacuation(3, "c", "error", ""),
		}
		s.Now = t0.Add(2 * time.Minute)
	})
	if diff := cmp.Diff([]string{"a", "b"}, s.eventsQueriedFor(settings.Policy{MaxInFlight: 1})); diff != "" {
		t.Error(diff)
	}
}

// Nova starts the guest of a stopped instance, shows it as
// active, and stops it then. The destination died in between.
func TestOnlyAnInstanceOfADeadDestinationIsCheckedForAStop(t *testing.T) {
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed = true
		s.Snapshot.Servers = []nova.Server{server("a"), server("b")}
		s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
		markDead(s, "d1")
	})
	plan := s.decide(policy)
	if len(plan.Send) != 2 || !plan.Send[0].CheckStopped || plan.Send[1].CheckStopped {
		t.Errorf("%+v", plan.Send)
	}
}

// The host came back and was fenced again while an instance waited for its retry.
func TestWhatFailedBeforeASecondFencingIsNotForgotten(t *testing.T) {
	for _, c := range []struct {
		name   string
		failed time.Duration // before the fencing
		again  bool
	}{
		{"it failed in the generation before", 5 * time.Minute, true},
		{"it failed yesterday", 23 * time.Hour, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed = true
				one := server("a")
				one.VMState, one.Fault = "error", "No space left on device"
				m := evacuation(1, "a", "failed", "d1")
				m.Created = t0.Add(-c.failed)
				m.Updated = m.Created.Add(10 * time.Second)
				s.Snapshot.Servers, s.Snapshot.Evacuations = []nova.Server{one}, []nova.Migration{m}
			})
			leave := policy
			leave.LeaveError = true
			if plan := s.decide(leave); (len(plan.Send) == 1) != c.again {
				t.Errorf("with leave_error: %+v", plan.Instances)
			}
			if plan := s.decide(policy); len(plan.Send) != 1 || !plan.Send[0].CheckStopped {
				t.Errorf("%+v", plan.Send)
			}
		})
	}
}

// A hypervisor has found the guest. Then another host was powered on
// and took up an old message: Nova does not show the guest any more.
func TestAGuestThatAHypervisorHasFoundIsNotForgotten(t *testing.T) {
	for _, c := range []struct {
		name   string
		d1     nova.Service
		dest   string // where the instance is sent
		states int    // how many are sent
	}{
		{"its host can be used", nova.Service{Host: "d1", Up: true, Enabled: true}, "d1", 1},
		{"its host cannot be used", nova.Service{Host: "d1", Enabled: true}, "", 0},
		{"its host was fenced", nova.Service{Host: "d1", ForcedDown: true}, "", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed = true
				one := server("a")
				one.VMState, one.Exception.Guest = "error", nova.FoundGuest
				s.Snapshot.Servers = []nova.Server{one}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "failed", "d1")}
				s.Attempts["a"] = Attempt{Answered: t0.Add(15 * time.Second)}
			})
			s.Attempts = UpdateAttempts(s.situation(), policy)
			if on := s.Attempts["a"].GuestOn; on != "d1" {
				t.Fatalf("its guest is on %q", on)
			}
			s.Now = s.Attempts["a"].NotBefore
			s.Snapshot.Servers[0].Exception.Guest = nova.FoundNoGuest
			s.Snapshot.Evacuations[0].Dest = "d2"
			s.Snapshot.Services[1] = c.d1
			plan := s.decide(policy)
			if len(plan.Send) != c.states || c.states == 1 && plan.Send[0].Dest != c.dest && c.dest != "" || c.states == 1 && c.dest == "" && plan.Send[0].Dest == "d1" {
				t.Errorf("%+v, %+v", plan.Send, plan.Instances)
			}
		})
	}
}

// An operator has destroyed the guest that a live migration had brought to d1. The next rebuild on
// d1 fails for want of space. Records cross: its end stands in the record of the earlier evacuation.
func TestTheEndThatStandsInTheRecordBeforeTellsThatNoGuestIsLeft(t *testing.T) {
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed, s.Now, s.Snapshot.LiveMigrations = true, t0.Add(5*time.Minute), map[string]string{"a": "d1"}
		s.Snapshot.Servers = []nova.Server{inError("a")}
		s.Snapshot.Servers[0].Exception.Guest, s.Snapshot.Servers[0].Updated = nova.FoundNoGuest, t0.Add(70*time.Second)
		s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "failed", "d1"), evacuation(2, "a", "accepted", "d1")}
		s.Snapshot.Evacuations[0].Updated, s.Snapshot.Evacuations[1].Created = t0.Add(70*time.Second), t0.Add(60*time.Second)
		s.Snapshot.Events = map[int]nova.RebuildEvents{2: {Sent: t0.Add(61 * time.Second), Started: t0.Add(62 * time.Second), Failed: true}}
		s.Snapshot.Began = s.Now
		s.Attempts["a"] = Attempt{Answered: t0.Add(61 * time.Second), LastRecord: 1, GuestOn: "d1"}
	})
	s.Attempts = UpdateAttempts(s.situation(), policy)
	s.Now = s.Attempts["a"].NotBefore
	if plan := s.decide(policy); len(plan.Send) != 1 || plan.Send[0].Dest != "d2" {
		t.Errorf("%+v, %+v", plan.Send, plan.Instances)
	}
}

// A rebuild on the guest's host that fails for want of space
// shows that the guest is gone. Then that host may be full.
func TestAHostThatHasNoGuestAnyMoreIsNotTheOnlyDestination(t *testing.T) {
	for name, c := range map[string]struct {
		fault, event nova.GuestEvidence
		dest         string
	}{
		"its hypervisor has looked":      {nova.FoundNoGuest, nova.NoEvidence, "d2"},
		"only the event has a traceback": {nova.NoEvidence, nova.FoundNoGuest, "d2"},
		"its hypervisor has found one":   {nova.FoundGuest, nova.FoundGuest, "d1"},
		"the cleanup has failed":         {nova.MayHaveStartedGuest, nova.MayHaveStartedGuest, "d1"},
		"nobody knows why it has failed": {nova.NoEvidence, nova.NoEvidence, "d1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed = true
				s.Snapshot.Servers = []nova.Server{inError("a")}
				s.Snapshot.Servers[0].Exception.Guest = c.fault
				s.Snapshot.Events = map[int]nova.RebuildEvents{2: {Failed: true, Exception: nova.Exception{Guest: c.event}}}
				s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1"), evacuation(2, "a", "failed", "d1")}
				s.Snapshot.Evacuations[0].Created, s.Snapshot.Evacuations[0].Updated = t0.Add(-5*time.Minute), t0.Add(-4*time.Minute)
				s.Snapshot.Evacuations[1].Updated = t0.Add(12 * time.Second)
				s.Attempts["a"] = Attempt{Answered: t0.Add(11 * time.Second), LastRecord: 1}
			})
			s.Attempts = UpdateAttempts(s.situation(), policy)
			// The instance is sent to d1 once more, and there is no room.
			s.Now = s.Attempts["a"].NotBefore
			s.Snapshot.Servers[0].Exception = nova.Exception{Kind: nova.NoValidHost}
			s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(3, "a", "error", "d1"))
			plan := s.decide(policy)
			if len(plan.Send) != 1 || plan.Send[0].Dest != c.dest {
				t.Errorf("%+v, %+v", plan.Send, plan.Instances)
			}
		})
	}
}

// An instance that stays by the operator's choice may have been
// sent before that choice was made, and have a guest elsewhere.
func TestOfWhatIsLeftItIsAskedWhetherItHasAGuestElsewhere(t *testing.T) {
	p := policy
	p.Rules.LocalDisks = rules.Leave
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed, s.Facts = true, rules.HostFacts{HasAggregates: true}
		s.Snapshot.Servers = []nova.Server{withLocalDisk("a"), withLocalDisk("b")}
		s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "completed", "d1")}
		s.Snapshot.Evacuations[0].Created, s.Snapshot.Evacuations[0].Updated = t0.Add(-time.Minute), t0.Add(-50*time.Second)
	})
	if asked := PendingQueries(s.situation(), p).Events; len(asked) != 1 || asked[0].Instance != "a" {
		t.Fatalf("asked: %+v", asked)
	}
	if plan := s.decide(p); plan.Instances[0].State != record.InstanceSkipped {
		t.Errorf("before the answer: %+v", plan.Instances)
	}
	s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Sent: t0.Add(-time.Minute), Started: t0.Add(-55 * time.Second)}}
	if plan := s.decide(p); plan.Instances[0].State != record.InstanceWaiting || plan.Instances[1].State != record.InstanceSkipped || plan.Send[0].Dest != "d1" {
		t.Errorf("after it: %+v", plan.Instances)
	}
}

// sharedDisks is a host of an aggregate whose hosts share their disks.
var sharedDisks = rules.HostFacts{HasAggregates: true, Aggregates: []nova.Aggregate{{Hosts: []string{"src", "d1", "d2"}, Metadata: map[string]string{rules.SharedDisks: "true"}}}}

// withLocalDisk is an instance that was booted from an image.
func withLocalDisk(id string) nova.Server {
	s := server(id)
	s.FromImage = true
	return s
}

func TestAnInstanceWhoseDiskIsOnTheHostIsLeft(t *testing.T) {
	leave := policy
	leave.Rules.LocalDisks = rules.Leave
	local, shared := rules.HostFacts{HasAggregates: true}, sharedDisks
	earlier := func(dest string) []nova.Migration {
		m := evacuation(1, "a", "completed", dest)
		m.Created = t0.Add(-2 * time.Hour)
		return []nova.Migration{m}
	}
	for _, c := range []struct {
		name    string
		on      rules.HostFacts
		records []nova.Migration
		want    string
	}{
		{"the others go", local, nil, "a:skipped b:waiting"},
		{"all go where hosts share their disks", shared, nil, "a:waiting b:waiting"},
		{"it waits while Nova does not tell whether they do, and no other one with it", rules.HostFacts{}, nil, "a:failed b:waiting"},
		{"a rebuild that failed has left the disk alone", local, []nova.Migration{evacuation(1, "a", "failed", "d1")}, "a:skipped b:waiting"},
		{"one that nothing ends has not: the host's start destroys the disk", local, []nova.Migration{evacuation(1, "a", "pre-migrating", "dead")}, "a:waiting b:waiting"},
		{"nor has one that no destination took before a start of the host", local, earlier(""), "a:waiting b:waiting"},
		{"one that did arrive has come back since, with its disk", local, earlier("d1"), "a:skipped b:waiting"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Facts = true, c.on
				s.Snapshot.Servers, s.Snapshot.Evacuations = []nova.Server{withLocalDisk("a"), server("b")}, c.records
				s.Snapshot.Services = append(s.Snapshot.Services, nova.Service{Host: "dead", ForcedDown: true, Updated: t0.Add(20 * time.Second)})
			})
			var got []string
			for _, i := range s.decide(leave).Instances {
				got = append(got, i.ID+":"+string(i.State))
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s, expected %s", got, c.want)
			}
		})
	}
}

// Nova starts every instance that it evacuates from error, even if the request wants it stopped.
func TestAnInstanceThatIsToComeBackStopped(t *testing.T) {
	stop := policy
	stop.Rules.Instances, stop.ResetStates = rules.List{{Action: rules.Stopped, What: rules.All}}, []string{"paused"}
	for _, c := range []struct {
		name, vmState string
		records       []nova.Migration
		want          Send
	}{
		{"Nova stops one that runs", "active", nil, Send{Stopped: true}},
		{"one that is stopped stays so", "stopped", nil, Send{}},
		{"one in error is reset first", "error", nil, Send{Stopped: true, Reset: "active", CheckStopped: true}},
		{"so is one that is paused", "paused", nil, Send{Stopped: true, Reset: "active"}},
		{"and one whose evacuation has failed", "error", []nova.Migration{evacuation(1, "a", "failed", "d1")}, Send{Stopped: true, Reset: "active", CheckStopped: true, Dest: "d2", FailedHosts: []string{"d1"}}},
		{"where only its being in error tells what became of that, it is stopped when it has arrived", "error", []nova.Migration{evacuation(1, "a", "accepted", "")}, Send{Stop: true, CheckStopped: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Facts = true, rules.HostFacts{HasAggregates: true, CanEvacuateStopped: true}
				one := server("a")
				one.VMState, one.Updated = c.vmState, t0.Add(history.MaxOverdue+time.Minute) // an operator did it
				s.Now = t0.Add(history.MaxOverdue + 2*time.Minute)
				s.Snapshot.Servers, s.Snapshot.Evacuations = []nova.Server{one}, c.records
			})
			plan := s.decide(stop)
			if c.want.ID = "a"; len(plan.Send) != 1 || !reflect.DeepEqual(plan.Send[0], c.want) {
				t.Errorf("%+v, expected %+v; %+v", plan.Send, c.want, plan.Instances)
			}
		})
	}
}

func TestAnInstanceWaitsWhileItsImageIsNotTold(t *testing.T) {
	p := policy
	p.Rules = rules.Set{Instances: rules.List{{Action: rules.Leave, What: "image", Name: "gold"}}, LocalDisks: rules.Evacuate}
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed, s.Facts = true, rules.HostFacts{HasAggregates: true, Images: map[string]nova.Image{"silver": {}}}
		s.QueryErrors = map[string]error{imageKey("gold"): &nova.Error{Message: "no answer within 1m15s"}}
		s.Snapshot.Servers = []nova.Server{withLocalDisk("a"), withLocalDisk("b"), server("c")}
		s.Snapshot.Servers[0].Image, s.Snapshot.Servers[1].Image = "gold", "silver"
	})
	plan := s.decide(p)
	if len(plan.Send) != 2 || plan.Send[0].ID != "b" || plan.Instances[0].Reason != RuleInputMissing {
		t.Errorf("%+v", plan)
	}
	if words := record.Join(Messages(plan, s.situation())...).String(); !strings.Contains(words, "Glance does not return the image of vm-a, which a rule depends on (no answer within 1m15s).") {
		t.Error(words)
	}
}

func TestALiveMigrationFromAHostThatIsBackIsLeftAlone(t *testing.T) {
	s := newScene(func(s *scene) {
		s.Source, s.Facts = SourceRuns, rules.HostFacts{HasAggregates: true}
		s.Snapshot.Services[0] = nova.Service{Host: "src", Up: true, Enabled: true, Updated: s.Now}
		s.Snapshot.Servers = []nova.Server{withLocalDisk("a")}
		s.Snapshot.LiveMigrations = map[string]string{"a": "d1"}
	})
	p := settings.DefaultPolicy
	p.Rules.LocalDisks = rules.Leave
	if plan := s.decide(p); !plan.Returned || plan.Instances[0].State != record.InstanceSkipped || len(plan.MarkError) > 0 {
		t.Errorf("%+v", plan)
	}
}

// If a power device has switched off another host, this one
// still has its instances, and goes on with their migrations.
func TestAMovedInstanceThatStaysIsPutIntoErrorWhereItsHostWasOff(t *testing.T) {
	for _, c := range []struct {
		name     string
		neverOff bool
		source   SourceState
		keep     int
		settled  bool
	}{
		{"the host was off", false, SourceOff, 1, false},
		{"the host answers, and was never off", true, SourceOn, 0, true},
		{"nobody has looked at the host yet", true, SourceOff, 0, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.NeverOff, s.Source, s.Facts = true, c.neverOff, c.source, rules.HostFacts{HasAggregates: true}
				s.Snapshot.Servers = []nova.Server{withLocalDisk("a")}
				s.Snapshot.LiveMigrations = map[string]string{"a": "compute-2"}
			})
			p := settings.DefaultPolicy
			p.Rules.LocalDisks = rules.Leave
			plan := s.decide(p)
			if len(plan.MarkError) != c.keep || plan.Finished != c.settled || plan.Instances[0].State != record.InstanceSkipped {
				t.Errorf("%+v", plan)
			}
		})
	}
}

func TestTheWaitForNovasLastRecordBeginsAnewWhereMoreWasToDo(t *testing.T) {
	now := t0
	e := &Engine{Now: func() time.Time { return now }}
	open := history.History{UnfinalizedCount: 1}
	if e.finished(true, open) {
		t.Error("it does not wait")
	}
	now = now.Add(finalizeTimeout)
	if !e.finished(true, open) {
		t.Error("it waits for ever")
	}
	if e.finished(false, open) || e.finished(true, open) {
		t.Error("it does not wait again")
	}
}

// An older supervisor has sent the instance to d1, unaware of its live migration to d2. Then d1 has died.
func TestADeadDestinationDoesNotHideAMigratedGuest(t *testing.T) {
	s := newScene(func(s *scene) {
		s.ForcedDownConfirmed, s.Now, s.Snapshot.LiveMigrations = true, t0.Add(2*time.Minute), map[string]string{"a": "d2"}
		markDead(s, "d1")
		s.Snapshot.Services[1].DisabledReason = "nova-evac gen=1 since=2026-03-01T03:00:20Z at=2026-03-01T03:00:20Z: fenced"
		s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", "pre-migrating", "d1")}
		s.Snapshot.Evacuations[0].Updated = t0.Add(10 * time.Second)
		s.Snapshot.Servers = []nova.Server{inError("a")}
	})
	if plan := s.decide(policy); len(plan.Send) != 1 || plan.Send[0].Dest != "d2" {
		t.Errorf("%+v", plan)
	}
}
