package cluster

import "time"

// ProbeSeries is a machine's current series of failed probes. The zero value has none. A caller that cannot probe
// without gaps starts a new series after one, because the machine may have been on meanwhile.
type ProbeSeries struct {
	// Failures is their number. First and Last are the times of the first and the last.
	Failures    int
	First, Last time.Time
}

// Observe adds the result of a probe. Any result but Unreachable ends the series: a machine that cannot be probed may
// be on.
func (s *ProbeSeries) Observe(result ProbeResult, now time.Time) {
	if result != Unreachable {
		*s = ProbeSeries{}
		return
	}
	if s.Failures == 0 {
		s.First = now
	}
	s.Failures, s.Last = s.Failures+1, now
}

// IsUnreachable reports whether at least MinProbes probes have failed.
func (s ProbeSeries) IsUnreachable() bool { return s.Failures >= MinProbes }

// UnreachableSince returns when the series began, or the zero time unless IsUnreachable.
func (s ProbeSeries) UnreachableSince() time.Time {
	if !s.IsUnreachable() {
		return time.Time{}
	}
	return s.First
}
