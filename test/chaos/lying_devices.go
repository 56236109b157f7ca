package chaos

import (
	"slices"
	"time"
)

// ---- fence devices that lie

// fencesLie has the cluster fence living hosts to which it has lost its connection. The device cuts the power of
// another host, or of none, and reports success. The host map has a wrong port, or a power supply has two feeds.
// A second cluster under the same Nova cannot ask such a host's machine: a known limit (docs/limits.md).
// Nor can a supervisor without probes.
func (w *world) fencesLie(some injector) {
	if w.env.second == nil && !w.config.noProbes {
		some("fence lies", 0.8, 1, 2, w.fenceWithoutPowerCut)
	}
}

func (w *world) fenceWithoutPowerCut(about string) {
	// If the device lies about a machine that cannot be reached either, nothing shows that the host runs.
	host, found := w.livingHost(about, func(host string) bool { return w.computeRuns(host) && !w.isCutOff(host) })
	if !found {
		return
	}
	others := slices.DeleteFunc(slices.Clone(w.hosts[:len(w.hosts)-1]), func(other string) bool { return other == host })
	w.mu.Lock()
	if w.lyingDevices == nil {
		w.lyingDevices = map[string]bool{}
	}
	w.lyingDevices[host] = true
	w.fenced[host] = time.Now()
	w.mu.Unlock()
	if w.chance("another "+about) < 0.5 {
		other := others[int(w.chance("other "+about)*float64(len(others)))]
		w.count("a fence device cuts the power of another host")
		w.log("the device that is to fence %s cuts the power of %s", host, other)
		w.boots.Go(func() { w.hostDies("wrong port "+about, other) })
	} else {
		w.count("a fence device cuts no power")
		w.log("the device that is to fence %s cuts nothing", host)
	}
	w.fenceHost(about, host)
}

// livingHost draws a host that is up, has no record and fits. It never draws the last host: one has to live.
func (w *world) livingHost(about string, fits func(host string) bool) (host string, found bool) {
	alive := slices.DeleteFunc(slices.Clone(w.hosts[:len(w.hosts)-1]), func(host string) bool {
		_, recorded := w.recordOf(host)
		return recorded || !w.hasBooted(host) || !fits(host)
	})
	if len(alive) == 0 {
		return "", false
	}
	return alive[int(w.chance("whose "+about)*float64(len(alive)))], true
}

// deviceCutsPower reports whether the fence device of a host cuts its power.
func (w *world) deviceCutsPower(host string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.lyingDevices[host]
}

// repairDevice has an operator repair the fence device of a host.
func (w *world) repairDevice(host string) {
	if w.deviceCutsPower(host) {
		return
	}
	w.log("the fence device of %s is mended", host)
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.lyingDevices, host)
}
