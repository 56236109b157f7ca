package chaos

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- requests that wait for a dead destination

// destinationReboots has a destination die when the first instances are sent, so that the scheduler still chooses it.
// Somebody switches it on soon, and its nova-compute finds the requests.
func (w *world) destinationReboots(some) {
	if w.guards.against() != "queue" && w.chance("destination reboots") >= 0.03 {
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
		if !w.powered(dest) {
			return
		}
		w.count("a destination reboots while requests wait for it")
		w.hostDies(about, dest)
		w.pause(about, time.Second, 20*time.Second)
		w.carelessly(dest)
		w.switchOn(about, dest, false)
	})
}
