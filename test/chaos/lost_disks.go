package chaos

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- lost disks, by the cloud's truth
//
// A disk is lost if the last copy of its data is deleted, or if its guest has a blank or stale one and no critical
// alert names the instance. That fails the schedule in every configuration, unless an operator has given the disk up.

// isGivenUp reports whether an operator has given up the disk of an instance.
func (w *world) isGivenUp(id string) bool {
	_, isGivenUp := w.first().disks.givenUp.Load(id)
	return isGivenUp
}

// hasWrongDisk reports whether an instance has arrived on a blank or stale disk that nobody has chosen for it.
func (w *world) hasWrongDisk(i novasim.InstanceState) bool {
	hasArrived := i.Condition != "in_progress" && i.Condition != "astray" && i.VMState != "shelved_offloaded"
	return i.Blank && hasArrived && !i.Deleted && !w.isGivenUp(i.ID)
}

// hasUnnamedBlankDisk reports whether a host has, or has had, a guest on a wrong disk that no alert has named so far.
func (w *world) hasUnnamedBlankDisk(host string) bool {
	return slices.ContainsFunc(w.cloud.State().Instances, func(i novasim.InstanceState) bool {
		_, wasNamed := w.disks.named.Load(i.ID)
		isHere := i.Host == host || slices.Contains(i.RanOn, host)
		return isHere && i.Blank && !i.Deleted && !w.isGivenUp(i.ID) && !wasNamed
	})
}

// checkWrongDisks notes a violation if no critical alert has named an instance with a wrong disk for too long. since
// has when each was last seen to be named, or to have its own disk.
func (w *world) checkWrongDisks(instances []novasim.InstanceState, since map[string]time.Time) {
	for _, i := range instances {
		switch {
		case !w.hasWrongDisk(i):
			delete(since, i.ID)
		case alertNamesDisk(w.statusWithArrivals(), i.ID):
			w.disks.named.Store(i.ID, true)
			since[i.ID] = time.Now()
		case since[i.ID].IsZero() && w.hasMonitors(): // without them, nothing can tell
			since[i.ID] = time.Now()
		case time.Since(since[i.ID]) > unnamedLimit:
			w.violateAs(lostDisk, "%.8s has a blank or stale disk on %s, and no critical alert names it", i.ID, i.Host)
		}
	}
}

// diskAlerts returns the instances for whose disks status asks for an operator, by the hosts that they have left.
func diskAlerts(hosts []status.Host) map[string][]string {
	alerts := map[string][]string{}
	for _, h := range hosts {
		for _, d := range h.Arrivals.ReplacedDisks {
			if d.Advice != "" && !d.Accepted && h.NeedsOperator(time.Now()) {
				alerts[h.Host] = append(alerts[h.Host], d.ID)
			}
		}
	}
	return alerts
}

func alertNamesDisk(hosts []status.Host, id string) bool {
	return slices.Contains(slices.Concat(slices.Collect(maps.Values(diskAlerts(hosts)))...), id)
}

// statusWithArrivals returns the hosts that status shows on the first controller, with their verifications.
func (w *world) statusWithArrivals() []status.Host {
	var sources status.Sources
	sources.Records, _ = w.records.Query(context.Background())
	sources.Verifications, _ = verify.Load(context.Background(), w.records)
	if all := w.supervisors(); len(all) > 0 {
		sources.Known = all[0].Status()
	}
	return status.Build(sources).Hosts
}

// checkDeletedDisks notes a violation for each disk whose last copy a returning host has deleted.
func (w *world) checkDeletedDisks() {
	for _, b := range w.cloud.DeletedDisks() {
		if !w.isGivenUp(b.Instance) {
			w.violateAs(lostDisk, "%.8s: %s, at %.3f s", b.Instance, b.What, b.At.Sub(w.novaBegan).Seconds())
		}
	}
}

// giveUpDisks follows the advice for disks that no other host has, if the host has not returned by then.
func (w *world) giveUpDisks(r record.Stored, host string, _ []string) {
	commands := w.shell(w.nth("disks " + host))
	shown, err := commands.PreviewResume(context.Background(), r.Host, true)
	if err == nil {
		for _, i := range w.cloud.Servers(host) {
			w.first().disks.givenUp.Store(i.ID, true)
		}
		_, err = commands.ResumeAsShown(context.Background(), shown)
	}
	w.log("an operator gives up the disks of %s: %v", r.Host, err)
}

// saveOldDisks has an operator copy each old disk that admit lists for a host. It returns the command with that list
// confirmed.
func (w *world) saveOldDisks(o operator.Commands, host string) operator.Commands {
	stored, _ := verify.Load(context.Background(), w.records)
	if !slices.ContainsFunc(stored, func(v verify.Verification) bool { return len(v.Unproven()) > 0 }) {
		return o
	}
	hosts, _ := o.Find(context.Background(), host)
	o.DisksAtStake = operator.UnprovenDisks(stored, hosts)
	for _, v := range o.DisksAtStake {
		for _, r := range v.Results {
			w.saveOldDisk(r.Instance)
		}
	}
	return o
}

func (w *world) saveOldDisk(id string) {
	w.log("an operator copies the old disk of %.8s: %v", id, w.cloud.RestoreDisk(id))
}

// followDiskAlerts has an operator save the disks that an alert names, and then admit their old host, or dismiss the
// alert if that host needs no admission.
func (w *world) followDiskAlerts() {
	const action = "save an old disk"
	stored, _ := verify.Load(context.Background(), w.records)
	pages := func(v verify.Verification) bool { return slices.ContainsFunc(v.Results, verify.Result.PagesForDisk) }
	if !slices.ContainsFunc(stored, pages) || time.Since(w.actedAt[action]) < time.Minute {
		return
	}
	w.actedAt[action] = time.Now()
	alerts := diskAlerts(w.statusWithArrivals())
	for _, name := range slices.Sorted(maps.Keys(alerts)) {
		w.needsOperator(action)
		for _, id := range alerts[name] {
			w.saveOldDisk(id)
		}
		host := w.novaName(name)
		r, _ := w.recordOf(host)
		records, _ := w.records.Query(context.Background())
		if n := slices.IndexFunc(records, func(r record.Stored) bool { return r.Host == name }); n >= 0 {
			r = records[n] // a host may have two
		}
		if r.Status.Reason == record.ReasonDiskUnproven {
			w.admitAsAsked(r, host, nil)
		} else if !r.HoldsGate() {
			w.disks.dismissed.Store(host, true)
			_, err := operator.Commands{}.Dismiss(context.Background(), w.records, name)
			w.log("an operator dismisses the alert about the disks of %s: %v", name, err)
		}
	}
}
