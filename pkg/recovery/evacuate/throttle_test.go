package evacuate

import (
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// failures returns n failures that have taken the same time, spread over a number of destinations.
func failures(n, destinations int, took time.Duration) (o outcomes) {
	for k := range n {
		o.failures = append(o.failures, failure{dest: fmt.Sprint("d", k%destinations), took: took})
	}
	return o
}

func TestWidthFollowsFailuresAndSuccesses(t *testing.T) {
	const limit, quick = 100, minTimeout - time.Second
	type poll struct {
		after    time.Duration
		inFlight int
		outcomes outcomes
	}
	overload := poll{0, 60, failures(60, 3, minTimeout)}
	for _, c := range []struct {
		name  string
		polls []poll
		want  float64
	}{
		{"successes alone", []poll{{0, 60, outcomes{successes: 50}}}, 0},
		{"one failure", []poll{{0, 60, failures(1, 3, minTimeout)}}, 0},
		{"a broken destination", []poll{{0, 60, failures(30, 1, minTimeout)}}, 0},
		{"the only destination", []poll{{2 * minTimeout, 26, failures(26, 1, minTimeout)}}, minWidth},
		{"a broken one beside one that works",
			[]poll{{2 * minTimeout, 26, outcomes{successes: 1}}, {minTimeout, 26, failures(26, 1, minTimeout)}}, 0},
		{"quick failures on the only destination", []poll{{2 * minTimeout, 26, failures(26, 1, quick)}}, 0},
		{"a few timeouts", []poll{{0, 60, failures(6, 3, minTimeout)}}, 50},
		{"timeouts at the end of a wave", []poll{{0, 60, outcomes{}}, {0, 10, failures(6, 3, minTimeout)}}, 50},
		{"timeouts in a later wave", []poll{{0, 60, outcomes{}}, {}, {0, 30, failures(6, 3, minTimeout)}}, 20},
		{"timeouts in a wave beyond the limit", []poll{{0, 120, failures(2, 3, minTimeout)}, {0, 118, outcomes{}}}, 98},
		{"only timeouts", []poll{overload}, minWidth},
		{"timeouts among few rebuilds", []poll{{0, 60, outcomes{}}, {0, minWidth, failures(8, 3, minTimeout)}}, 0},
		{"a few quick failures", []poll{{0, 20, failures(6, 3, quick)}}, 90},
		{"only quick failures", []poll{{0, 60, failures(60, 3, quick)}}, Burst},
		{"quick failures within one burst", []poll{{0, Burst, failures(16, 3, quick)}}, 0},
		{"quick failures do not widen", []poll{overload, {0, 60, failures(6, 3, quick)}}, minWidth},
		{"successes widen", []poll{overload, {0, 8, outcomes{successes: 8}}}, 12},
		{"slow ones add one slot with each round", []poll{overload, {0, 8, outcomes{successes: 8, slowSuccesses: 8}}}, 9},
		{"up to the limit", []poll{overload, {0, 8, outcomes{successes: 184}}}, 0},
		{"it stays narrow while nothing runs", []poll{overload, {after: throttleMemory}}, minWidth},
		{"but not for ever", []poll{overload, {after: throttleMemory + time.Second}}, 0},
		{"unless it is full", []poll{overload, {throttleMemory, minWidth, outcomes{}}, {after: throttleMemory}}, minWidth},
		{"instances that fail alone do not keep it so",
			[]poll{overload, {throttleMemory, 2, failures(2, 2, minTimeout)}, {after: time.Second}}, 0},
	} {
		now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		w := width{lastSuccess: now}
		for _, p := range c.polls {
			now = now.Add(p.after)
			w = w.after(p.outcomes, p.inFlight, limit, now)
		}
		if w.slots != c.want {
			t.Errorf("%s: got %v slots, want %v", c.name, w.slots, c.want)
		}
	}
}

func TestThrottleDividesItsWidthAmongHosts(t *testing.T) {
	var throttle Throttle
	now := time.Now()
	require := func(host string, wanted int, o outcomes, want int) {
		t.Helper()
		if got := throttle.observe(host, demand{wanted: wanted, limit: 128}, o, 256, now); got != want {
			t.Errorf("width of %s: got %d, want %d", host, got, want)
		}
	}
	require("a", 50, failures(50, 3, time.Minute), 8)
	require("b", 50, outcomes{}, 4)
	require("a", 50, outcomes{}, 4)
	require("b", 1, outcomes{successes: 8}, 6)
	require("a", 50, outcomes{}, 11)
	throttle.leave("b")
	require("a", 50, outcomes{}, 12)
}

func TestANarrowedWaveBeginsWithTheInstancesThatHaveFailedLeast(t *testing.T) {
	var plan Plan
	s := Situation{Attempts: map[string]Attempt{}}
	for n, count := range []int{3, 1, 2, 0} {
		id := fmt.Sprint(n)
		plan.Instances, s.Attempts[id] = append(plan.Instances, Verdict{ID: id, State: record.InstanceWaiting}), Attempt{Failures: count}
	}
	for _, c := range []struct {
		width, maxInFlight int
		want               string
	}{{0, 4, "[0 1 2 3]"}, {8, 4, "[3 1 2 0]"}, {8, 3, "[1 2 0 3]"}} {
		plan.Width = c.width
		if got := fmt.Sprint(sendingOrder(plan, s, settings.Policy{MaxInFlight: c.maxInFlight})); got != c.want {
			t.Errorf("width %d, max_in_flight %d: got %s, want %s", c.width, c.maxInFlight, got, c.want)
		}
	}
}
