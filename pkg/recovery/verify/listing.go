package verify

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// The work of the real Nova for a request, in thousandths of an evacuation.
const (
	showCost = 56
	// A list costs listCost, and listedCost for each instance in it.
	listCost, listedCost = 140, 9
)

// listedAPI answers from a list of instances, and asks Nova for those that the list lacks.
type listedAPI struct {
	API
	servers map[string]nova.Server
}

func (c listedAPI) Server(ctx context.Context, id string) (nova.Server, error) {
	if s, isListed := c.servers[id]; isListed && !s.Partial {
		return s, nil
	}
	return c.API.Server(ctx, id)
}

// listing returns the Cloud for one probe. It lists the instances that are starting, if that costs Nova less than
// showing each. starting has the time at which each was first seen, and lateness is how long before that it may have
// arrived. A list that fails or omits an instance only costs a request.
func (t *Tracker) listing(ctx context.Context, starting map[string]time.Time, lateness time.Duration) API {
	if len(starting) == 0 {
		t.bystanders = 0
	}
	if listCost+listedCost*(len(starting)+t.bystanders) >= showCost*len(starting) {
		return t.Nova
	}
	earliest := t.Now()
	for _, seen := range starting {
		earliest = timing.Earlier(earliest, seen)
	}
	since := novaTime(t.Nova, earliest).Add(-lateness - timing.ClockMargin).Truncate(time.Second)
	servers, _ := timed(ctx, t.Nova.ServersChangedSince, since)
	cloud := listedAPI{t.Nova, map[string]nova.Server{}}
	t.bystanders = 0
	for _, s := range servers {
		cloud.servers[s.ID] = s
		if _, isStarting := starting[s.ID]; !isStarting {
			t.bystanders++
		}
	}
	return cloud
}
