package verify

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// openRecord is a cloud whose only evacuation stays pre-migrating.
type openRecord struct {
	oneInstance
	lists int
}

func (c *openRecord) Evacuations(context.Context, string, time.Time) ([]nova.Migration, error) {
	return []nova.Migration{
		{ID: 7, Instance: "i", Source: "old", Dest: "new", Status: nova.StatusPreMigrating, Created: t0},
	}, nil
}

// Servers omits the instance, wherever it is.
func (c *openRecord) Servers(context.Context, string) ([]nova.Server, error) {
	c.lists++
	return nil, nil
}

func TestAnArrivalIsVerifiedAlthoughItsRecordStaysOpen(t *testing.T) {
	for host, want := range map[string]struct{ results, lists int }{"new": {1, 1}, "old": {0, 3}} {
		cloud, now := &openRecord{Evidence: healthy()}, t0
		cloud.Evidence.Server.Host = host
		tracker := Tracker{Nova: cloud, Timeout: usualTimeout, Now: func() time.Time { return now }}
		tracker.Track(Verification{Host: "c1", Source: "old", Since: t0})
		for ; now.Sub(t0) < 5*time.Minute; now = now.Add(PollInterval) {
			tracker.Poll(t.Context(), []string{"c1"}, 0)
		}
		if got := tracker.Get("c1").Results; len(got) != want.results || cloud.lists != want.lists {
			t.Errorf("on %s: got the results %+v after %d lists, want %+v", host, got, cloud.lists, want)
		}
	}
}
