package history

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestAWriteIsSeenWhereAHeartbeatMoves(t *testing.T) {
	t0 := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	at := func(n int) time.Time { return t0.Add(time.Duration(n) * time.Second) }
	var w WriteTracker
	for n, look := range []struct {
		what        string
		services    []nova.Service
		since, none time.Time
	}{
		{"the first look tells nothing", []nova.Service{{Host: "a", Updated: at(-9)}, {Host: "b", Updated: at(-5)}}, time.Time{}, at(0)},
		{"nothing has moved", []nova.Service{{Host: "a", Updated: at(-9)}, {Host: "b", Updated: at(-5)}}, time.Time{}, at(0)},
		{"a heartbeat came after the look before had begun", []nova.Service{{Host: "a", Updated: at(1)}, {Host: "b", Updated: at(-5)}}, at(1), at(2)},
		{"a cell that is away has no heartbeats", []nova.Service{{Host: "a", Partial: true}, {Host: "b", Updated: at(-5)}}, at(1), at(2)},
		{"nor does its return show one", []nova.Service{{Host: "a", Updated: at(1)}, {Host: "b", Updated: at(-5)}}, at(1), at(2)},
	} {
		if w.Observe(look.services, nil, at(n)); w.Since != look.since || w.NoneSince != look.none {
			t.Errorf("%s: since %v, none since %v", look.what, w.Since, w.NoneSince)
		}
	}
}
