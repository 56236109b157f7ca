package nova

import (
	"testing"
	"time"
)

func TestSkewIsWhatTheLastMinutesHaveShown(t *testing.T) {
	type sample struct{ minute, seconds int }
	for _, c := range []struct {
		name        string
		samples     []sample
		least, most int
	}{
		{"nothing yet", nil, 0, 0},
		{"one answer", []sample{{0, 7}}, 7, 7},
		{"two controllers of Nova's", []sample{{0, 7}, {0, -13}, {1, 7}}, -13, 7},
		{"one of them has not answered for some minutes", []sample{{0, -13}, {4, 7}, {8, 7}}, -13, 7},
		{"a clock that was set a while ago", []sample{{0, -13}, {5, 7}, {11, 7}}, 7, 7},
		{"silence for an hour", []sample{{0, -13}, {60, 7}}, 7, 7},
		{"our own clock was set back", []sample{{30, -13}, {0, 7}, {1, 8}}, -13, 8},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := skewTracker{dated: true}
			t0 := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
			for _, at := range c.samples {
				s.addSample(time.Duration(at.seconds)*time.Second, t0.Add(time.Duration(at.minute)*time.Minute))
			}
			want := Skew{Min: time.Duration(c.least) * time.Second, Max: time.Duration(c.most) * time.Second}
			if s.now() != want {
				t.Errorf("%v, not %v", s.now(), want)
			}
		})
	}
}

// Nova's clock is an hour ahead of ours, and its nova-computes send heartbeats every ten seconds.
func TestHeartbeatsTellOfAClockThatNoAnswerShows(t *testing.T) {
	var s skewTracker
	t0 := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	for _, look := range []struct{ at, newest time.Duration }{
		{9 * time.Second, 0}, {12 * time.Second, 10 * time.Second}, {35 * time.Second, 30 * time.Second},
	} {
		s.beat(t0.Add(time.Hour+look.newest), t0.Add(look.at))
	}
	want := Skew{time.Hour - 2*time.Second, time.Hour + 8*time.Second, true}
	if s.now() != want || s.now().Magnitude() != want.Min {
		t.Errorf("%v, not %v", s.now(), want)
	}
	s.date(t0.Add(time.Minute), t0.Add(time.Minute))
	s.beat(t0.Add(time.Hour), t0.Add(time.Minute))
	if want := (Skew{Min: time.Second / 2, Max: time.Second / 2}); s.now() != want {
		t.Errorf("%v after an answer that shows the clock, not %v", s.now(), want)
	}
}
