package chaos

import (
	"context"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- instances that were stopped

// shut is the name of instances that their user had stopped before their host died.
const shut = "shut"

// startedForGood reports whether an instance runs that its user had stopped. Nova starts it for a moment when it is
// evacuated. Nobody stops it again if a neighbour has sent it, if an operator has had its host forgotten, or if its new
// host has crashed in that moment (docs/limits.md).
func (w *world) startedForGood(i novasim.InstanceState) bool {
	if !strings.HasPrefix(i.Name, shut) || i.Deleted || i.VMState != "active" || i.TaskState != "" {
		return false
	}
	if w.env.asked(i.ID) || slices.ContainsFunc(w.cloud.Migrations(""), func(m novasim.Migration) bool {
		return m.Instance == i.ID && m.Kind == novasim.Resize // its user resized it while it ran for that moment
	}) {
		return false // its user has thought better of it
	}
	actions, _ := novasim.Direct{Cloud: w.cloud}.Actions(w.t.Context(), i.ID)
	if synced := slices.IndexFunc(actions, func(a nova.Action) bool { return a.Name == "stop" && a.ByNova }); synced >= 0 &&
		slices.ContainsFunc(actions[synced:], func(a nova.Action) bool { return a.Name == "evacuate" }) {
		return false // Nova's power sync found it off after an evacuation
	}
	w.mu.Lock()
	forgotten := slices.ContainsFunc(i.RanOn, func(host string) bool { return w.forgotten[host] })
	w.mu.Unlock()
	w.env.mu.Lock()
	defer w.env.mu.Unlock()
	return len(w.env.sends[i.ID]) == 0 && !forgotten && w.env.counts["an operator forgets a host"] == 0
}

// ---- instances that come back stopped

// cold is the name of instances that a rule has stopped after their evacuation.
const cold = "cold"

// stopping is that rule. Nobody changes the flavors that it looks at.
var stopping = rules.List{{Action: rules.Stopped, What: "flavor", Name: "start", Value: "by-hand"}}

// stopSome adds, in some worlds, instances on the host that dies that are to come back stopped. In half of these
// worlds, nova-apis of two versions answer, and the older one cannot do that.
func (w *world) stopSome(cfg *novasim.Config) {
	if w.disks.rules.Instances != nil || w.chance("stops") >= 0.2 {
		return
	}
	w.count("instances come back stopped")
	w.disks.rules.Instances, w.disks.stops, w.disks.oldAPIs = stopping, true, w.chance("old APIs") < 0.5 && !w.restoresNova()
	cfg.Instances = append(cfg.Instances,
		novasim.Batch{Count: 2 + int(w.chance("cold")*8), Host: w.hosts[0], Name: cold,
			ExtraSpecs: map[string]string{"start": "by-hand"}})
}

// CanEvacuateStopped returns whether the nova-api that the process has asked can leave evacuated instances stopped.
func (p *process) CanEvacuateStopped(context.Context) (bool, error) {
	return !p.w.disks.oldAPIs || p.w.chance("API of "+p.id) < 0.5, nil
}

func (p *process) Evacuate(ctx context.Context, id, dest string) error {
	return p.evacuate(ctx, id, dest, false)
}

func (p *process) EvacuateStopped(ctx context.Context, id, dest string) error {
	p.w.mu.Lock()
	p.w.disks.late[id] = p.w.disks.late[id] || p.w.disks.oldAPIs // the next nova-api may be old: then it stays
	p.w.mu.Unlock()
	return p.evacuate(ctx, id, dest, true)
}

// checkSentStopped notes a violation if an instance is to come back stopped, and is sent so that it runs. If
// a neighbour has begun to evacuate the instance, it cannot wait for its host any more. With a
// nova-api that is too old, it runs until a supervisor stops it.
func (w *world) checkSentStopped(by, id string) {
	for _, i := range w.cloud.State().Instances {
		if i.ID == id && w.cold(i) && i.VMState == "active" && (i.Accepted == 0 || !w.disks.oldAPIs) {
			w.violate("%s has %s started, which is to come back stopped", by, id[:8])
		}
	}
}

// cold reports whether an instance is to come back stopped.
func (w *world) cold(i novasim.InstanceState) bool {
	return w.disks.stops && strings.HasPrefix(i.Name, cold)
}
