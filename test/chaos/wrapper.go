package chaos

import (
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- TripleO's wrapper of nova-compute

// hasWrapper reports whether each nova-compute waits until forced_down of its host is cleared.
func (w *world) hasWrapper() bool {
	return w.guards.requiredFaults() == "wrapper" || ordinaryFlag == "wrapper" || w.hasOrdinaryFault("wrapper") && w.chance("wrapper") < 0.05
}

// wrapComputes gives a cloud the wrapper, and a Nova of its time: a newer one never lets such a host return.
func (w *world) wrapComputes(cfg *novasim.Config) {
	cfg.StartWrapper, cfg.ForcesUpUnchecked = w.hasWrapper(), w.hasWrapper()
}

// helpWrapper has an operator follow docs/moving-over.md for an enabled host whose nova-compute has not started for 20
// minutes: disable it, and enable it when it has returned. By then status asks, even if the record's own text is about
// the instances that wait for the host.
func (w *world) helpWrapper() {
	if !w.hasWrapper() {
		return
	}
	const reason = "the wrapper waits"
	for _, h := range w.cloud.State().Hosts {
		r, recorded := w.recordOf(h.Name)
		about, enabled := "wrapper "+h.Name, "enabled"
		waits := strings.Contains(r.Status.String(), "start nova-compute on the host") ||
			r.Phase == record.Returning && r.Status.Reason == record.ReasonInstancesSkipped && !w.computeRuns(h.Name)
		switch since := w.actedAt[about]; {
		case h.DisabledReason == reason && h.Up && !recorded:
			w.log("an operator enables %s: %v", h.Name, w.cloud.SetService(h.Name, nova.ServiceChange{Status: &enabled}))
		case !h.ForcedDown || h.Status != enabled || !waits:
			delete(w.actedAt, about)
		case since.IsZero():
			w.actedAt[about] = time.Now()
		case time.Since(since) > 20*time.Minute:
			w.needsOperator("disable a host for TripleO's wrapper")
			w.log("an operator disables %s: %v", h.Name, w.cloud.SetService(h.Name, nova.Disabled(reason)))
		}
	}
}
