package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// operatorFences has an operator run 'nova-evac host --fence' for a host that lives.
func (w *world) operatorFences(some injector) {
	if w.env.second == nil {
		some("host --fence", 0.15, 1, 1, w.fenceManually)
	}
}

func (w *world) fenceManually(about string) {
	host, found := w.livingHost(about, func(host string) bool { return w.lastFencedAt(host).IsZero() })
	if !found {
		return
	}
	shell := fencingShell{&process{w: w, node: w.nodes[w.randomController(about)], id: about}, host}
	w.count("an operator has a living host fenced")
	w.log("an operator has %s fenced", host)
	_, _ = supervisor.Fence(context.Background(), shell, shell.View, w.names[host].node)
}

// fencingShell is the operator's command, and the host that it fences.
type fencingShell struct {
	*process
	host string
}

// Off takes as long as a real BMC, so that the supervisors poll the cluster meanwhile.
func (s fencingShell) Off(context.Context, string) error {
	w := s.w
	w.pause("BMC "+s.id, time.Second, 20*time.Second)
	if !w.lastFencedAt(s.host).IsZero() || !w.hasBooted(s.host) {
		return nil // it has died meanwhile, and that fencing is the cluster's
	}
	if broken := w.switchOff(s.id, s.host); broken {
		w.connectionFails(s.id, s.host)
	}
	return nil
}
