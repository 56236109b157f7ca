package history

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func second(n int) time.Time { return time.Date(2026, 3, 1, 3, 0, n, 0, time.UTC) }

// afterControllerLoss is a snapshot at second 300. Instance a was requested at 10, and ctl1 was fenced at 30.
func afterControllerLoss(events nova.RebuildEvents) Snapshot {
	return Snapshot{
		Host: "src", Fenced: Clock{}.LocalFencing(second(0)), Began: second(300), Now: second(300),
		Services: []nova.Service{{Host: "src", ForcedDown: true}, {Host: "d1", Up: true, Enabled: true},
			{Host: "d2", Up: true, Enabled: true}},
		Servers:     []nova.Server{{ID: "a", Host: "src", VMState: "active", TaskState: "rebuilding", Updated: second(10)}},
		Evacuations: []nova.Migration{accepted(1, 10)},
		Events:      map[int]nova.RebuildEvents{1: events}, Allocations: map[string][]string{"a": {"src"}},
		FencedControllers: []ControllerFencing{{Conductor: "ctl1.example.org", At: second(30), SeenAt: second(31)}},
		Gap: Gap{Age: 270 * time.Second, Steady: map[string]time.Duration{"d1": time.Minute},
			ResumedAt: Stamp(second(240))},
	}
}

func accepted(id, at int) nova.Migration {
	return nova.Migration{ID: id, Instance: "a", Source: "src", Status: nova.StatusAccepted, Created: second(at)}
}

func TestWhichRequestHasDiedWithAController(t *testing.T) {
	type events = nova.RebuildEvents
	taken := func(conductors int, host string, at int) events {
		return events{Conductors: conductors, Conductor: host + ".example.org", Taken: second(at)}
	}
	dead, sent := taken(1, "ctl1", 12), events{Conductors: 1, Sent: second(13)}
	begun := events{Conductors: 1, Sent: second(13), Rebuilds: 1, Started: second(14), Host: "d1"}
	on := func(hosts ...string) func(*Snapshot) {
		return func(s *Snapshot) { s.Allocations["a"] = append(hosts, "src") }
	}
	cleared := func(s *Snapshot) { on("d1")(s); s.Servers[0].TaskState, s.Servers[0].Updated = "", second(75) }
	answered := func(s *Snapshot) { s.Answered = map[string]Answer{"a": {}} }
	neverPaused := func(s *Snapshot) { answered(s); s.Gap.ResumedAt = Time{} }
	sentAfterGap := func(s *Snapshot) { answered(s); s.Gap.ResumedAt = Stamp(second(9)) }
	undelivered := func(s *Snapshot) { sentAfterGap(s); s.Answered["a"] = Answer{IsUndelivered: true} }
	const waits, anywhere = "waits", ""
	for name, c := range map[string]struct {
		events events
		change func(*Snapshot)
		want   string // or the host that the retry names
	}{
		"in the fenced conductor":       {dead, on(), anywhere},
		"which had a destination":       {dead, on("d1"), "d1"},
		"which the request named":       {dead, func(s *Snapshot) { s.Evacuations[0].Dest = "d1" }, "d1"},
		"which is not heard":            {dead, on("d2"), waits},
		"which is one of two":           {dead, on("d1", "d2"), waits},
		"in a living conductor":         {taken(1, "ctl2", 12), answered, waits},
		"in the conductor's next boot":  {taken(1, "ctl1", 90), answered, waits},
		"in two conductors":             {taken(2, "ctl1", 12), on(), waits},
		"in a conductor without a name": {events{Conductors: 1}, func(s *Snapshot) { s.FencedControllers[0].Conductor = "" }, waits},
		"sent":                          {sent, on("d1"), waits},
		"sent, and the task is cleared": {sent, cleared, "d1"},
		"cleared after the first event": {begun, cleared, "d1"},
		"cleared after the claim":       {begun, func(s *Snapshot) { cleared(s); s.Evacuations[0].Status = nova.StatusPreMigrating }, waits},
		"cleared before it was sent":    {sent, func(s *Snapshot) { cleared(s); s.Servers[0].Updated = second(12) }, waits},
		"cleared, and then rebooted":    {sent, func(s *Snapshot) { cleared(s); s.Servers[0].TaskState = "rebooting_hard" }, "d1"},
		"cleared just now":              {begun, func(s *Snapshot) { cleared(s); s.Servers[0].Updated = second(290) }, waits},
		"cleared under an older record": {begun, func(s *Snapshot) {
			cleared(s)
			older := accepted(0, -60)
			older.Status, older.Dest, older.Updated = nova.StatusPreMigrating, "d1", second(15)
			s.Evacuations = append(s.Evacuations, older)
		}, waits},
		"cleared by an error":                   {sent, func(s *Snapshot) { cleared(s); s.Servers[0].VMState = vmError }, waits},
		"begun":                                 {begun, on("d1"), waits},
		"no event, and nova-api answered":       {events{}, answered, anywhere},
		"no event, and no pause":                {events{}, neverPaused, waits},
		"no event, sent after the gap":          {events{}, sentAfterGap, waits},
		"RabbitMQ refused it after the gap":     {events{}, undelivered, anywhere},
		"in the fenced conductor, and no pause": {dead, neverPaused, anywhere},
		"cleared, and no pause":                 {sent, func(s *Snapshot) { cleared(s); neverPaused(s) }, "d1"},
		"no event, and no known answer":         {events{}, on(), waits},
		"the events are unknown":                {events{}, func(s *Snapshot) { answered(s); s.Events = nil }, waits},
		"placement is silent":                   {dead, func(s *Snapshot) { s.Allocations = nil }, waits},
		"no fencing":                            {events{}, func(s *Snapshot) { answered(s); s.FencedControllers = nil }, waits},
		"a fencing long before":                 {events{}, func(s *Snapshot) { answered(s); s.FencedControllers[0].At = second(-300) }, waits},
		"a fencing that is news":                {dead, func(s *Snapshot) { s.FencedControllers[0].SeenAt = second(91) }, waits},
		"a later loss":                          {dead, func(s *Snapshot) { s.Gap.Age = 209 * time.Second }, waits},
		"a young request":                       {events{}, func(s *Snapshot) { answered(s); s.Evacuations[0].Created = second(91) }, waits},
		"too few heartbeats":                    {dead, func(s *Snapshot) { s.Gap.Steady["d1"] = 50 * time.Second }, waits},
		"its retry is lost too": {dead, func(s *Snapshot) {
			s.Evacuations, s.Events[2] = append(s.Evacuations, accepted(2, 20)), taken(1, "ctl1", 21)
		}, waits},
	} {
		s := afterControllerLoss(c.events)
		c.change(&s)
		i, got := Read(s).Instances[0], waits
		if !i.InProgress {
			_, got = i.LostRequest()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

const (
	lostTheRace   = "Conflict updating instance a. Expected: {'task_state': ['rebuilding']}."
	lostAfterward = "Conflict updating instance a. Expected: {'task_state': ['rebuild_spawning']}."
)

// Both requests have written into the first record, which names d1.
func TestTheEventsTellWhereCollidingRequestsHaveLeftAGuest(t *testing.T) {
	failed := func(host string, at int, failure string) nova.RebuildEvents {
		return nova.RebuildEvents{Rebuilds: 1, Host: host, Started: second(at), Failed: true, FailedAt: second(at + 5), Exception: exceptionOf(failure)}
	}
	for name, c := range map[string]struct {
		first, retry nova.RebuildEvents
		guest        string
		collision    []string
	}{
		"the retry has won":          {failed("d1", 251, lostTheRace), failed("d2", 251, lostAfterward), "d2", []string{"d1", "d2"}},
		"the late request has won":   {failed("d2", 249, lostAfterward), failed("d1", 251, lostTheRace), "d2", []string{"d1", "d2"}},
		"both were on one host":      {failed("d1", 251, lostAfterward), failed("d1", 251, lostTheRace), "d1", []string{"d1"}},
		"the first had ended before": {failed("d2", 240, "No space"), failed("d1", 251, lostAfterward), "d1", nil},
	} {
		s := afterControllerLoss(c.first)
		s.Evacuations, s.Events[2] = append(s.Evacuations, accepted(2, 250)), c.retry
		s.Evacuations[0].Status, s.Evacuations[0].Dest, s.Evacuations[0].Updated = nova.StatusFailed, "d1", second(256)
		s.Servers[0].VMState, s.Servers[0].TaskState, s.Servers[0].Exception = vmError, "", exceptionOf(lostAfterward)
		if i := Read(s).Instances[0]; i.Guest.Host != c.guest || !slices.Equal(i.Collision(), c.collision) {
			t.Errorf("%s: a guest on %q, and a collision on %q", name, i.Guest.Host, i.Collision())
		}
	}
}

func TestAnOutageDoesNotStretchTheTimeOfARebuild(t *testing.T) {
	for name, c := range map[string]struct {
		isFenced, isRetried bool
		want                time.Duration
	}{
		"a slow rebuild":                      {want: 750 * time.Second},
		"one that met a controller's fencing": {isFenced: true, want: MinOverdue},
		"a record that a retry has taken":     {isRetried: true, want: MinOverdue},
	} {
		s := afterControllerLoss(nova.RebuildEvents{})
		s.Evacuations[0].Status, s.Evacuations[0].Updated = nova.StatusDone, second(260)
		if !c.isFenced {
			s.FencedControllers = nil
		}
		if c.isRetried {
			s.Evacuations = append(s.Evacuations, accepted(2, 250))
		}
		if got := Read(s).OverdueAfter(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// The last result is that of a rebuild without a guest, and hides how the other one has ended.
func TestEachHostOfADoubledRequestMayHaveAGuest(t *testing.T) {
	s := afterControllerLoss(nova.RebuildEvents{Conductors: 2, Rebuilds: 2, Host: "d1", OtherHosts: []string{"d2"},
		Started: second(12), LastStarted: second(251), Failed: true, FailedAt: second(240), Exception: exceptionOf(lostTheRace)})
	s.Evacuations[0].Status, s.Evacuations[0].Dest, s.Evacuations[0].Updated = nova.StatusFailed, "d1", second(240)
	s.Servers[0].VMState, s.Servers[0].TaskState, s.Servers[0].Exception = vmError, "", exceptionOf(lostTheRace)
	i := Read(s).Instances[0]
	if others := i.OtherGuestHosts("d1"); i.Guest.Host != "d1" || !slices.Equal(others, []string{"d2"}) {
		t.Errorf("guests on %q and %q, want d1 and d2", i.Guest.Host, others)
	}

	s.Evacuations = append(s.Evacuations, accepted(2, 250))
	s.Events[2] = nova.RebuildEvents{Rebuilds: 1, Host: "d1", Started: second(252)}
	if got := Read(s).Instances[0].Collision(); !slices.Equal(got, []string{"d1", "d2"}) {
		t.Errorf("beside a retry: a collision on %q, want d1 and d2", got)
	}
}
