package chaos

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// mayHaveOldEntry gives a third of the hosts an entry that has only just stopped proving a crash.
func (s *site) mayHaveOldEntry(about string, h *siteHost) {
	if s.chance("old entry "+about+h.name) < 0.33 {
		s.logFatalEntry(h, time.Minute+time.Second)
		s.locked(func() { s.faults["a host that is cut off has an old fatal entry"]++ })
	}
}

func TestFatalEntriesFindTheViolation(t *testing.T) {
	panics := func(hosts int, then func(*site)) func(*site) {
		return func(s *site) {
			for _, h := range s.computes[:hosts] {
				s.panics(h)
			}
			then(s)
		}
	}
	// An entry on a host that lives is false, or a step of the clock has moved it.
	withEntry := func(age time.Duration, failure func(*site)) func(*site) {
		return func(s *site) { s.logFatalEntry(s.computes[0], age); failure(s) }
	}
	ifCrashed := func(change func(*sparing.Evidence)) func(*site) {
		return misled(func(e *sparing.Evidence) {
			if e.Crashed {
				change(e)
			}
		})
	}
	both, skipsCount := lines{cluster: true, heartbeats: true}, ifCrashed(func(e *sparing.Evidence) { e.Silent = 1 })
	for name, c := range map[string]struct {
		failure, weaken func(*site)
		want            string
	}{
		"the rule": {panics(1, func(s *site) { s.expectRunningAfter(45 * time.Second) }),
			ifCrashed(func(e *sparing.Evidence) { e.Crashed = false }), "still off"},
		"the age":     {withEntry(time.Minute, cutFor(both, 45)), func(s *site) { s.noEntryAges = true }, "less than a minute ago"},
		"many panics": {panics(3, func(*site) { time.Sleep(15 * time.Minute) }), skipsCount, "many that have panicked"},
		"a rack":      {withEntry(0, cutFor(both, 150, 150, 150)), skipsCount, "less than a minute ago"},
		"a disarmed host": {withEntry(0, cutOffWhileDisarmed(3*time.Minute, 0)),
			ifCrashed(func(e *sparing.Evidence) { e.Disarmed = false }), "which is disarmed"},
	} {
		t.Run(name, func(t *testing.T) { expectGuardMatters(t, c.failure, c.weaken, c.want) })
	}
}
