package chaos

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
)

// ---- an operator who follows the advice of status

// advice is something that a record's status asks for, and what an operator then does. The operator knows only what
// status, Nova's API, rabbitmqctl and the BMCs show.
type advice struct {
	name    string
	pattern *regexp.Regexp
	// delay is how long the operator lets status ask before acting.
	delay time.Duration
	// follow gets Nova's name of the record's host, and the submatches of asks.
	follow func(w *world, r record.Stored, host string, match []string)
}

var (
	leftoverSteps = regexp.MustCompile(`Follow 'Leftover guests'`)
	leftoverGuest = regexp.MustCompile(`[Oo]n (\S+?)(?:, remove the leftover guest: virsh destroy|: virsh shutdown) ([0-9a-f-]{36})`)
	purgeWanted   = regexp.MustCompile(`rabbitmqctl purge_queue compute\.(\S+)`)

	// forgetAdvisesAdmit matches the refusals of forget that a repetition does not end.
	forgetAdvisesAdmit = regexp.MustCompile(`its evacuation has not ended|is not forgotten|may need its old disk`)
)

var adviceTable = []advice{
	{"admit a flapping host", regexp.MustCompile(`\(flapping\)`), 0, (*world).admitFlapping},
	{"forget a duplicate record", regexp.MustCompile(`removed permanently: nova-evac forget`), 0,
		func(w *world, r record.Stored, host string, _ []string) {
			if w.isBackInService(host) {
				w.log("an operator forgets %s: %v", r.Host, w.forgetRecord(w.shell(w.nth("unlisted "+r.Host)), r.Host))
			}
		}},
	{"resolve a host name", regexp.MustCompile(`If it is \S+: nova-evac host (\S+) \| Then delete the other one: openstack`), 0,
		func(w *world, _ record.Stored, _ string, match []string) {
			w.evacuateManually(match[1])
			w.mu.Lock()
			defer w.mu.Unlock()
			w.staleService = nova.Service{}
		}},
	{"retry a rebuild", regexp.MustCompile(`nova-evac retry`), 0,
		func(w *world, r record.Stored, host string, _ []string) {
			w.restartNovaIfAsked(r.Status.String())
			w.retryOverdue(host)
		}},
	{"remove a guest", leftoverGuest, 0,
		func(w *world, r record.Stored, _ string, first []string) {
			for _, step := range leftoverGuest.FindAllStringSubmatch(r.Status.String(), -1) {
				if step[2] == first[2] {
					w.cloud.Undefine(step[2], step[1])
				}
			}
		}},
	{"remove an old domain", regexp.MustCompile(`on (\S+): virsh undefine --keep-nvram ([0-9a-f-]{36})`), 0,
		(*world).undefineOldDomain},
	{"remove several guests", leftoverSteps, 0,
		func(w *world, _ record.Stored, host string, _ []string) { w.removeLeftoverGuests(host) }},
	{"fence a host again", regexp.MustCompile(`To power it off and evacuate them, `), 0,
		func(w *world, _ record.Stored, host string, _ []string) {
			w.repairDevice(host)
			w.switchOff(w.nth("operator "+host), host)
		}},
	{"fence a host that does not return", regexp.MustCompile(`(that takes more than 15 minutes|If it is not booting): nova-evac host --fence`),
		15 * time.Minute, func(w *world, _ record.Stored, host string, _ []string) { w.switchOff(w.nth("late "+host), host) }},
	{"check a host that does not boot",
		regexp.MustCompile(`(?:unless|If) that takes more than 15 minutes: (check its power|start nova-compute on the host|check its console)`),
		15 * time.Minute, func(w *world, r record.Stored, host string, _ []string) {
			if !w.isPoweredOn(host) {
				w.switchOn(w.nth("silent "+r.Host), host, byOperator, false)
			}
		}},
	{"check a host that does not respond", regexp.MustCompile(`Check the console of \S+, which does not respond`), 15 * time.Minute,
		func(w *world, r record.Stored, host string, _ []string) {
			w.switchOn(w.nth("console "+r.Host), host, byOperator, false)
		}},
	{"check a host for which an instance waits", regexp.MustCompile(`minutes: check the console of `), 15 * time.Minute,
		(*world).checkConsole},
	// Any host that can be probed has been fenced again by then.
	{"check a host for which a failing instance waits", regexp.MustCompile(`Check the console of \S+\. If it will not boot`),
		40 * time.Minute, (*world).checkConsole},
	{"fence a destination", regexp.MustCompile(`Start nova-compute on (\S+), or power it off: nova-evac host --fence`), 30 * time.Minute,
		(*world).fenceDestination},
	{"fence a destination that lacks a disk", regexp.MustCompile(`Repair the storage of (\S+), .*Or power it off: `),
		10 * time.Minute, (*world).fenceDestination},
	{"force a host down", regexp.MustCompile(`If the host is off: openstack compute service set --down`), 0,
		func(w *world, _ record.Stored, host string, _ []string) {
			if down := true; !w.isPoweredOn(host) {
				_ = w.cloud.SetService(host, nova.ServiceChange{ForcedDown: &down})
			}
		}},
	{"admit a host that is on", regexp.MustCompile(`running elsewhere: nova-evac admit`), 0,
		func(w *world, _ record.Stored, host string, _ []string) {
			if w.isPoweredOn(host) {
				w.log("an operator admits %s: %v", host, w.shell(w.nth("on "+host)).Admit(context.Background(), host))
			}
		}},
	{"admit a host", regexp.MustCompile(`To return it to service( now)?: nova-evac admit`), 0, (*world).admitAsAsked},
	{"admit a host that was shut down", regexp.MustCompile(`was shut down cleanly.*[Tt]o power it on[^|]*: nova-evac admit`), 0,
		(*world).admitAsAsked},
	{"admit a host that is kept off",
		regexp.MustCompile(`because an operator has (confirmed|disabled)[^|]*[Tt]o power it on: nova-evac admit`), 0,
		(*world).admitAsAsked},
	{"admit a host (power_on=never)", regexp.MustCompile(`and powered on: nova-evac admit`), 0,
		func(w *world, r record.Stored, host string, match []string) {
			if about := w.nth("never " + host); w.chance(about) < 0.3 { // the BMC's page was open anyway
				w.powerOnManually(about, host)
			} else {
				w.admitAsAsked(r, host, match)
			}
		}},
	{"resume a host in a storm", regexp.MustCompile(`\(storm_share\).*To start now: nova-evac resume`), 0,
		func(w *world, r record.Stored, host string, match []string) {
			if w.isPoweredOn(host) && w.chance(w.nth("keeps "+host)) < 0.5 { // it has only lost its power
				w.admitAsAsked(r, host, match)
				return
			}
			w.log("an operator resumes %s: %v", r.Host, w.resume(w.shell(w.nth("storm "+host)), r.Host))
		}},
	{"give up disks", regexp.MustCompile(`blank disks: nova-evac resume --give-up-disks`), 40 * time.Minute, (*world).giveUpDisks},
	{"add capacity", regexp.MustCompile(`(Add|Free) capacity`), 10 * time.Minute,
		func(w *world, _ record.Stored, _ string, _ []string) { w.addCapacity() }},
	{"purge a queue", purgeWanted, 0, (*world).admitAsAsked},
	{"restart nova-compute", regexp.MustCompile(`Restart nova-compute on the host\.`), 0,
		func(w *world, _ record.Stored, host string, _ []string) { w.restartCompute(host) }},
	{"restart nova-compute that has not restarted", regexp.MustCompile(`minutes: restart nova-compute on the host`),
		15 * time.Minute, func(w *world, _ record.Stored, host string, _ []string) { w.restartCompute(host) }},
}

// followAdvice does what the records ask an operator to do.
func (w *world) followAdvice() {
	w.first().cloud.AwaitWrites() // operators' changes hang as all others do
	w.watchHealing()
	w.repairBrokenInstances()
	w.deleteLost()
	w.followDiskAlerts()
	w.adoptMigratedGuests()
	w.recoverForgotten()
	w.helpWrapper()
	w.endDrains()
	w.endResizes(false)
	all, _ := w.records.Query(context.Background())
	for _, r := range all {
		if about := "repair " + r.Host; r.Failed > 0 && !r.Unfinished() && time.Since(w.actedAt[about]) > time.Minute {
			w.actedAt[about] = time.Now()
			w.repairInstances(r)
		}
		w.endHold(r, w.novaName(r.Host))
		w.admitPeer(r)
		w.checkOverdueHost(r)
		w.followRecord(r.Host)
	}
}

// followRecord follows the first advice of a record that is due. Each is followed at most once a minute.
func (w *world) followRecord(name string) {
	all, _ := w.records.Query(context.Background()) // earlier commands may have taken minutes
	r, _ := store.Find(all, name)
	text := r.Status.String()
	for _, a := range adviceTable {
		seen, last, done := "seen "+a.name+name, "last "+a.name+name, "done "+a.name+name
		match := a.pattern.FindStringSubmatch(text)
		removesGuest := a.pattern == leftoverGuest || a.pattern == leftoverSteps
		if match == nil || removesGuest && w.awaitsHealingOn(w.novaName(name)) {
			continue
		}
		if w.actedAt[seen].IsZero() || time.Since(w.actedAt[last]) > 6*time.Minute { // another status may show meanwhile
			w.actedAt[seen] = time.Now()
		}
		w.actedAt[last] = time.Now()
		if time.Since(w.actedAt[seen]) >= a.delay && time.Since(w.actedAt[done]) > time.Minute {
			delete(w.actedAt, seen)
			w.actedAt[done] = time.Now()
			w.needsOperator(a.name)
			w.log("the record of %s asks an operator to %s", name, a.name)
			a.follow(w, r, w.novaName(name), match)
			return
		}
	}
}

// checkOverdueHost follows the advice that status adds to a record that has not changed for too long. With probes, the
// record itself has to report a host that stays off.
func (w *world) checkOverdueHost(r record.Stored) {
	const action = "check an overdue host"
	host, about := w.novaName(r.Host), action+r.Host
	if !w.config.noProbes || r.Phase != record.Returning || time.Since(w.actedAt[about]) < time.Minute {
		return
	}
	shown := status.OfRecord(r.Record, nil).ConcernAt(time.Now())
	if strings.Contains(shown.Text, "Check the host's console") && !w.isPoweredOn(host) {
		w.actedAt[about] = time.Now()
		w.needsOperator(action)
		w.log("the status of %s asks an operator to %s", r.Host, action)
		w.checkConsole(r, host, nil)
	}
}

func (w *world) fenceDestination(r record.Stored, _ string, match []string) {
	if w.machines[match[1]] != nil {
		w.unblocked.Store(r.Host, time.Now())
		w.switchOff(w.nth("unusable "+r.Host), match[1])
	}
}

// checkConsole has an operator power on a returning host that is off.
func (w *world) checkConsole(r record.Stored, host string, _ []string) {
	if r.Phase == record.Returning && !w.isPoweredOn(host) {
		w.switchOn(w.nth("awaited "+r.Host), host, byOperator, false)
	}
}

func (w *world) admitAsAsked(_ record.Stored, host string, _ []string) {
	about := w.nth("asked to admit " + host)
	w.log("an operator admits %s: %v", host, w.admit(about, host, w.shell(about)))
}

// retryOverdue has an operator retry the overdue rebuilds of a host. Most operators see in a destination's log that a
// rebuild waits for a write, and leave it alone. None recognizes another slow one.
func (w *world) retryOverdue(host string) {
	o := w.shell("retry " + host)
	overdue, err := o.Overdue(context.Background(), host, nil)
	if err != nil {
		w.log("an operator looks for overdue rebuilds: %v", err)
		return
	}
	var ids []string
	now := w.cloud.Now()
	for _, i := range overdue {
		if w.cloud.IsDelayed(i.ID) && w.chance("operator reads logs") < 0.9 {
			continue
		}
		ids = append(ids, i.ID)
		w.env.ledger.update(func(l *ledger) { l.retried[i.ID] = append(l.retried[i.ID], now) })
	}
	if len(ids) == 0 && len(overdue) > 0 {
		return
	}
	w.log("an operator retries %d instances of %s: %v", len(ids), host, o.Retry(context.Background(), host, ids))
}

// removeLeftoverGuests has an operator follow "Leftover guests" of the manual.
func (w *world) removeLeftoverGuests(host string) {
	all, _ := w.records.Query(context.Background())
	asking := slices.IndexFunc(all, func(r record.Stored) bool {
		return w.novaName(r.Host) == host && leftoverSteps.MatchString(r.Status.String())
	})
	if asking < 0 {
		return
	}
	name, o := all[asking].Host, w.shell(w.nth("leftovers "+host))
	if err := o.Hold(context.Background(), name, "leftover guests"); err != nil {
		w.log("an operator holds %s for its leftover guests: %v", name, err)
		return
	}
	for began := time.Now(); time.Since(began) < history.MaxOverdue; {
		time.Sleep(10 * time.Second)
		h := w.statusWithInstances(name)
		if h.GuestRemoval == record.RemovalWaits || h.InstancesError != "" {
			continue
		}
		w.log("the removal of the leftover guests of %s is %q", host, h.GuestRemoval)
		for _, i := range h.Instances {
			if i.Removable {
				w.count("an operator removes a leftover guest under a hold")
				w.cloud.Undefine(i.ID, i.GuestOn)
			}
		}
		break
	}
	all, _ = w.records.Query(context.Background())
	if r, _ := store.Find(all, name); r.IsPausedByOperator() {
		w.log("an operator resumes %s without its leftover guests: %v", name, w.resume(o, name))
	}
}

// statusWithInstances returns what `status HOST --instances` shows on the first controller that has the host.
func (w *world) statusWithInstances(recorded string) status.Host {
	request := control.Request{Op: control.OpStatus, Instances: true, Names: []string{recorded}}
	for _, s := range w.supervisors() {
		if named := status.Named(s.Handle(w.t.Context(), request).Hosts, recorded); len(named) > 0 {
			return named[0]
		}
	}
	return status.Host{}
}
