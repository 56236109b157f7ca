package disks

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestWaitRules(t *testing.T) {
	reach := func(sights ...Sight) (r Reach) {
		for _, sight := range sights {
			r.Hosts[sight] = append(r.Hosts[sight], "a host")
		}
		return r
	}
	isLate := func(w *Wait) { w.Now = noon.Add(answerTimeout) }
	isPending := func(w *Wait) { w.Source.Looks.By = map[string]rules.Look{"a host": {IsPending: true}} }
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
		"a host is still looking":     {func(w *Wait) { isLate(w); isPending(w) }, reach(No), true},
		"nobody is asked":             {func(w *Wait) { w.AsksMonitors = false }, reach(Unknown), false},
		"the source is on":            {func(w *Wait) { w.IsSourceOn = true }, reach(Unknown), false},
	} {
		w := Wait{Reach: c.reach, Since: noon, Now: noon.Add(answerTimeout - time.Second), AsksMonitors: true}
		w.IsSilent = len(SilentHosts(w.Source, c.reach, nil)) > 0
		if c.change != nil {
			c.change(&w)
		}
		if got := w.AwaitsYes(); got != c.want {
			t.Errorf("%s: it waits: got %v, want %v", name, got, c.want)
		}
	}
}

func TestTimeoutRules(t *testing.T) {
	known := rules.HostFacts{Looks: rules.Looks{KnownGroup: []string{"a", "b"}}}
	declared := rules.HostFacts{Aggregates: []nova.Aggregate{{Metadata: map[string]string{rules.SharedDisks: "true"}}}}
	hasHadYes := rules.HostFacts{Looks: rules.Looks{HasHadYes: true}}
	for name, c := range map[string]struct {
		wait Wait
		want time.Duration
	}{
		"known from the marks": {Wait{Source: known, IsSilent: true}, 5 * time.Minute},
		"declared":             {Wait{Source: declared, IsSilent: true}, 5 * time.Minute},
		"known from a yes":     {Wait{Source: hasHadYes, IsSilent: true}, 5 * time.Minute},
		"nobody is silent":     {Wait{Source: known}, time.Minute},
		"a full member":        {Wait{Source: known, IsSilent: true, IsSourceFullMember: true}, time.Minute},
		"not known":            {Wait{IsSilent: true}, time.Minute},
	} {
		if got := c.wait.Deadline().Sub(c.wait.Since); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestSilentHostsAreThoseThatMayYetSayYes(t *testing.T) {
	source := rules.HostFacts{Looks: rules.Looks{KnownGroup: []string{"peer"}, Mute: map[string]bool{"outside": true}}}
	var reach Reach
	reach.Hosts[Unknown], reach.Hosts[Declared] = []string{"outside", "hung"}, []string{"declared"}
	reach.Hosts[No], reach.Hosts[Yes] = []string{"no"}, []string{"yes"}
	got, want := SilentHosts(source, reach, []string{"peer", "stranger"}), []string{"hung", "declared", "peer"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
