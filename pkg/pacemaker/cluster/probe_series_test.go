package cluster

import (
	"testing"
	"time"
)

func TestProbeSeries(t *testing.T) {
	const no, never = Unreachable, -1
	for name, c := range map[string]struct {
		results []ProbeResult
		since   int // the index of the probe
	}{
		"too few have failed":         {[]ProbeResult{no, no}, never},
		"enough have failed":          {[]ProbeResult{Connectable, no, no, no, no}, 1},
		"an answer ends the series":   {[]ProbeResult{no, no, no, Reachable, no}, never},
		"it cannot be probed":         {[]ProbeResult{NotProbed, NotProbed, NotProbed}, never},
		"it could not be for a while": {[]ProbeResult{no, no, NotProbed, no, no, no}, 3},
	} {
		var series ProbeSeries
		var want time.Time
		for n, result := range c.results {
			now := time.Unix(int64(n), 0)
			series.Observe(result, now)
			if n == c.since {
				want = now
			}
		}
		if got := series.UnreachableSince(); !got.Equal(want) || series.IsUnreachable() == want.IsZero() {
			t.Errorf("%s: %+v", name, series)
		}
	}
}
