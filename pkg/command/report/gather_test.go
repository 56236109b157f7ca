package report

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// fakeNova has evacuation records, and their instances, some of which are deleted.
type fakeNova struct {
	records    []nova.Migration
	deleted    []string
	rebuilt    string // this instance was rebuilt long after its evacuation
	actionsErr error  // the error of EvacuateActions
	serverErr  error  // the error of Server
}

func (f fakeNova) Evacuations(_ context.Context, _ string, since time.Time) ([]nova.Migration, error) {
	all := slices.Clone(f.records)
	all = slices.DeleteFunc(all, func(m nova.Migration) bool { return m.Created.Before(since) })
	slices.SortFunc(all, func(a, b nova.Migration) int { return b.Created.Compare(a.Created) })
	return all, nil
}

func (f fakeNova) Servers(context.Context, string) ([]nova.Server, error) {
	return []nova.Server{{ID: "left", Name: "left", Host: "compute-1", VMState: "suspended"}}, nil
}

func (f fakeNova) Server(_ context.Context, id string) (nova.Server, error) {
	if slices.Contains(f.deleted, id) {
		return nova.Server{}, &nova.Error{Op: "show instance " + id, Kind: nova.ErrNotFound}
	}
	s := nova.Server{ID: id, Name: id, Host: "compute-2", VMState: "active"}
	for _, m := range f.records {
		if m.Instance == id {
			s.Launched = m.Created.Add(8 * time.Second)
		}
	}
	if id == f.rebuilt {
		s.Launched = after(900)
	}
	return s, f.serverErr
}

func (fakeNova) Actions(context.Context, string) ([]nova.Action, error) {
	return []nova.Action{{Name: "evacuate"}, {Name: "create"}}, nil
}

func (f fakeNova) EvacuateActions(_ context.Context, id string, since time.Time) ([]nova.EvacuateAction, error) {
	var all []nova.EvacuateAction
	for _, m := range f.records {
		if m.Instance == id && !m.Created.Before(since) {
			all = append(all, nova.EvacuateAction{Request: "req-" + id, Started: m.Created, Dest: m.Dest, Finished: m.Updated})
		}
	}
	return all, f.actionsErr
}

func (fakeNova) IsGuestRunning(context.Context, string) (bool, error) { return true, nil }

func (fakeNova) Skew() nova.Skew { return nova.Skew{} }

func evacuated(id int, instance, source string, began int) nova.Migration {
	return nova.Migration{ID: id, Instance: instance, Source: source, Dest: "compute-2", Status: nova.StatusDone,
		Created: after(began), Updated: after(began + 10)}
}

func TestAReportIsOfOneFencing(t *testing.T) {
	all := []nova.Migration{
		evacuated(1, "day-before", "compute-1", -86400), evacuated(2, "before", "compute-1", -60), evacuated(3, "first", "compute-1", 0),
		evacuated(4, "second", "compute-1", 30), evacuated(5, "came-here", "compute-3", 40), evacuated(6, "fenced-again", "compute-1", 900),
	}
	now := record.NewlyFenced("compute-1", "", record.Stamp{At: t0})
	over := now.Finished(after(100))
	fenced := Fencing{Gen: 1, Since: t0}
	for _, c := range []struct {
		name string
		f    Fencing
		want string
		gaps string
	}{
		{"the last one", Fencing{Gen: 1, Since: t0, Record: &over}, "fenced-again, first, left, second", ""},
		{"it was fenced again", Fencing{Gen: 1, Since: t0, Until: after(600), Superseded: true}, "fenced-again, first, left, second", ""},
		{"it was fenced again while one was under way", Fencing{Gen: 2, Since: after(35), Until: after(600), Superseded: true}, "fenced-again, left, second", ""},
		{"it was let in", fenced, "fenced-again, first, left, second", ""},
		{"nobody knows when it was", Fencing{}, "before, fenced-again, first, left, second", "more than 1h0m0s before these"},
	} {
		t.Run(c.name, func(t *testing.T) {
			facts, err := Gather(t.Context(), fakeNova{records: all}, nova.Service{Host: "compute-1"}, c.f, func() time.Time { return after(1000) })
			if err != nil {
				t.Fatal(err)
			}
			r := Build(facts)
			var ids []string
			for _, i := range r.Instances {
				ids = append(ids, i.ID)
			}
			slices.Sort(ids)
			if got := strings.Join(ids, ", "); got != c.want || !strings.Contains(strings.Join(r.Gaps, " "), c.gaps) {
				t.Errorf("%s; it lacks %q", got, r.Gaps)
			}
		})
	}
}

func TestTheClustersHistoryTellsWhenNothingElseDoes(t *testing.T) {
	all := []nova.Migration{evacuated(1, "first", "compute-1", 5), evacuated(2, "second", "compute-1", 30)}
	for _, c := range []struct {
		name    string
		history []int
		want    int // -1: nobody knows
	}{
		{"the last fencing before the first evacuation", []int{900, 1, -600, 2}, 2},
		{"clocks are a second or two apart", []int{7}, 7},
		{"it was fenced after them alone", []int{900}, -1},
		{"it was fenced long before, and evacuated by hand", []int{-7200}, -1},
		{"the cluster does not remember", nil, -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			var f Fencing
			for _, at := range c.history {
				f.History = append(f.History, after(at))
			}
			facts, err := Gather(t.Context(), fakeNova{records: all}, nova.Service{Host: "compute-1"}, f, func() time.Time { return after(1000) })
			if err != nil {
				t.Fatal(err)
			}
			r := Build(facts)
			if r.FencedUnknown != (c.want < 0) || !r.FencedUnknown && !r.Fenced.Equal(after(c.want).Add(halfSecond)) || r.Counts.Back != 2 {
				t.Errorf("fenced %v, unknown %v: %v; it lacks %q", r.Fenced, r.FencedUnknown, r.Instances, r.Gaps)
			}
		})
	}
}

func TestWhatNovaDoesNotTellIsSaid(t *testing.T) {
	over := record.NewlyFenced("compute-1", "", record.Stamp{At: t0}).Finished(after(100))
	completed := evacuated(3, "completed", "compute-1", 6)
	completed.Status, completed.Updated = nova.StatusCompleted, after(500)
	rebuilt := completed
	rebuilt.ID, rebuilt.Instance = 5, "rebuilt"
	failed := evacuated(4, "failed", "compute-1", 7)
	failed.Status = nova.StatusFailed
	fake := fakeNova{records: []nova.Migration{evacuated(1, "a", "compute-1", 4), evacuated(2, "gone", "compute-1", 5), completed, rebuilt, failed},
		deleted: []string{"gone"}, rebuilt: "rebuilt", actionsErr: &nova.Error{Op: "list actions", Kind: nova.ErrRefused, Message: "the policy"}}
	facts, err := Gather(t.Context(), fake, nova.Service{Host: "compute-1"}, Fencing{Gen: 1, Since: t0, Record: &over},
		func() time.Time { return after(1000) })
	if err != nil {
		t.Fatal(err)
	}
	r := Build(facts)
	states := map[string]InstanceState{}
	for _, i := range r.Instances {
		states[i.ID] = i.State
	}
	for id, want := range map[string]InstanceState{"a": Back, "completed": Back, "rebuilt": Back, "failed": Remains, "left": Remains} {
		if states[id] != want {
			t.Errorf("%s is %s", id, states[id])
		}
	}
	gaps := strings.Join(r.Gaps, "\n")
	for _, want := range []string{"list actions: the policy", "the recovery time of 1 of", "the exact start time of 1 of"} {
		if !strings.Contains(gaps, want) {
			t.Errorf("it does not say %q: %s", want, gaps)
		}
	}
	// One instance was deleted after it was back: only the end of its evacuation is known.
	if r.Downtime.Counted != 3 || r.Downtime.Median != Seconds(14*time.Second) || r.Downtime.Worst != Seconds(15*time.Second) {
		t.Errorf("%+v", r.Downtime)
	}
	// Nova's action has no end, and the host is back: its record is completed.
	facts.Actions = map[string][]nova.EvacuateAction{"completed": {{Request: "r", Started: after(6)}}}
	for _, i := range Build(facts).Instances {
		if i.ID == "completed" && i.State != Back {
			t.Errorf("an evacuation without an end, whose record is completed, is %s", i.State)
		}
	}
	fake.serverErr = &nova.Error{Op: "show instance", Kind: nova.ErrUnknownOutcome}
	if _, err := Gather(t.Context(), fake, nova.Service{Host: "compute-1"}, Fencing{}, time.Now); !errors.Is(err, nova.ErrUnknownOutcome) {
		t.Errorf("Nova is away: %v", err)
	}
}

// late is a Nova that does not answer the first questions about each instance.
type slowNova struct {
	fakeNova
	mu    *sync.Mutex
	asked map[string]int
	times int
}

func (l slowNova) Server(ctx context.Context, id string) (nova.Server, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.asked[id]++; l.asked[id] <= l.times {
		return nova.Server{}, &nova.Error{Op: "show instance " + id, Kind: nova.ErrUnknownOutcome, Message: "no answer within 10s"}
	}
	return l.fakeNova.Server(ctx, id)
}

func TestAnAnswerThatIsLateDoesNotCostTheReport(t *testing.T) {
	all := fakeNova{records: []nova.Migration{evacuated(1, "first", "compute-1", 0), evacuated(2, "second", "compute-1", 30)}}
	for times, fails := range map[int]bool{2: false, 3: true} {
		n := slowNova{all, &sync.Mutex{}, map[string]int{}, times}
		facts, err := Gather(t.Context(), n, nova.Service{Host: "compute-1"}, Fencing{Gen: 1, Since: t0}, func() time.Time { return after(1000) })
		if (err != nil) != fails || !fails && len(facts.Servers) != 2 {
			t.Errorf("%d are late: %d instances, %v", times, len(facts.Servers), err)
		}
	}
}

// If a user stops an instance that has come back, the report still says that it was back.
func TestWhatWasStoppedLaterWasBack(t *testing.T) {
	for _, c := range []struct {
		name        string
		actions     string // newest first
		evacuations int
		since       bool
	}{
		{"it runs", "evacuate create", 1, false},
		{"it was stopped when its host died", "evacuate stop create", 1, false},
		{"it was stopped afterwards", "stop evacuate create", 1, true},
		{"it was stopped again, as it had been", "stop evacuate evacuate stop create", 2, false},
		{"it had been stopped once, and started", "stop evacuate start stop create", 1, true},
		{"it was evacuated before, too", "stop evacuate start stop evacuate create", 1, true},
		{"a rule has had it come back stopped", "evacuate reboot create", 1, false},
		{"Nova does not tell", "", 1, false},
	} {
		var actions []nova.Action
		for name := range strings.FieldsSeq(c.actions) {
			actions = append(actions, nova.Action{Name: name})
		}
		if got := stoppedAfterArrival(actions, c.evacuations); got != c.since {
			t.Errorf("%s: %t", c.name, got)
		}
	}
	for since, log := range map[bool][]nova.Action{false: {{Name: "evacuate"}}, true: {{Name: "stop"}, {Name: "evacuate"}}} {
		i := newBuilder(Facts{Service: nova.Service{Host: "compute-1"}, Migrations: []nova.Migration{evacuated(1, "a", "compute-1", 5)},
			Servers: map[string]nova.Server{"a": {ID: "a", Host: "compute-2", VMState: "stopped"}}, ActionLogs: map[string][]nova.Action{"a": log},
			Actions: map[string][]nova.EvacuateAction{"a": {{Started: after(5), Finished: after(15)}}}}).instance("a")
		if i.State != Back || i.Stopped == since {
			t.Errorf("%+v", i)
		}
	}
}
