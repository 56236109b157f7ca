package chaos

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- maintenance mode in the middle of an evacuation

// operatorsMaintain has an operator put the cluster into maintenance mode for some minutes. Fencings go on meanwhile,
// which is harder on the supervisors than the real thing.
func (w *world) operatorsMaintain(some injector) {
	share := 0.1
	switch {
	case w.guards.requiredFaults() == "maintenance":
		share = 1
	case w.guards.config != "": // a guard's schedule looks for other harm
		return
	}
	some("maintenance", share, 1, 1, func(about string) {
		w.count("the cluster is in maintenance mode")
		w.setMaintenance(time.Now())
		w.pause(about, 10*time.Second, 4*time.Minute)
		w.setMaintenance(time.Time{})
	})
}

func (w *world) setMaintenance(since time.Time) {
	w.log("maintenance mode: %t", !since.IsZero())
	w.mu.Lock()
	w.maintenanceSince = since
	w.mu.Unlock()
	w.alert()
}

// checkNoMaintenance notes a violation if a supervisor powers a host on that no operator has admitted, and must have
// seen maintenance mode. It may have been frozen since it looked, and have purged the host's queue.
func (p *process) checkNoMaintenance(host string, r record.Record) {
	p.w.mu.Lock()
	since := p.w.maintenanceSince
	p.w.mu.Unlock()
	if !since.IsZero() && time.Since(since) > reactionTime && r.Request != record.RequestAdmit {
		p.w.violate("%s powers %s on during maintenance", p.id, host)
	}
}
