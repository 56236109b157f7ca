package supervisor

import (
	"testing"
	"time"
)

func TestATaskIsThatOfTheFirstSupervisorUntilTheTurnOfTheNext(t *testing.T) {
	turns := turns{due: map[string]pendingTask{}, rank: 1}
	for _, c := range []struct {
		after time.Duration
		task  any
		mine  bool
	}{
		{0, notStarted("a"), false},
		{10 * time.Second, notStarted("a"), false},
		{20 * time.Second, notStarted("a"), false},
		{30 * time.Second, notStarted("a"), true},
		{31 * time.Second, notStarted("b"), false}, // something else is to be done
		{42 * time.Second, notStarted("b"), false},
		{55 * time.Second, notStarted("b"), false},
		{62 * time.Second, notStarted("b"), true},
		{90 * time.Second, notStarted("b"), false}, // it was not to be done in between
	} {
		if got := turns.isOurTurn("host", c.task, t0.Add(c.after)); got != c.mine {
			t.Errorf("after %v: %v", c.after, got)
		}
	}
	turns.rank = 0
	if !turns.isOurTurn("host", queryTurn, t0) {
		t.Error("the first one waits")
	}
}
