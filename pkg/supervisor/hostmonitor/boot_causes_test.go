package hostmonitor

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

func TestBootIsAFailureWithoutEvidenceToTheContrary(t *testing.T) {
	const day = 24 * time.Hour
	connected := died.Add(-day)
	restarted := func(h *host) { h.lastOrder = lastOrder{} }
	for name, c := range map[string]struct {
		change func(h *host)
		want   record.BootCause
	}{
		"the cluster has connected anew":      {func(*host) {}, record.HostFailed},
		"only the connection's end has shown": {func(h *host) { h.guests.session.connectedAt, h.left = connected, true }, record.HostFailed},
		"the supervisor has restarted":        {restarted, record.HostFailed},
		"the cluster is in its trial":         {func(h *host) { h.vetoes = permit.Disarmed }, record.HostFailed},
		"it was in order after a cold start":  {func(h *host) { h.clusterBegan = died.Add(-time.Minute) }, record.HostFailed},
		"the cluster has started since":       {func(h *host) { restarted(h); h.clusterBegan = died.Add(time.Minute) }, record.ClusterFailed},

		"it had left":                    {func(h *host) { h.hasDeparted = true }, record.NoFailure},
		"it had left before a blackout":  {func(h *host) { restarted(h); h.clusterBegan, h.hasDeparted = died, true }, record.NoFailure},
		"it is parked":                   {func(h *host) { h.cover.Connection.Parked = cluster.Left }, record.NoFailure},
		"it is disarmed":                 {func(h *host) { h.disarmed = true }, record.NoFailure},
		"maintenance mode":               {func(h *host) { h.vetoes = permit.ClusterMaintenance }, record.NoFailure},
		"its connection has not changed": {func(h *host) { h.guests.session.connectedAt = connected }, record.NoFailure},
		"a member without a hook":        {func(h *host) { h.cover = cluster.Cover{Member: true} }, record.NoFailure},
	} {
		h := newRack().hosts()[0]
		h.clusterBegan, h.lastOrder, h.guests.session.connectedAt = connected, lastOrder{true, connected}, died.Add(time.Minute)
		c.change(&h)
		if got := h.bootCause(outage{from: h.clock.Time(died)}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
