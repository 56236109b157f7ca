package chaos

import (
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- faults that do not say what has happened

// The names of these ordinary faults.
const (
	hiddenGuests = "cleanups"
	languages    = "languages"
)

func (w *world) changeAllHosts(change novasim.HostChange) {
	for _, h := range w.cloud.State().Hosts {
		_ = w.cloud.ChangeHost(h.Name, change)
	}
}

// hostsTranslate has all nova-computes word their faults in another language.
func (w *world) hostsTranslate(injector) {
	isDrawn := w.guards == guards{} && w.chance(languages) < 0.2
	if isDrawn || w.guards.requiredFaults() == languages {
		w.count("faults in another language")
		w.changeAllHosts(novasim.HostChange{Translates: new(true)})
	}
}

// cleanupsFail has rebuilds fail after their guests have started, and an error of placement replace that failure. The
// retries then fail before they have looked for those guests.
func (w *world) cleanupsFail(some injector) {
	share, times := 0.0, 1 // the seeds of the other guards keep their schedules
	switch required := w.guards.requiredFaults(); {
	case required == hiddenGuests, required == languages:
		share, times = 1, 5 // the run looks for nothing else
	case w.guards == guards{}:
		share = 0.1
	}
	some(hiddenGuests, share, times, times, func(about string) {
		if !w.awaitSpawn() {
			return
		}
		w.count("errors of the cleanup hide started guests")
		w.log("results of rebuilds are cut off, and their cleanups fail")
		w.changeAllHosts(novasim.HostChange{CutOff: new(true), CleanupFails: new(true)})
		w.pause("hidden "+about, 5*time.Second, 30*time.Second)
		w.log("claims fail")
		w.changeAllHosts(novasim.HostChange{CutOff: new(false), CleanupFails: new(false), Fail: new(novasim.ClaimFailure)})
		w.pause("claims "+about, 30*time.Second, 2*time.Minute)
		w.changeAllHosts(novasim.HostChange{Fail: new("")})
	})
}

// exception returns the meaning of a fault as a supervisor sees it.
func (g guards) exception(message string, e nova.Exception) nova.Exception {
	switch {
	case g.noTraceback:
		return nova.ReadException(message, "")
	case g.noCutOff && message == "RemoteError",
		g.noCleanupCheck && strings.Contains(message, "resource provider"),
		g.noProofOfCheck && message == novasim.ClaimFailure:
		return nova.Exception{Guest: nova.FoundNoGuest}
	}
	return e
}
