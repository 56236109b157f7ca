package chaos

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// ---- hosts that an operator has disabled, or is draining, when they fail

// operatorReason is the operator's disabled_reason.
const operatorReason = "a fan is failing"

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
	err := w.cloud.SetService(host, nova.Disabled(operatorReason))
	w.log("an operator disables %s: %v", host, err)
	w.count("an operator disables a host that then fails")
	return err == nil
}

// commandDrains has a host fail during 'nova-evac maintenance --migrate': the drained one, or a destination.
func (w *world) commandDrains(some injector) {
	required := w.guards.requiredFaults() == "migrate"
	if w.guards.config != "" && !required { // another guard's schedule looks for other harm
		return
	}
	if (required || w.chance("migrate first") < 0.08) && w.isSchedulable(w.hosts[0]) {
		w.beginDrain("migrate first", w.hosts[0])
	}
	some("migrate", 0.12, 1, 1, func(about string) {
		w.cloud.AwaitWrites() // its request hangs as all others do
		host, found := w.livingHost(about, w.isSchedulable)
		if !found {
			return
		}
		dest := w.beginDrain(about, host)
		if dest != "" && dest != w.hosts[len(w.hosts)-1] && w.chance("end "+about) < 0.3 { // one host has to live
			host = dest
		}
		w.pause(about, time.Second, 2*(w.moveTime()+w.landTime()))
		w.hostDies(about, host)
	})
}

func (w *world) isSchedulable(host string) bool {
	h := w.cloud.Host(host)
	return h.Power == "on" && h.Compute == "running" && h.Up && h.Status == "enabled"
}

// beginDrain does to Nova what that command does first: it disables a host, and live-migrates one instance. It returns
// the destination, or "" if nothing moves.
func (w *world) beginDrain(about, host string) (dest string) {
	err := w.cloud.SetService(host, nova.Disabled(nova.DrainReason))
	if w.log("an operator drains %s: %v", host, err); err != nil {
		return ""
	}
	w.count("a host fails during maintenance --migrate")
	w.drained.Store(host, true)
	ids := w.runningOn(host)
	others := slices.DeleteFunc(slices.Clone(w.hosts), func(h string) bool { return !w.isSchedulable(h) })
	if len(ids) == 0 || len(others) == 0 {
		return ""
	}
	dest = others[int(w.chance("to "+about)*float64(len(others)))]
	err = w.cloud.LiveMigrate(ids[0], dest, "req-operator-"+about)
	if w.log("the drain live-migrates %s from %s to %s: %v", ids[0][:8], host, dest, err); err != nil {
		return ""
	}
	return dest
}

// Disown notes that forget has ended a host's drain.
func (d novaDirect) Disown(ctx context.Context, s nova.Service) error {
	d.w.drained.Delete(s.Host)
	return d.Direct.Disown(ctx, s)
}

// checkEnable notes a violation if nova-evac enables a host that an operator has disabled, or whose drain is not over.
// Nova's reason would not show a drain after a marker has overwritten it.
func (w *world) checkEnable(host string) {
	if _, drained := w.drained.Load(host); drained {
		w.violate("%s is enabled, although nobody has ended its drain", host)
	}
	if strings.HasPrefix(w.cloud.Host(host).DisabledReason, operatorReason) {
		w.violate("%s is enabled, although an operator had disabled it", host)
	}
}

// endDrains has the operator enable such hosts when they are back. The reason has to be the same as before.
func (w *world) endDrains() {
	for _, host := range w.hosts {
		h := w.cloud.Host(host)
		if !h.Up || h.DisabledReason != operatorReason && h.DisabledReason != nova.DrainReason {
			continue
		}
		if _, recorded := w.recordOf(host); !recorded {
			w.log("an operator enables %s: %v", host, w.enable(host))
		}
	}
}

// enable has an operator enable a host. For a drained one that takes 'nova-evac maintenance --end', which may refuse.
func (w *world) enable(host string) error {
	h := w.cloud.Host(host)
	s := nova.Service{DisabledReason: h.DisabledReason, ForcedDown: h.ForcedDown}
	if s.WhyDisabled() == nova.ForDrain && !s.MayEnable(nova.EndDrain) {
		return errors.New("it was fenced during its drain")
	}
	w.drained.Delete(host)
	return w.cloud.SetService(host, nova.ServiceChange{Status: new("enabled")})
}
