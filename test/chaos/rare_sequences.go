package chaos

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- sequences of events that random schedules hardly ever draw

const (
	// unprobedHostStaysOff: instances wait for a host that does not boot, and no probe can show that.
	unprobedHostStaysOff = "an unprobed host stays off"
	// crashAfterLostShelve: a request to shelve an instance is lost with its host, and the evacuated guest crashes.
	crashAfterLostShelve = "crash after a lost shelve"
	// guestInSecondCluster: a stopped instance has a guest that only the other cluster's monitors see.
	guestInSecondCluster = "second guest in the second cluster"
	// guestOnDestination: Nova keeps an instance on the source of its live migration, which stays in service.
	guestOnDestination = "guest on the destination"
	// bootWithoutRecord: a host is powered on during its evacuation, while the CIB has lost its record and Nova is away.
	bootWithoutRecord = "boot without a record"
)

func (w *world) burnFirstHost() {
	w.firstCannotBoot.Store(true)
	w.hostDies("first", w.hosts[0])
}

func (w *world) crashAfterLostShelve() {
	id := w.runningOn(w.hosts[0])[0]
	w.hostDies("first", w.hosts[0])
	if err := w.cloud.Shelve(id, "req-user-shelve"); err != nil {
		w.t.Error(err)
	}
	w.env.ledger.update(func(l *ledger) { l.userRequests[id] = append(l.userRequests[id], "shelve") })
	for !slices.Contains(w.runningOn(w.hosts[1:]...), id) && time.Since(w.began) < chaosTime {
		time.Sleep(time.Second + 59*time.Nanosecond)
	}
	time.Sleep(time.Minute) // the monitors see it run
	w.crashGuest(id)
}

func ensureSecondCluster(w *world, cfg *novasim.Config) {
	if w.env.second == nil {
		w.addCluster(cfg)
	}
}

func (w *world) strayIntoSecondCluster() {
	second := w.env.second
	second.cloud = w.cloud
	second.start(second.nodes[second.nodeNames()[0]])
	id, host := w.runningOn(w.hosts[0])[0], second.hosts[0]
	if err := w.cloud.ShutDown(id); err != nil { // two running guests would count as split brain
		w.t.Error(err)
	}
	w.env.ledger.update(func(l *ledger) { l.userRequests[id] = append(l.userRequests[id], "stop") })
	w.cloud.StartBehindNova(id, host)
	time.Sleep(3*time.Minute + 61*time.Nanosecond)
	w.log("status names the second guest: %v", w.monitorsName(id))
	w.cloud.Undefine(id, host)
}
