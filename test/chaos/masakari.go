package chaos

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// masakariDisables has Masakari's host monitor find a fenced host, and overwrite its disabled_reason. What Masakari does
// three minutes later is a known limit: it evacuates instances that are being rebuilt.
func (w *world) masakariDisables(about string) {
	reason := nova.MasakariReason
	if w.guards.noMasakari {
		reason = "a reason that no supervisor knows"
	}
	for time.Since(w.began) < chaosTime*2/3 {
		w.pause(w.nth("polls "+about), time.Second, time.Minute)
		w.cloud.AwaitWrites() // its request hangs as all others do
		for _, h := range w.cloud.State().Hosts {
			if w.machines[h.Name] != nil && h.Power == "off" && h.ForcedDown && (nova.Service{DisabledReason: h.DisabledReason}).DisabledByUs() {
				w.count("Masakari disables a fenced host")
				w.log("Masakari disables %s: %v", h.Name, w.cloud.SetService(h.Name, nova.Disabled(reason)))
				return
			}
		}
	}
}
