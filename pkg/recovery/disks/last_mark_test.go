package disks

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestOnlyAHeartbeatIsASignOfLife(t *testing.T) {
	died, edited := noon.Add(-3*time.Hour), noon.Add(time.Minute)
	down := nova.Service{Host: "a", Enabled: true, Updated: died}
	disabled := nova.Service{Host: "a", DisabledReason: "broken", Updated: edited}
	for name, c := range map[string]struct {
		// later are the listings after that of down, at intervals of pause.
		later []nova.Service
		pause time.Duration
		want  time.Time
	}{
		"it is disabled":              {[]nova.Service{disabled, disabled}, time.Minute, died},
		"it has run between listings": {[]nova.Service{{Host: "a", Enabled: true, Updated: edited}}, time.Minute, edited},
		"it is disabled, and was up":  {[]nova.Service{{Host: "a", Up: true}, disabled}, time.Minute, edited},
		"nobody has seen it for long": {[]nova.Service{disabled}, MarkLifetime, edited},
	} {
		now := noon
		all := Heartbeats{}.After([]nova.Service{down}, now)
		for _, s := range c.later {
			now = now.Add(c.pause)
			all = all.After([]nova.Service{s}, now)
		}
		if got := all.StorageOf("a", now, now).LastMark; !got.Equal(c.want) {
			t.Errorf("%s: its last sign of life: got %v, want %v", name, got, c.want)
		}
	}
}
