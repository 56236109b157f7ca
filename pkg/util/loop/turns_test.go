package loop

import (
	"testing"
	"time"
)

func TestTurnComesAfterTheDelay(t *testing.T) {
	t0, second := time.Now(), Turns{Rank: 1}
	for _, c := range []struct {
		after time.Duration
		task  any
		mine  bool
	}{
		{0, "power on", false},
		{10 * time.Second, "power on", false},
		{20 * time.Second, "power on", false},
		{30 * time.Second, "power on", true},
		{31 * time.Second, "admit", false}, // something else is to be done
		{42 * time.Second, "admit", false},
		{55 * time.Second, "admit", false},
		{62 * time.Second, "admit", true},
		{90 * time.Second, "admit", false}, // it was not to be done in between
	} {
		if got := second.IsOurTurn("host", c.task, t0.Add(c.after)); got != c.mine {
			t.Errorf("after %v: %v", c.after, got)
		}
	}
	if !new(Turns).IsOurTurn("host", "forget", t0) {
		t.Error("the first one waits")
	}
}
