package verify

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestIsSaturated(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		status          nova.Status
		age, begunAfter time.Duration
		listing         time.Duration
		want            bool
	}{
		"a request waits for a destination": {nova.StatusAccepted, 3 * s, 0, 0, true},
		"a request was just accepted":       {nova.StatusAccepted, 2 * s, 0, 0, false},
		"a request is stuck":                {nova.StatusAccepted, recentRequest, 0, 0, false},
		"a rebuild has begun late":          {nova.StatusPreMigrating, 19 * s, 3 * s, 0, true},
		"a rebuild has begun in time":       {nova.StatusPreMigrating, 19 * s, 2 * s, 999 * time.Millisecond, false},
		"the listing is slow":               {nova.StatusPreMigrating, time.Hour, 0, s, true},
		"no instance is down":               {nova.StatusDone, 10 * s, 9 * s, time.Minute, false},
	} {
		m := nova.Migration{Status: c.status, Created: t0, Updated: t0.Add(c.begunAfter)}
		if got := isSaturated([]nova.Migration{m}, c.listing, t0.Add(c.age)); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// backlog is a cloud that has a request waiting for a destination, if waiting is set.
type backlog struct {
	oneInstance
	waiting time.Time
	probes  int
}

func (c *backlog) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	all, err := c.oneInstance.Evacuations(ctx, host, since)
	return append(all, nova.Migration{ID: 1, Instance: "down", Source: "old", Status: nova.StatusAccepted,
		Created: c.waiting}), err
}

func (c *backlog) Server(ctx context.Context, id string) (nova.Server, error) {
	c.probes++
	return c.oneInstance.Server(ctx, id)
}

func TestTrackerYieldsToASaturatedNova(t *testing.T) {
	const never = 1000
	for name, c := range map[string]struct {
		timeout     time.Duration
		from, until int // the seconds in which Nova is saturated
		at          func(c *oneInstance, second int)
		want        []string
	}{
		"until it recovers": {usualTimeout, 0, 25, func(*oneInstance, int) {}, []string{"30s probed", "30s working "}},
		"not for ever":      {time.Hour, 0, never, func(*oneInstance, int) {}, []string{"1m0s probed", "1m0s working "}},
		"not once the probes have begun": {usualTimeout, 5, never, func(c *oneInstance, s int) {
			c.Evidence.Ports[0].Down = s < 15
		}, []string{"0s probed", "20s working "}},
		"a suspicion is not delayed": {usualTimeout, 0, never, func(c *oneInstance, _ int) { c.Guest.Writes = 0 },
			[]string{"1m0s probed", "3m0s needs_look no_writes"}},
		"a fault still has to last": {30 * time.Second, 0, never, func(c *oneInstance, s int) {
			c.Evidence.Ports[0].Down = s < 35
		}, []string{"10s probed", "40s working "}},
		"a failed probe is still repeated": {30 * time.Second, 0, never, func(c *oneInstance, s int) {
			if s < 55 {
				c.ServerErr = failing
			}
		}, []string{"10s probed", "1m0s working "}},
	} {
		cloud, now := &backlog{}, t0
		tracker := Tracker{Nova: cloud, Timeout: c.timeout, Now: func() time.Time { return now }}
		tracker.Track(Verification{Host: "c1", Source: "old", Since: t0})
		var got []string
		for second := 0; second < never; second += 10 {
			now = t0.Add(time.Duration(second) * time.Second)
			cloud.oneInstance, cloud.waiting = oneInstance{Evidence: healthy()}, now
			if second >= c.from && second < c.until {
				cloud.waiting = now.Add(-slowScheduling)
			}
			c.at(&cloud.oneInstance, second)
			if tracker.Poll(t.Context(), []string{"c1"}, 0); cloud.probes == 1 {
				got = append(got, fmt.Sprint(now.Sub(t0), " probed"))
			}
			if r := tracker.Get("c1").Results[0]; r.State != Starting {
				got = append(got, fmt.Sprint(now.Sub(t0), " ", r.State, " ", r.Cause))
				break
			}
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
