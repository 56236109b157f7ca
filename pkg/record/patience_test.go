package record

import (
	"strings"
	"testing"
	"time"
)

func trouble(problem string) Message {
	return Message{Reason: ReasonNovaUnavailable, Problem: problem, Action: "Check nova-api."}.Transient()
}

func TestATroublePagesOnceItHasLasted(t *testing.T) {
	type step struct {
		at       time.Duration
		messages []Message
		pages    bool
	}
	of := func(messages ...Message) []Message { return messages }
	a, b := trouble("Nova is unreachable."), trouble("Nova returns an error.")
	calm := NoActionNeeded(ReasonInProgress, "It goes on.", "")
	urgent := Message{Reason: ReasonInstancesFailed, Problem: "It fails.", Action: "Look."}
	const patience = Patience
	for name, steps := range map[string][]step{
		"it lasts":                     {{0, of(a), false}, {patience - time.Second, of(a), false}, {patience, of(a), true}, {time.Hour, of(b), true}},
		"its text changes":             {{0, of(a), false}, {time.Minute, of(b, calm), false}, {patience, of(a), true}},
		"it ends, and returns":         {{0, of(a), false}, {time.Minute, of(calm), false}, {patience, of(a), false}},
		"it replaces a page":           {{0, of(urgent), true}, {time.Second, of(a), true}, {2 * time.Second, of(calm), false}},
		"something else needs action":  {{0, of(a, urgent), true}},
		"it has got an action of late": {{0, of(a.Requiring("Look.")), true}},
	} {
		t.Run(name, func(t *testing.T) {
			began := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
			r := NewlyFenced("compute-1", "", Stamp{At: began})
			for _, s := range steps {
				r.Updated = began.Add(s.at)
				r.Status = JoinAfter(r.Status, r.Updated, s.messages...)
				stored, err := Parse(r.Host, r.Encode()) // another supervisor may take the next step
				if err != nil || stored.Status != r.Status || r.Status.Pages() != s.pages {
					t.Fatalf("after %v: %s: %v", s.at, r.Encode(), err)
				}
			}
		})
	}
}

func TestHowATroubleReadsAtFirst(t *testing.T) {
	m := trouble("DANGER.").TransientAs("It is on.")
	s := JoinAfter(Status{}, time.Now(), m)
	want := "It is on. Nothing to do, unless that takes more than 2 minutes: check nova-api."
	if s.String() != want || s.Timeout != Patience || s.Reason != m.Reason {
		t.Errorf("%+v", s)
	}
	if plain := Join(m); !plain.Pages() || plain.String() != "DANGER. Check nova-api." {
		t.Errorf("without a clock: %+v", plain)
	}
}

// Release 0.3 keeps the key when it writes a status of its own.
func TestATroubleEndsWithItsText(t *testing.T) {
	began := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	r := NewlyFenced("compute-1", "", Stamp{At: began})
	r.Status = JoinAfter(r.Status, began, trouble("Nova is unreachable."))
	_, rest, _ := strings.Cut(r.Encode(), " trouble=")
	value, _, _ := strings.Cut(rest, " ")
	r.Status = AwaitingOwner
	stored, err := Parse(r.Host, "trouble="+value+" "+r.Encode())
	if err != nil || value == "" || stored.Status != AwaitingOwner {
		t.Errorf("%+v: %v", stored.Status, err)
	}
}
