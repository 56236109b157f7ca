package chaos

import (
	"context"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- instances that were stopped

// userStoppedName is the name of instances that their user had stopped before their host died.
const userStoppedName = "shut"

// ---- instances that come back stopped

// ruleStoppedName is the name of instances that a rule has stopped after their evacuation.
const ruleStoppedName = "cold"

// stopRule is that rule. Nobody changes the flavors that it looks at.
var stopRule = rules.List{{Action: rules.Stopped, What: "flavor", Name: "start", Value: "by-hand"}}

// addInstancesToStop adds, in some worlds, instances on the host that dies that are to come back stopped. In half of
// these worlds, nova-apis of two versions answer, and the older one cannot do that.
func (w *world) addInstancesToStop(cfg *novasim.Config) {
	if w.disks.rules.Instances != nil || w.chance("stops") >= 0.2 {
		return
	}
	w.count("instances come back stopped")
	w.disks.rules.Instances, w.disks.stops, w.disks.oldAPIs = stopRule, true, w.chance("old APIs") < 0.5 && !w.restoresNova()
	cfg.Instances = append(cfg.Instances,
		novasim.Batch{Count: 2 + int(w.chance("cold")*8), Host: w.hosts[0], Name: ruleStoppedName,
			ExtraSpecs: map[string]string{"start": "by-hand"}})
}

// CanEvacuateStopped returns whether the nova-api that the process has asked can leave evacuated instances stopped.
func (p *process) CanEvacuateStopped(context.Context) (bool, error) {
	return !p.w.disks.oldAPIs || p.w.chance("API of "+p.id) < 0.5, nil
}

// evacuationKind is which of Nova's requests an evacuation uses.
type evacuationKind int

const (
	plainEvacuation evacuationKind = iota
	stoppedEvacuation
	checkedEvacuation
)

func (p *process) Evacuate(ctx context.Context, id, dest string) error {
	return p.evacuate(ctx, id, dest, plainEvacuation)
}

func (p *process) EvacuateStopped(ctx context.Context, id, dest string) error {
	return p.evacuate(ctx, id, dest, stoppedEvacuation)
}

// checkSentStopped notes a violation if an instance is to come back stopped, and is sent so that it runs. If
// a neighbour has begun to evacuate the instance, it cannot wait for its host any more. With a
// nova-api that is too old, it runs until a supervisor stops it.
func (w *world) checkSentStopped(by, id string) {
	if i := w.cloud.Instance(id); w.mustArriveStopped(i) && i.VMState == "active" && (i.Accepted == 0 || !w.disks.oldAPIs) {
		w.violate("%s has %s started, which is to come back stopped", by, id[:8])
	}
}

// mustArriveStopped reports whether an instance is to come back stopped.
func (w *world) mustArriveStopped(i novasim.InstanceState) bool {
	return w.disks.stops && strings.HasPrefix(i.Name, ruleStoppedName)
}
