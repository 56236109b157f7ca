package chaos

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- what is restored from a backup

// restoreOlderCIB has an operator restore a CIB that is minutes old. By its records, hosts are
// fenced that have returned since.
func (w *world) restoreOlderCIB(some injector) {
	some("older CIB", 0.8, 1, 2, func(about string) {
		w.pause("older "+about, time.Minute, 3*time.Minute)
		w.count("an older CIB is restored")
		w.rollBack(about, 20+int(w.chance("older "+about)*300), true)
	})
}

// restoresNova reports whether Nova's database is restored in this world. Besides, one host dies, stays off, and
// controllers fail. If more goes wrong, Nova itself runs instances twice: a host that boots starts all that the old
// database has on it (docs/reference/known-problems.md).
func (w *world) restoresNova() bool {
	return w.guards.requiredFaults() == "nova" || ordinaryFlag == "nova" || w.hasOrdinaryFault("nova") && w.chance("older Nova") < 0.03
}

// restoreOlderNovaDatabase has Nova's database fail during an evacuation, and come back without its last changes: from
// a backup, or as a replica that lagged. It has instances on the dead host that have left it. That host must not have
// been powered on, not even by a device that hangs: supervisors no longer decide when it boots.
func (w *world) restoreOlderNovaDatabase() {
	w.pause("backup", 2*time.Second, 30*time.Second)
	restore := w.cloud.Backup()
	w.pause("lag", time.Second, 30*time.Second)
	w.databaseOutage("older Nova", time.Minute, 2*time.Minute)
	if r, found := w.recordOf(w.hosts[0]); found && (r.Unfinished() || r.Owner == "") && r.Power == record.PowerOff && !w.isPoweredOn(w.hosts[0]) {
		w.count("an older database of Nova's is restored")
		w.log("Nova's database is restored")
		restore()
	}
}

// minHealthyUptime is how long a host has to be on to be healthy: its instances run, and nobody has to fence it again.
const minHealthyUptime = 2 * time.Minute

// checkFencing notes harm if a supervisor powers a host off on which nova-compute and guests run.
func (w *world) checkFencing(by, host string) {
	w.mu.Lock()
	on := time.Since(latest(w.machines[host].since, w.began))
	rolledBack := w.rolledBackAt.After(w.machines[host].since)
	w.mu.Unlock()
	state := w.cloud.Host(host)
	if state.Compute != "running" || len(state.Guests) == 0 {
		return
	}
	h := harm{kind: guestsFenced, cause: unexplained,
		what: fmt.Sprintf("%s fences %s, where %d instances have run for %v", by, host, len(state.Guests), on.Round(time.Second))}
	if on <= minHealthyUptime {
		h.cause, h.start = earlyBoot, w.env.ledger.startOf(host, w.cloud.Now())
	}
	if h.by(earlyBoot) && h.start.by == byNovaEvac && !w.config.gate && rolledBack {
		h.cause = lostPowerOn
	}
	w.noteHarm(h)
}
