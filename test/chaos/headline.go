package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the first line of 'nova-evac status', compared with the truth

// unnamedLimit is how long an instance may be down while status has nothing about it. Pacemaker's retries, a restart
// of all supervisors or an outage of Nova fit in.
const unnamedLimit = 7 * time.Minute

// slowBoot names the runs in which a host hangs in its firmware while instances wait for it.
const slowBoot = "slow boot"

// watchHeadline reads the status twice a minute until the run is over, and notes a violation if it claims too much.
func (w *world) watchHeadline() {
	// seen has the state of each host, and since when it is so. unnamed has since when status has missed an instance.
	type stateSince struct {
		state string
		since time.Time
		// paged and requests are from the last sample: whether status paged, and how often Nova had accepted an evacuation.
		paged    bool
		requests int
	}
	seen, unnamed := map[string]stateSince{}, map[string]time.Time{}
	wrongDisks := map[string]time.Time{}
	for !w.ended.Load() {
		time.Sleep(30*time.Second + 53*time.Nanosecond)
		w.checkVerdicts()
		w.noteHolds()
		hosts, headline := w.status()
		instances := w.cloud.State().Instances
		w.checkWrongDisks(instances, wrongDisks)
		for _, host := range w.hosts {
			r, _ := w.recordOf(host)
			down := slices.DeleteFunc(slices.Clone(instances), func(i novasim.InstanceState) bool { return i.Host != host || !w.isUnexpectedlyDown(i) })
			unblocked, _ := w.unblocked.Load(r.Host)
			state := fmt.Sprint(len(down), r.ID, r.Gen, r.Phase, r.Hold, r.Request, r.AbandonedUpTo, r.Waiver.Given,
				w.isPoweredOn(host), unblocked)
			now := stateSince{state: state, since: seen[host].since, paged: !strings.HasPrefix(headline, "Nothing to do")}
			for _, i := range down {
				now.requests += i.Accepted
			}
			// A new attempt may end a page. Attempts that have never paged are no progress.
			if before := seen[host]; state != before.state || before.paged && now.requests > before.requests {
				now.since = time.Now()
			}
			seen[host] = now
			named := slices.ContainsFunc(hosts, func(h status.Host) bool { return w.novaName(h.Host) == host })
			if len(down) == 0 || named && !strings.Contains(headline, "No instances are down") || unnamed[host].IsZero() {
				unnamed[host] = time.Now()
			}
			switch {
			case len(down) == 0:
			case time.Since(unnamed[host]) > unnamedLimit:
				w.noteUnreported(down, "it is down, and status does not say so")
			case !now.paged && time.Since(now.since) > w.overdueLimit():
				w.noteUnreported(down, "it is overdue, and status says that there is nothing to do")
			}
		}
	}
}

// overdueLimit is how long a host with instances that are down may make no progress before status has to say so. The
// time counts from the last retry, and by the clocks of two controllers.
func (w *world) overdueLimit() time.Duration {
	limit := history.MaxOverdue + chaosTime
	if w.hasClockSkew() {
		limit += 2 * maxClockOffset
	}
	return limit
}

// status returns the hosts and the first line that 'nova-evac status' shows on the first controller with a supervisor.
// It omits the verifications and the warnings, so that neither can stand in for an instance that is down.
func (w *world) status() (hosts []status.Host, headline string) {
	var known []status.Host
	view := status.Viewer{Now: time.Now(), NoSupervisor: true}
	if all := w.supervisors(); len(all) > 0 {
		known, view = all[0].Status(), status.Viewer{Now: all[0].Now()}
	}
	stored, _ := w.records.Query(context.Background())
	hosts = status.Build(status.Sources{Records: stored, Known: known}).Hosts
	hosts = slices.DeleteFunc(hosts, func(h status.Host) bool {
		return h.Phase == status.Verifying || h.Phase == status.Unprotected
	})
	for n := range hosts {
		hosts[n].Arrivals = status.Arrivals{}
		if w.guards.noOverdue {
			hosts[n].Updated = view.Now
		}
	}
	return hosts, status.Summary(hosts, status.Pace{}, view)
}

// isUnexpectedlyDown reports whether an instance is down that its user expects to run, and that is nova-evac's
// business.
func (w *world) isUnexpectedlyDown(i novasim.InstanceState) bool {
	ran := i.VMState == "active" || i.VMState == "error" && !strings.HasPrefix(i.Name, userStoppedName) || i.CrashStopped
	// A rebuild that hangs after it has started the guest is still in progress, and its user has the guest.
	spawned := i.Condition == "in_progress" && len(i.GuestsOn) > 0 && !i.ArrivedOff
	if !ran || i.Deleted || i.Condition == "running" || i.Condition == "astray" || spawned || w.mustArriveStopped(i) {
		return false
	}
	w.mu.Lock()
	ours := !w.fenced[i.Host].IsZero() && !w.machines[i.Host].forgotten
	w.mu.Unlock()
	return ours && !w.env.ledger.userEnded(i.ID) && !w.hasFailedColdMigration(i)
}

// noteUnreported notes harm for each instance that is down while status claims otherwise. Its cause is that of the
// instance's state.
func (w *world) noteUnreported(down []novasim.InstanceState, claim string) {
	for _, i := range down {
		h, _ := w.damage(i)
		h.kind, h.instance, h.what = unreported, i.ID, h.what+": "+claim
		w.noteHarm(h)
	}
}
