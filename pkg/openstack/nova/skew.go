package nova

import (
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Skew is how far Nova's clocks are ahead of the local clock; it is negative if they are behind. It is a range, from
// Min to Max, because each of Nova's controllers has its own clock, and any of them may serve a request or write a
// row.
type Skew struct {
	Min, Max time.Duration
	// ByHeartbeats is true if the skew was estimated from heartbeats because no response had a Date header. There is
	// then a single skew, somewhere between Min and Max.
	ByHeartbeats bool
}

// Magnitude returns the largest offset of any of Nova's clocks from the local clock, in either direction. If
// ByHeartbeats is true, it is a lower bound instead.
func (s Skew) Magnitude() time.Duration {
	if s.ByHeartbeats {
		return max(s.Min, -s.Max, 0)
	}
	return max(s.Max, -s.Min)
}

// add widens the range to include a sample.
func (s *Skew) add(sample time.Duration) { s.Min, s.Max = min(s.Min, sample), max(s.Max, sample) }

// skewWindow is the minimum time for which a sample is kept. Samples expire after at most twice that, because a
// clock may be adjusted.
const skewWindow = 5 * time.Minute

// skewTracker keeps the skew samples of the last few minutes. Samples come from the Date header of Nova's responses.
// uwsgi without a proxy sends no such header; then the nova-computes' heartbeats are used, since Nova's clock cannot
// be behind the newest of them.
type skewTracker struct {
	mu           sync.Mutex
	dated        bool      // there was a Date header
	since        time.Time // when the first of the newer samples came
	older, newer *Skew     // nil without samples
}

// date adds a Date header.
func (s *skewTracker) date(header, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dated {
		s.dated, s.older, s.newer = true, nil, nil
	}
	// The header is written just before the answer is sent, and lacks the fraction of the second: half a second on
	// average.
	s.addSample(header.Add(time.Second/2).Sub(now), now)
}

// beat adds the newest heartbeat of all nova-computes that are up.
func (s *skewTracker) beat(newest, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dated {
		s.addSample(newest.Sub(now), now)
	}
}

// addSample adds a sample, and expires old ones.
func (s *skewTracker) addSample(sample time.Duration, now time.Time) {
	if age := now.Sub(s.since); s.newer == nil || age >= skewWindow || age < 0 {
		if age >= 2*skewWindow {
			s.newer = nil
		}
		s.since, s.older, s.newer = now, s.newer, &Skew{Min: sample, Max: sample}
	}
	s.newer.add(sample)
}

// now returns the skew over all unexpired samples.
func (s *skewTracker) now() Skew {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer == nil {
		return Skew{}
	}
	all := *s.newer
	if s.older != nil {
		all.add(s.older.Min)
		all.add(s.older.Max)
	}
	if !s.dated {
		return Skew{all.Max, all.Max + timing.ReportInterval, true}
	}
	return all
}
