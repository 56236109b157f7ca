package record

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestARequestForARestartStandsUntilTheNextWrite(t *testing.T) {
	at := time.Date(2026, 3, 1, 3, 0, 0, 5e8, time.UTC)
	later := at.Add(time.Second)
	r := NewlyFenced("compute-1", "", Stamp{At: at}).Returned("", at)
	r.Restart = Restart{Number: 2, Needed: 1, At: at}
	older := func(from, to string) string { return strings.Replace(r.Encode(), from, to, 1) }
	for _, c := range []struct {
		name, value string
		stands      bool
		number      int
	}{
		{"as it was written", r.Encode(), true, 2},
		{"an operator's command", r.WithRequest(RequestForget, later).Encode(), false, 2},
		{"a hold in the same second", r.Held(HeldByOperator, Status{}, at).Encode(), false, 2},
		{"a claim in the same second", r.WithOwner("ctl1", at).Encode(), false, 2},
		{"another status in the same second", r.Returned("", at).Encode(), false, 2},
		{"a further evacuation", r.Reopened(at).Encode(), false, 2},
		{"a fencing", r.NextGeneration("", Stamp{At: at}).Encode(), false, 0},
		{"an older version's write", older("updated=2026-03-01T03:00:00Z", "updated=2026-03-01T03:00:01Z"), false, 2},
		{"an older version's next generation", older("gen=1", "gen=2"), false, 0},
	} {
		got, err := Parse(r.Host, c.value)
		if err != nil || got.RequestsRestart() != c.stands || got.Restart.Number != c.number {
			t.Errorf("%s: %+v, %v", c.name, got.Restart, err)
		}
		if c.number > 0 && got.RestartID() != r.RestartID() {
			t.Errorf("%s: the request has become %s", c.name, got.RestartID())
		}
	}
	for _, bad := range []string{"yes", "1/2", "1/0/1", "1/-1/1"} {
		if _, err := Parse(r.Host, older("restart=1/2/1/2026-03-01T03:00:00Z", "restart="+bad)); !errors.Is(err, ErrMalformed) {
			t.Errorf("restart=%s: %v", bad, err)
		}
	}
}
