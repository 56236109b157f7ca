package chaos

import (
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// ---- hosts that an operator has disabled before they fail

// drainReason is the operator's disabled_reason.
const drainReason = "a fan is failing"

// operatorsDrain has an operator disable a host, as for a drain. The host fails before it is empty.
func (w *world) operatorsDrain(some injector) {
	if w.chance("drain first") < 0.08 {
		w.drain(w.hosts[0])
	}
	some("drain", 0.08, 1, 1, func(about string) {
		host, found := w.livingHost(about, func(host string) bool { return w.cloud.Host(host).Status == "enabled" })
		if found && w.drain(host) {
			w.pause(about, time.Second, time.Minute)
			w.hostDies(about, host)
		}
	})
}

func (w *world) drain(host string) bool {
	err := w.cloud.SetService(host, nova.Disabled(drainReason))
	w.log("an operator disables %s: %v", host, err)
	w.count("an operator disables a host that then fails")
	return err == nil
}

// checkEnable notes a violation if nova-evac enables a host that an operator has disabled.
func (w *world) checkEnable(host string) {
	if strings.HasPrefix(w.cloud.Host(host).DisabledReason, drainReason) {
		w.violate("%s is enabled, although an operator had disabled it", host)
	}
}

// endDrains has the operator enable such hosts when they are back. The reason has to be the operator's again.
func (w *world) endDrains() {
	for _, host := range w.hosts {
		h := w.cloud.Host(host)
		if !h.Up || h.DisabledReason != drainReason {
			continue
		}
		if _, recorded := w.recordOf(host); !recorded {
			enabled := "enabled"
			w.log("an operator enables %s: %v", host, w.cloud.SetService(host, nova.ServiceChange{Status: &enabled}))
		}
	}
}
