package status

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestAcknowledgedNeverTakesOneBack(t *testing.T) {
	const three, four, five = "=2026-03-01T03:00:00Z", "=2026-03-01T04:00:00Z", "=2026-03-01T05:00:00Z"
	for _, c := range []struct{ before, host, want string }{
		{"", "c1", "c1" + four},
		{"c1" + three + " c2" + three, "c1", "c1" + four + " c2" + three},
		{"c1" + five, "c1", "c1" + five},
		{"*" + five, "c1", "*" + five},
		{"c1" + three + " c2" + five, record.AllHosts, "*" + four + " c2" + five},
		{"c2 c3=soon", "c1", "c1" + four},
	} {
		a := ParseAcknowledged(c.before)
		a.Add(c.host, time.Date(2026, 3, 1, 4, 0, 0, 0, time.UTC))
		if got := a.Encode(); got != c.want {
			t.Errorf("%q and %s: got %q, want %q", c.before, c.host, got, c.want)
		}
	}
}

func TestAcknowledgedFailuresRaiseNoWarning(t *testing.T) {
	now := time.Date(2026, 3, 1, 4, 0, 0, 0, time.UTC)
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	for name, c := range map[string]struct {
		acknowledged Acknowledged
		want         []string
	}{
		"none":                 {nil, []string{"ctl1", "c2", "c1", "*", "series", "unstable"}},
		"one host":             {Acknowledged{"c1": now}, []string{"ctl1", "c2", "*"}},
		"its first failure":    {Acknowledged{"c1": ago(45)}, []string{"ctl1", "c2", "c1", "*", "series"}},
		"all, before the last": {Acknowledged{record.AllHosts: ago(15)}, []string{"ctl1"}},
		"all":                  {Acknowledged{record.AllHosts: now}, nil},
	} {
		past := Past{
			Failures: Failures{"c1": {ago(50), ago(40), ago(30)}}, Acknowledged: c.acknowledged,
			Seen: map[string]time.Time{"c2": ago(20), "ctl1": ago(10), record.AllHosts: ago(60)},
		}
		var got []string
		w := past.Warnings(now, FailedWithin)
		for _, f := range w.Failed {
			got = append(got, f.Host)
		}
		if len(w.Series.Hosts) > 0 {
			got = append(got, "series")
		}
		if len(past.Failures.Except(c.acknowledged).UnstableHosts(now, FailedWithin)) > 0 {
			got = append(got, "unstable")
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
