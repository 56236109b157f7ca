package disks

import (
	"testing"
	"time"
)

func TestWaitRules(t *testing.T) {
	reach := func(sights ...Sight) (r Reach) {
		for _, sight := range sights {
			r.Hosts[sight] = append(r.Hosts[sight], "a host")
		}
		return r
	}
	isLate := func(w *Wait) { w.Now = noon.Add(answerTimeout) }
	for name, c := range map[string]struct {
		change func(*Wait)
		reach  Reach
		want   bool
	}{
		"a host is silent":            {nil, reach(No, Unknown), true},
		"a declared host is silent":   {nil, reach(No, Declared), true},
		"a host with a yes is barred": {nil, reach(No, Yes), true},
		"no host is usable":           {nil, reach(), true},
		"all say no":                  {nil, reach(No, No), false},
		"all say no, in a gap":        {func(w *Wait) { w.IsInGap = true }, reach(No), true},
		"the time is over":            {isLate, reach(Unknown), false},
		"the time is over, in a gap":  {func(w *Wait) { isLate(w); w.IsInGap = true }, reach(Unknown), false},
		"a first answer is missing":   {func(w *Wait) { isLate(w); w.LacksFirstAnswers = true }, reach(No), true},
		"nobody is asked":             {func(w *Wait) { w.AsksMonitors = false }, reach(Unknown), false},
		"the source is on":            {func(w *Wait) { w.IsSourceOn = true }, reach(Unknown), false},
	} {
		w := Wait{Since: noon, Now: noon.Add(answerTimeout - time.Second), AsksMonitors: true}
		if c.change != nil {
			c.change(&w)
		}
		if got := w.AwaitsYes(c.reach); got != c.want {
			t.Errorf("%s: it waits: got %v, want %v", name, got, c.want)
		}
	}
}
