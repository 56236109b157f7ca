package chaos

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- requests that wait for a dead destination

// slowReboot names the runs in which the cluster reboots fenced hosts, with a long pause between off and on. The pause
// is long enough for a supervisor to see the host off.
const slowReboot = "slow reboot"

// slowRebuilds has rebuilds outlast such a reboot, so that a repeated request is still in progress when the host boots.
func (w *world) slowRebuilds(cfg *novasim.Config) {
	if w.guards.requiredFaults() != slowReboot {
		return
	}
	w.config.reboot, cfg.RebuildTime, cfg.ScheduleTime = true, bootMax, 2*time.Second
	for _, host := range w.hosts[2:] { // so that the scheduler chooses the destination that dies
		cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 4, Host: host})
	}
}

// destinationReboots has a destination die when the first instances are sent, so that the scheduler still chooses it.
// Somebody switches it on soon, and its nova-compute finds the requests.
func (w *world) destinationReboots(injector) {
	if w.guards.requiredFaults() != slowReboot && w.chance("destination reboots") >= 0.03 {
		return
	}
	w.boots.Go(func() {
		const about = "destination reboots"
		for !slices.ContainsFunc(w.cloud.State().Instances, func(i novasim.InstanceState) bool { return i.Accepted > 0 }) {
			if time.Since(w.began) > chaosTime/3 {
				return
			}
			time.Sleep(time.Second/2 + 47*time.Nanosecond)
		}
		dest := w.hosts[1]
		if !w.isPoweredOn(dest) {
			return
		}
		w.count("a destination reboots while requests wait for it")
		w.hostDies(about, dest)
		w.pause(about, time.Second, 20*time.Second)
		w.switchOn(about, dest, byOperator, false)
	})
}
