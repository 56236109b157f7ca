package disks

import (
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestADeclarationDoesNotCountForAHostThatIsStillLooking(t *testing.T) {
	facts := rules.HostFacts{Looks: rules.Looks{By: map[string]rules.Look{"dest": {IsPending: true}}}}
	facts.Aggregates = []nova.Aggregate{{Hosts: []string{"dest"}, Metadata: map[string]string{rules.SharedDisks: "true"}}}
	if got := SightOf(facts, "a", "dest"); got != Unknown {
		t.Errorf("got %v, want %v", got, Unknown)
	}
}

func TestSightFollowsFromTheAnswerAndTheDeclaration(t *testing.T) {
	last := time.Date(2027, 1, 4, 3, 0, 0, 0, time.UTC)
	type reply = instancemonitor.DiskAnswer
	found := func(mark time.Time) reply { return reply{Mark: mark, Found: []string{"a"}} }
	marked, unmarked := rules.Looks{LastMark: last, HasMarked: true}, rules.Looks{LastMark: last}
	for name, c := range map[string]struct {
		source               rules.Looks
		answer               reply
		err                  error
		undeclared, declared Sight
	}{
		"the last mark":                  {marked, found(last), nil, Yes, Yes},
		"a mark after the last reported": {marked, found(last.Add(time.Minute)), nil, Yes, Yes},
		"a mark of an hour before":       {marked, found(last.Add(-MarkLifetime)), nil, Yes, Yes},
		"an older mark":                  {marked, found(last.Add(-MarkLifetime - time.Second)), nil, Unknown, Yes},
		"no mark of a source with marks": {marked, found(time.Time{}), nil, Unknown, Unknown},
		"no mark of a source without":    {unmarked, found(time.Time{}), nil, Unknown, Yes},
		"no time to judge a mark by":     {rules.Looks{}, found(last), nil, Unknown, Yes},
		"a mark, and no disk":            {marked, reply{Mark: last}, nil, No, No},
		"an unusable directory":          {marked, reply{Mark: last, Unknown: []string{"a"}}, nil, Unknown, Declared},
		"no answer":                      {marked, found(last), errors.New("silence"), Unknown, Declared},
	} {
		facts := rules.HostFacts{Looks: c.source}
		question := instancemonitor.DiskQuestion{Instances: []string{"a"}}
		facts.Looks.By = map[string]rules.Look{"dest": rules.LookOf(question, c.answer, c.err)}
		if got := SightOf(facts, "a", "dest"); got != c.undeclared {
			t.Errorf("%s, undeclared: got %v, want %v", name, got, c.undeclared)
		}
		facts.Aggregates = []nova.Aggregate{{Hosts: []string{"dest"}, Metadata: map[string]string{rules.SharedDisks: "true"}}}
		if got := SightOf(facts, "a", "dest"); got != c.declared {
			t.Errorf("%s, declared: got %v, want %v", name, got, c.declared)
		}
	}
}
