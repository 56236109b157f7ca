package nova

import (
	"sync"
	"time"
)

// Skew is how far Nova's clocks are ahead of this machine's. It is negative if they are behind. Each of Nova's
// controllers has its own clock, and any of them may answer a request or write a row: they are ahead by Least to
// Most.
type Skew struct {
	Min, Max time.Duration
	// ByHeartbeats is true if no answer had a Date header. Then there is one skew, somewhere between Least and Most.
	ByHeartbeats bool
}

// Magnitude is how far one of Nova's clocks may be from this machine's. If ByHeartbeats is true, Far is how far Nova's clock
// is away at least.
func (s Skew) Magnitude() time.Duration {
	if s.ByHeartbeats {
		return max(s.Min, -s.Max, 0)
	}
	return max(s.Max, -s.Min)
}

// add takes a sample in.
func (s *Skew) add(sample time.Duration) { s.Min, s.Max = min(s.Min, sample), max(s.Max, sample) }

// skewLife is how long a sample counts at least. It counts for twice as long at most, because somebody may set a clock.
const skewLife = 5 * time.Minute

// beatEvery is how often a nova-compute writes its heartbeat by default (nova/conf/service.py, report_interval).
const beatEvery = 10 * time.Second

// skews remembers the samples of the last minutes. A sample comes from the Date header of an answer of Nova's. Behind
// uwsgi alone there is no such header. Then the heartbeats of the nova-computes are the samples: Nova's clock is not
// behind the newest of them.
type skews struct {
	mu           sync.Mutex
	dated        bool      // there was a Date header
	since        time.Time // when the first of the newer samples came
	older, newer *Skew     // nil without samples
}

// date adds a Date header.
func (s *skews) date(header, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dated {
		s.dated, s.older, s.newer = true, nil, nil
	}
	// The header is written just before the answer is sent, and lacks the fraction of the second: half a second on
	// average.
	s.note(header.Add(time.Second/2).Sub(now), now)
}

// beat adds the newest heartbeat of all nova-computes that are up.
func (s *skews) beat(newest, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dated {
		s.note(newest.Sub(now), now)
	}
}

// note adds a sample.
func (s *skews) note(sample time.Duration, now time.Time) {
	if age := now.Sub(s.since); s.newer == nil || age >= skewLife || age < 0 {
		if age >= 2*skewLife {
			s.newer = nil
		}
		s.since, s.older, s.newer = now, s.newer, &Skew{Min: sample, Max: sample}
	}
	s.newer.add(sample)
}

// now gives the skew by all samples that count.
func (s *skews) now() Skew {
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
		return Skew{all.Max, all.Max + beatEvery, true}
	}
	return all
}
