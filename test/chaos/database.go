package chaos

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- Nova's database

// databaseFails has the cell's database fail just when instances arrive, as if its server ran on the host that died.
// The guests run then, and Nova shows them rebuilding for ever: no nova-compute repeats a write that failed.
func (w *world) databaseFails(some injector) {
	some("database", 0.25, 1, 2, func(about string) {
		if w.awaitSpawn() {
			w.count("the database is away while instances arrive")
			w.databaseOutage(about, 40*time.Second, 80*time.Second)
		}
	})
}

// resultsAreCutOff has the database come back so soon that nova-computes can write that they
// have failed to write their results. The guests run then, and Nova has their evacuations as failed.
func (w *world) resultsAreCutOff(some injector) {
	cut := func(on bool) {
		for _, h := range w.cloud.State().Hosts {
			_ = w.cloud.ChangeHost(h.Name, novasim.HostChange{CutOff: &on})
		}
	}
	some("results", 0.15, 1, 1, func(about string) {
		if w.awaitSpawn() {
			w.count("rebuilds fail after their guests were started")
			w.log("results of rebuilds are cut off")
			cut(true)
			w.pause("cut off "+about, 5*time.Second, time.Minute)
			cut(false)
		}
	})
}

// awaitSpawn waits until an evacuation has only its guest left to start. It reports whether that was in time for a fault.
func (w *world) awaitSpawn() bool {
	for !slices.ContainsFunc(w.cloud.State().Instances, func(i novasim.InstanceState) bool { return i.TaskState == "rebuild_spawning" }) {
		if time.Since(w.began) > chaosTime*2/3 {
			return false
		}
		time.Sleep(time.Second + 43*time.Nanosecond)
	}
	return true
}

// databaseOutage has Nova's API fail for a time. Meanwhile no nova-compute can write what it has done.
func (w *world) databaseOutage(about string, least, most time.Duration) {
	w.log("the database is away")
	w.databaseDown.Store(true)
	_ = w.cloud.ChangeControllers(novasim.ControllerChange{Database: "freeze"})
	w.pause("away "+about, least, most)
	_ = w.cloud.ChangeControllers(novasim.ControllerChange{Database: "thaw"})
	w.databaseDown.Store(false)
}
