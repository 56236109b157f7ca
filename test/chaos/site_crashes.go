package chaos

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- fatal entries in the BMCs' event logs: see site_network.go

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
