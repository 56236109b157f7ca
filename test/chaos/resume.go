package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- an operator resumes the evacuation of a host whose guests run again

const (
	// resumeAfterPowerOn: a held host is powered on through its fencing level, so its record says so.
	resumeAfterPowerOn = "resume after a power-on"
	// resumeAfterButton: somebody presses its button, and nothing records that.
	resumeAfterButton = "resume after the button"
)

// resumeRunningHost returns the scenario. level is as in switchOn.
func resumeRunningHost(level bool) scenario {
	prepare := func(w *world, cfg *novasim.Config) {
		slowDown(w, cfg)
		// There are more than any wave takes, so the hold leaves some on the host.
		cfg.Instances, cfg.ResumeGuests = []novasim.Batch{{Count: 40, Host: w.hosts[0]}}, true
	}
	return scenario{prepare, func(w *world) { w.resumeRunningHost(level) }}
}

func (w *world) resumeRunningHost(level bool) {
	host := w.hosts[0]
	await := func(what string, isDone func() bool) {
		for began := time.Now(); !isDone(); time.Sleep(time.Second + 53*time.Nanosecond) {
			if time.Since(began) > chaosTime {
				w.violate("the scenario has waited in vain for %s", what)
				return
			}
		}
	}
	w.hostDies("first", host)
	await("the first request", func() bool { return len(w.cloud.Migrations(host)) > 0 })
	r, _ := w.recordOf(host)
	w.log("an operator holds %s: %v", host, w.shell("hold").Hold(context.Background(), r.Host, "storage work"))
	time.Sleep(3 * time.Minute) // the rebuilds end
	w.switchOn("scenario", host, byOperator, level)
	await("its nova-compute", func() bool { return w.computeRuns(host) })
	time.Sleep(time.Minute)
	if r, _ = w.recordOf(host); r.Hold != record.HeldByOperator || len(w.cloud.Servers(host)) == 0 {
		w.violate("the scenario has left nothing to resume: %s", r.Encode())
	}
	w.log("an operator resumes %s, which is on: %v", host, w.resume(w.shell("resume"), r.Host))
	time.Sleep(2 * time.Minute)
}
