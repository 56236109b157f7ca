package chaos

import (
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- outages of the services that Nova depends on, and a host that does not boot again

// repairTime is when a burnt host has been repaired. Its instances have been retried for long by then.
const repairTime = 50 * time.Minute

// servicesFail has placement, Cinder or Neutron fail while the first host is evacuated, or one of its volumes be backed up.
func (w *world) servicesFail(injector) {
	if !w.hasFault("outage", 0.2) {
		return
	}
	longest := 3 * time.Minute
	if w.chance("long outage") < 0.25 {
		longest = 30 * time.Minute
	}
	outages := []novasim.Outage{{Placement: true}, {Cinder: true}, {Neutron: true}, {Binding: true}}
	if n := int(w.chance("which outage") * float64(len(outages)+1)); n < len(outages) {
		w.outage("outage", outages[n], 10*time.Second, longest)
		return
	}
	w.count("a volume is being backed up")
	id := w.cloud.State().Instances[0].ID
	if w.cloud.SetVolume(id, "backing-up") == nil {
		w.backups.Store(id, true)
		w.boots.Go(func() {
			w.pause("backup", 10*time.Second, longest)
			_ = w.cloud.SetVolume(id, "in-use") // its user may have deleted it
			time.Sleep(time.Minute)             // until every owner has seen that
			w.backups.Delete(id)
		})
	}
}

// backedUp reports whether an owner may know an instance's volume as being backed up.
func (w *world) backedUp(id string) bool {
	_, is := w.backups.Load(id)
	return is
}

func (w *world) outage(about string, o novasim.Outage, shortest, longest time.Duration) {
	w.count("a service that Nova depends on fails")
	w.boots.Go(func() {
		w.pause("before "+about, time.Second, 20*time.Second)
		w.log("an outage begins: %+v", o)
		w.cloud.SetOutage(o)
		long := time.AfterFunc(5*time.Minute, func() { w.longOutage.Store(true) })
		w.pause(about, shortest, longest)
		long.Stop()
		w.log("the outage ends")
		w.cloud.SetOutage(novasim.Outage{})
	})
}

// breakFirstHost keeps the first host from booting. In half of those worlds placement fails for so long that its
// instances wait for it.
func (w *world) breakFirstHost(injector) {
	if w.chance("burnt") >= 0.08 || !w.strikes("burnt") {
		return
	}
	w.count("a host does not boot again")
	w.firstCannotBoot.Store(true)
	if w.chance("burnt and no placement") < 0.5 {
		w.outage("outage while burnt", novasim.Outage{Placement: true}, 11*time.Minute, 30*time.Minute)
	}
}

// cannotBoot reports whether a host stays off now if it is powered on.
func (w *world) cannotBoot(host string) bool {
	return host == w.hosts[0] && w.firstCannotBoot.Load() && time.Since(w.began) < repairTime
}
