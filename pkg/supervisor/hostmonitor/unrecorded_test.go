package hostmonitor

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

func TestFencingIsOfferedFirstWhereItCanWork(t *testing.T) {
	const name = "compute-101.cloud.example.org"
	for _, c := range []struct {
		name    string
		stand   condition
		change  func(*host)
		offered bool
	}{
		{"fencing is enabled again", lostWithoutFencing, func(*host) {}, true},
		{"the hook was not called", notRecorded, func(*host) {}, true},
		{"fencing is still disabled", lostWithoutFencing, func(h *host) { h.fencingOff = true }, false},
		{"no quorum", notRecorded, func(h *host) { h.quorum = false }, false},
		{"no device cuts its power", notRecorded, func(h *host) { h.cover.CutsPower = false }, false},
		{"its device has failed", confirmedHeartbeat, func(*host) {}, false},
		{"only the watchdog was left", resetAlive, func(*host) {}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := host{Memory: &Memory{}, name: name, quorum: true, cover: cluster.Cover{Plug: name, CutsPower: true}}
			c.change(&h)
			text := c.stand.entries([]host{h})[0].WaitingFor
			before, _, found := strings.Cut(text, "nova-evac host --i-have-powered-it-off "+name)
			if !found || strings.Contains(before, "nova-evac host --fence "+name) != c.offered {
				t.Errorf("status says: %s", text)
			}
			wording.CheckMessage(t, h.withFencingOffer(c.stand, c.stand.fencingMessage(name, name, 12, "")))
		})
	}
}
