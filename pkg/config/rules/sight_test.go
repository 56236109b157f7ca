package rules

import (
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestSightFollowsFromTheAnswerAndTheDeclaration(t *testing.T) {
	last := time.Date(2027, 1, 4, 3, 0, 0, 0, time.UTC)
	type answer = instancemonitor.DiskAnswer
	found := func(mark time.Time) answer { return answer{Mark: mark, Found: []string{"a"}} }
	marked, unmarked := Looks{LastMark: last, HasMarked: true}, Looks{LastMark: last}
	for name, c := range map[string]struct {
		source               Looks
		answer               answer
		err                  error
		undeclared, declared Sight
	}{
		"the last mark":                  {marked, found(last), nil, Yes, Yes},
		"a mark after the last reported": {marked, found(last.Add(time.Minute)), nil, Yes, Yes},
		"a mark of an hour before":       {marked, found(last.Add(-MarkLifetime)), nil, Yes, Yes},
		"an older mark":                  {marked, found(last.Add(-MarkLifetime - time.Second)), nil, Unknown, Yes},
		"no mark of a source with marks": {marked, found(time.Time{}), nil, Unknown, Unknown},
		"no mark of a source without":    {unmarked, found(time.Time{}), nil, Unknown, Yes},
		"no time to judge a mark by":     {Looks{}, found(last), nil, Unknown, Yes},
		"a mark, and no disk":            {marked, answer{Mark: last}, nil, No, No},
		"an unusable directory":          {marked, answer{Mark: last, Unknown: []string{"a"}}, nil, Unknown, Declared},
		"no answer":                      {marked, found(last), errors.New("silence"), Unknown, Declared},
	} {
		facts := HostFacts{Looks: c.source}
		question := instancemonitor.DiskQuestion{Instances: []string{"a"}}
		facts.Looks.By = map[string]Look{"dest": LookOf(question, c.answer, c.err)}
		if got := facts.SightOf("a", "dest"); got != c.undeclared {
			t.Errorf("%s, undeclared: got %v, want %v", name, got, c.undeclared)
		}
		facts.Aggregates = []nova.Aggregate{{Hosts: []string{"dest"}, Metadata: map[string]string{SharedDisks: "true"}}}
		if got := facts.SightOf("a", "dest"); got != c.declared {
			t.Errorf("%s, declared: got %v, want %v", name, got, c.declared)
		}
	}
}
