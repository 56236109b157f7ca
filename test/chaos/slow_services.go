package chaos

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a Cinder and a Neutron that a wide wave overloads

// In these scenarios a large host fails, and the only other fault is the slow service.
const (
	slowCinder  = "slow Cinder"
	slowNeutron = "slow Neutron"
)

// slowServices gives a third of the large hosts a slow Cinder, and a third a slow Neutron.
func (w *world) slowServices(cfg *novasim.Config) {
	kind := w.guards.requiredFaults()
	if kind == "" {
		kind = []string{"", slowCinder, slowNeutron}[int(3*w.chance("slow service"))]
	}
	switch kind {
	case slowCinder:
		w.count("Cinder is slow")
		cfg.Slow.VolumeLock = w.duration("volume lock", 3*time.Second, 5*time.Second)
	case slowNeutron:
		w.count("Neutron is slow")
		// Each of three supervisors keeps eight rebuilds in flight, so Neutron has to cope with 24. In the scenario one
		// supervisor evacuates alone, and has to overload it with only two destinations.
		cfg.Slow.Wiring = w.duration("wiring", 9*time.Second, 12*time.Second)
		if w.guards.requiredFaults() == slowNeutron {
			cfg.Slow.Wiring = 20 * time.Second
		}
	}
}

// loseLargeHost lasts for several of Neutron's timeouts, because a run with a guard off ends with its scenario.
func (w *world) loseLargeHost() {
	w.hostDies("first", w.hosts[0])
	if w.guards.requiredFaults() == slowNeutron {
		time.Sleep(5 * timing.VIFPluggingTimeout)
	}
}

// awaitsCinder reports whether an instance that a destination is rebuilding has yet to get its volumes.
func (w *world) awaitsCinder(i novasim.InstanceState) bool {
	_, volumes, _ := w.cloud.Attachments(i.ID)
	return len(volumes) > 0 && i.TaskState == "rebuild_block_device_mapping"
}

// checkTimeouts notes a violation if more rebuilds have failed than the host has instances, although the only fault is a
// slow Neutron.
func (p *process) checkTimeouts(id string) {
	w, failed := p.w, 0
	if w.guards.requiredFaults() != slowNeutron {
		return
	}
	for _, m := range w.cloud.Migrations(w.hosts[0]) {
		if m.Status == nova.StatusFailed {
			failed++
		}
	}
	if failed > largeHostSize {
		w.violate("%s evacuates %s and keeps a service overloaded: %d rebuilds have failed", p.id, id[:8], failed)
	}
}

// hideOverload changes an instance so that it shows no slow service, if the guard against that is off.
func (g guards) hideOverload(server *nova.Server) {
	if g.noCinderWait && server.AwaitsVolumes() {
		server.TaskState = "rebuild_spawning"
	}
	if g.noNarrowing && server.Fault != "" {
		server.Exception.Kind = nova.DiskLocked
	}
}
