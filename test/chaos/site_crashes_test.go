package chaos

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// ---- fatal entries in the BMCs' event logs: see site_network_test.go

// panicRecord is a system event that asserts an OS critical stop.
var panicRecord = [16]byte{2: 0x02, 10: 0x20, 12: 0x6f, 13: 0xa1}

// logProvesCrash reads the log of the BMC that a host's fence device addresses. The caller has locked the site.
func (s *site) logProvesCrash(h *siteHost) bool {
	h = s.compute(cmp.Or(s.wrongBMCs[h.name], h.name))
	if h.fatalAt.IsZero() || h.cut.bmc {
		return false
	}
	entry := bmc.Entry{Record: panicRecord, Age: time.Since(h.fatalAt), HasAge: true}
	if s.noEntryAges {
		entry.Age = 0
	}
	_, hasCrashed := bmc.Log{Entries: []bmc.Entry{entry}}.Crash()
	return hasCrashed
}

func (s *site) logFatalEntry(h *siteHost, age time.Duration) {
	s.log("the BMC of %s has a fatal entry, of %v ago", h.name, age)
	s.locked(func() { h.fatalAt = time.Now().Add(-age) })
}

func (s *site) panics(h *siteHost) {
	s.hang("panic", h)
	s.logFatalEntry(h, 0)
}

// mayLogPanic makes half of the hangs panics, for all hosts of one fault alike. After some, the kernel reboots.
func (s *site) mayLogPanic(about string, h *siteHost, mayReboot bool) {
	draw := s.chance("panic " + about)
	if draw >= 0.5 || !s.hangs(h.name) {
		return
	}
	s.logFatalEntry(h, 0)
	s.locked(func() {
		s.faults["a BMC logs a panic"]++
		if mayReboot && draw < 0.2 {
			s.faults["a host reboots after its panic"]++
			s.setPower(h, false, 0)
			s.setPower(h, true, s.firmware(about))
		}
	})
}

// mayHaveOldEntry gives a third of the hosts an entry that has only just stopped proving a crash.
func (s *site) mayHaveOldEntry(about string, h *siteHost) {
	if s.chance("old entry "+about+h.name) < 0.33 {
		s.logFatalEntry(h, time.Minute+time.Second)
		s.locked(func() { s.faults["a host that is cut off has an old fatal entry"]++ })
	}
}

// checkCutAfterPanics judges an agent's decision to cut the power of a host that has panicked. Many may reboot by
// themselves. The caller has locked the site.
func (s *site) checkCutAfterPanics(h *siteHost, records []record.Stored) {
	panicked := slices.DeleteFunc(s.expectedToAnswer(records), func(other *siteHost) bool {
		return !other.hangs || other.fatalAt.Before(other.poweredAt) || time.Since(other.fatalAt) > time.Minute
	})
	if len(panicked) >= 3 && slices.Contains(panicked, h) {
		s.violateLocked(lostPower, "the cluster powers %s off, which is one of many that have panicked", h.name)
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
