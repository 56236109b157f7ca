package hostmonitor

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// TestGoneHostIsFencedOnlyWhereAllAgrees breaks each condition alone. In a running supervisor, one often implies another.
func TestGoneHostIsFencedOnlyWhereAllAgrees(t *testing.T) {
	gone := func() host {
		return host{
			Memory: &Memory{probe: cluster.Unreachable, series: cluster.ProbeSeries{Failures: 100, First: died}, healthyAt: after(-1),
				othersAlive: true, count: instanceCount{total: 2, running: 2, at: after(590)}},
			name: "compute-1", node: cluster.Node{Remote: true}, novaAnswered: true, quorum: true, acts: true, now: after(600),
			nova: hostname.Match{State: hostname.Unique, Service: nova.Service{Host: "compute-1", Enabled: true, Updated: died}},
		}
	}
	if got := gone().nextAction(); got != fence {
		t.Fatalf("all agrees: action %d", got)
	}
	for name, change := range map[string]func(*host){
		"its machine answered a second later":  func(h *host) { h.series.First = after(1) },
		"its last heartbeat is a second later": func(h *host) { h.nova.Service.Updated = after(1) },
		"Nova has it up":                       func(h *host) { h.nova.Service.Up = true },
		"Nova does not answer":                 func(h *host) { h.novaAnswered = false },
		"its cell is down":                     func(h *host) { h.nova.Service.Partial = true },
		"its name is ambiguous":                func(h *host) { h.nova.State = hostname.Ambiguous },
		"it is forced down":                    func(h *host) { h.nova.Service.ForcedDown = true },
		"it is disabled":                       func(h *host) { h.vetoes = permit.Disabled },
		"Nova hears from no other host":        func(h *host) { h.othersAlive = false },
		"its instances were not counted":       func(h *host) { h.count = instanceCount{} },
		"it was never seen healthy":            func(h *host) { h.healthyAt = time.Time{} },
		"it is in maintenance":                 func(h *host) { h.vetoes = permit.NodeMaintenance },
		"it has a record":                      func(h *host) { h.record = &record.Stored{} },
		"its fencing has failed":               func(h *host) { h.fencings = tried(t, "F30") },
		"fencing is disabled":                  func(h *host) { h.fencingOff = true },
		"this is a survey":                     func(h *host) { h.acts = false },
	} {
		h := gone()
		change(&h)
		if got := h.nextAction(); got != nothing {
			t.Errorf("%s: action %d", name, got)
		}
	}
}
