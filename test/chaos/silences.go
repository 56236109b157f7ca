package chaos

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a storage that stalls or is slow, and a supervisor that reaches no monitor

// silences is what keeps a world's monitors from answering.
type silences struct {
	// blind has the controllers that reach no monitor, and lookTimes how long each host's look takes.
	blind, lookTimes sync.Map
	// heard has the list cluster.HeardMonitors of each controller of TestChaos.
	heard sync.Map
}

func (s *silences) isBlind(controller string) bool {
	_, isBlind := s.blind.Load(controller)
	return isBlind
}

func (s *silences) heardMonitors() map[string][]string {
	lists := map[string][]string{}
	for controller, hosts := range s.heard.Range {
		lists[controller.(string)] = hosts.([]string)
	}
	return lists
}

// look is a monitor's look at its storage. Like the real one, it outlasts a stall of up to instancemonitor.LookTimeout.
func (w *world) look(
	ctx context.Context, host string, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	began := time.Now()
	if lookTime, isSlow := w.silences.lookTimes.Load(host); isSlow {
		sleep(ctx, lookTime.(time.Duration))
	}
	for ctx.Err() == nil {
		answer, err := w.cloud.AskDisks(host, q)
		if !errors.Is(err, novasim.ErrStorageHangs) || time.Since(began) >= instancemonitor.LookTimeout {
			return answer, err
		}
		sleep(ctx, time.Second+83*time.Nanosecond)
	}
	return instancemonitor.DiskAnswer{}, ctx.Err()
}

const shortestStall, longestStall = 5 * time.Second, 10 * time.Minute

// stallStorage has the storage of some hosts hang. Each doubling of the length is equally likely.
func (w *world) stallStorage(about string, hosts []string) {
	ratio := math.Pow(float64(longestStall/shortestStall), w.chance("length of the stall "+about))
	length := time.Duration(ratio * float64(shortestStall))
	w.log("the shared storage stalls for %v", length)
	for _, hangs := range []bool{true, false} {
		for _, host := range hosts {
			_ = w.cloud.ChangeHost(host, novasim.HostChange{StorageHangs: &hangs})
		}
		if hangs {
			time.Sleep(length)
		}
	}
	w.log("the shared storage answers again")
}

// keepFromMonitors keeps a controller from all monitors while meanwhile runs.
func (w *world) keepFromMonitors(controller string, meanwhile func()) {
	w.log("%s reaches no monitor", controller)
	w.silences.blind.Store(controller, true)
	meanwhile()
	w.silences.blind.Delete(controller)
	w.log("%s reaches the monitors again", controller)
}

// monitorsFallSilent has the whole storage stall or slow down, and a controller lose all monitors.
func (w *world) monitorsFallSilent(some injector) {
	sharing := slices.DeleteFunc(slices.Clone(w.hosts), func(host string) bool {
		return slices.Contains(w.disks.apart, host)
	})
	some("stalled storage", 0.25, 1, 1, func(about string) {
		w.count("the shared storage stalls")
		w.stallStorage(about, sharing)
	})
	some("slow storage", 0.15, 1, 1, func(about string) {
		w.count("the shared storage is slow")
		for _, host := range sharing {
			share := w.chance("look of " + host + about)
			w.silences.lookTimes.Store(host, time.Duration(share*float64(instancemonitor.LookTimeout)))
		}
		w.pause(about, time.Minute, chaosTime)
		w.silences.lookTimes.Clear()
	})
	some("blind supervisor", 0.2, 1, 1, func(about string) {
		w.count("a supervisor reaches no monitor")
		controllers := w.nodeNames()
		controller := controllers[int(w.chance("who "+about)*float64(len(controllers)))]
		w.keepFromMonitors(controller, func() { w.pause(about, time.Minute, chaosTime) })
	})
}

// stalledStorageOr replaces some faults of a recommended site: a fourth of them with local_disks=evacuate.
func (s *site) stalledStorageOr(other siteFault, about string) siteFault {
	share := 0.12
	if s.mixed.evacuatesLocal {
		share = 0.25
	}
	switch draw := s.chance("storage stalls " + about); {
	case !s.recommended:
	case draw < share:
		return siteFault{"a host crashes, and the shared storage stalls", (*site).crashInStalledStorage}
	case draw > 0.92:
		return siteFault{"a host crashes while a supervisor reaches no monitor", (*site).crashBesideBlindSupervisor}
	}
	return other
}

// crashInStalledStorage keeps a failed host's peers from answering, from about the time at which they are first asked.
func (s *site) crashInStalledStorage(about string, failed *siteHost) {
	var hosts []string
	for _, h := range s.sharingHosts() {
		hosts = append(hosts, h.name)
	}
	s.crash(about, failed)
	s.pause("before the stall "+about, time.Second, 20*time.Second)
	s.stallStorage(about, hosts)
}

func (s *site) crashBesideBlindSupervisor(about string, failed *siteHost) {
	s.keepFromMonitors(siteControllers[int(s.chance("who "+about)*float64(len(siteControllers)))], func() {
		s.pause("before the crash "+about, time.Second, 2*time.Minute)
		s.crash(about, failed)
		s.pause("blindness "+about, time.Minute, longestStall)
	})
}
