package verify

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// crowd is a cloud with many arrivals whose guests are silent. Its list has the instances numbered up to listed.
type crowd struct {
	oneInstance
	arrived, listed int
	lists, shows    atomic.Int32
}

func (c *crowd) Evacuations(context.Context, string, time.Time) (all []nova.Migration, err error) {
	for n := range c.arrived {
		all = append(all, nova.Migration{ID: n + 1, Instance: strconv.Itoa(n), Source: "old", Status: nova.StatusDone})
	}
	return all, nil
}

func (c *crowd) ServersChangedSince(_ context.Context, since time.Time) (all []nova.Server, err error) {
	c.lists.Add(1)
	if since.After(t0.Add(-PollInterval)) {
		return nil, nil
	}
	for n := range c.listed {
		all = append(all, nova.Server{ID: strconv.Itoa(n), Host: "new", VMState: "active"})
	}
	return all, nil
}

func (c *crowd) Server(_ context.Context, id string) (nova.Server, error) {
	c.shows.Add(1)
	return nova.Server{ID: id, Host: "new", VMState: "active"}, nil
}

func TestTrackerListsTheArrivalsWhereThatIsCheaper(t *testing.T) {
	for name, c := range map[string]struct{ arrived, listed, lists, shows int }{
		"many arrivals":      {20, 20, 2, 0},
		"two arrivals":       {2, 2, 0, 4},
		"the list omits one": {20, 19, 2, 2},
		"a busy cloud":       {20, 500, 1, 20},
	} {
		cloud, now := &crowd{arrived: c.arrived, listed: c.listed}, t0
		cloud.Guest = nova.Diagnostics{Running: true, Disks: 1}
		tracker := Tracker{Nova: cloud, Timeout: usualTimeout, Now: func() time.Time { return now }}
		tracker.Track(Verification{Host: "c1", Source: "old", Since: t0})
		for range 2 {
			tracker.Poll(t.Context(), []string{"c1"}, 0)
			now = now.Add(PollInterval)
		}
		if lists, shows := int(cloud.lists.Load()), int(cloud.shows.Load()); lists != c.lists || shows != c.shows {
			t.Errorf("%s: got %d lists and %d shows, want %d and %d", name, lists, shows, c.lists, c.shows)
		}
	}
}
