package chaos

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- Nova's database

// databaseFails has the cell's database go away just when instances arrive, as if its server ran on the host that died.
// The guests run then, and Nova shows them rebuilding for ever: no nova-compute repeats a write that failed.
func (w *world) databaseFails(some some) {
	some("database", 0.25, 1, 2, func(about string) {
		for !slices.ContainsFunc(w.cloud.State().Instances, func(i novasim.InstanceState) bool { return i.TaskState == "rebuild_spawning" }) {
			if time.Since(w.began) > chaosTime*2/3 {
				return
			}
			time.Sleep(time.Second + 43*time.Nanosecond)
		}
		w.count("the database is away while instances arrive")
		w.databaseAway(about, 40*time.Second, 80*time.Second)
	})
}

// databaseAway has Nova's API fail for a time. Meanwhile no nova-compute can write what it has done.
func (w *world) databaseAway(about string, least, most time.Duration) {
	w.log("the database is away")
	w.away.Store(true)
	_ = w.cloud.ChangeControllers(novasim.ControllerChange{Database: "freeze"})
	w.pause("away "+about, least, most)
	_ = w.cloud.ChangeControllers(novasim.ControllerChange{Database: "thaw"})
	w.away.Store(false)
}
