package chaos

import (
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- moves: live migrations, cold ones and resizes that are in progress when either end dies

// migratedName is the name of instances that operators move.
const migratedName = "moved"

// moveTime is how long the copy of an instance takes. For landTime after that, Nova still has it on its old host.
func (w *world) moveTime() time.Duration {
	return time.Duration((0.1 + w.first().chance("move")) * float64(30*time.Second))
}

func (w *world) landTime() time.Duration {
	return time.Duration((0.1 + w.first().chance("land")) * float64(10*time.Second))
}

// addInstancesToMigrate adds instances that operators move.
func (w *world) addInstancesToMigrate(cfg *novasim.Config) {
	cfg.PostCopy = w.guards.noPostCopy || w.chance("post-copy") < 0.3
	if cfg.MoveTime, cfg.LandTime = w.moveTime(), w.landTime(); w.hasOrdinaryFault("moves") {
		cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 3, Host: w.hosts[1], Name: migratedName},
			novasim.Batch{Count: 2, Host: w.hosts[2], Name: migratedName})
	}
}

// migrateInstances has operators and users move instances. Operators drain hosts that are about to fail. So
// it is common that the source or the destination dies meanwhile.
func (w *world) migrateInstances(some injector) {
	some("move", 0.8, 1, 6, w.migrateOne)
	some("users decide", 0.5, 1, 4, func(about string) { w.endResizes(w.chance("reverts "+about) < 0.5) })
}

// migrateOne has one instance moved, and now and then a host die in the middle.
func (w *world) migrateOne(about string) {
	state := w.cloud.State()
	works := func(h novasim.HostState) bool {
		return h.Power == "on" && h.Compute == "running" && h.Up && h.Status == "enabled" && w.machines[h.Name] != nil
	}
	var hosts, ids []string
	for _, h := range state.Hosts {
		if works(h) {
			hosts = append(hosts, h.Name)
		}
	}
	for _, i := range state.Instances {
		if slices.Contains(hosts, i.Host) && i.VMState == "active" && i.TaskState == "" && i.Condition == "running" {
			ids = append(ids, i.ID)
		}
	}
	if len(ids) == 0 || len(hosts) < 2 {
		return
	}
	id := ids[int(w.chance("which "+about)*float64(len(ids)))]
	from := state.Instances[slices.IndexFunc(state.Instances, func(i novasim.InstanceState) bool { return i.ID == id })].Host
	hosts = slices.DeleteFunc(hosts, func(name string) bool { return name == from })
	to := hosts[int(w.chance("to "+about)*float64(len(hosts)))]
	what, move := "live-migrated", w.cloud.LiveMigrate
	switch kind := w.chance("how " + about); {
	case kind > 0.85:
		what, move = "resized", w.cloud.Resize
	case kind > 0.7:
		what, move = "migrated", w.cloud.Migrate
	}
	err := move(id, to, "req-operator-"+about)
	w.log("%s is %s from %s to %s: %v", id[:8], what, from, to, err)
	if err != nil {
		return
	}
	w.count("an instance is " + what)
	dies, end := from, "its source"
	if w.chance("end "+about) < 0.3 {
		dies, end = to, "its destination"
	}
	if w.chance("dies "+about) < 0.4 || dies == w.hosts[len(w.hosts)-1] { // one host has to live
		return
	}
	// In the middle, or shortly after the guest has been switched over.
	if w.chance("late "+about) < 0.4 {
		time.Sleep(time.Duration(w.chance("middle "+about) * float64(w.moveTime())))
	} else {
		time.Sleep(w.moveTime() + time.Duration(w.chance("landing "+about)*float64(w.landTime())))
	}
	w.count("an instance is " + what + ", and " + end + " dies")
	w.hostDies(about, dies)
}

// loseMigrations has two guests live-migrated, while Nova keeps their instances on the source: one migration ends as
// completed, the other in error. The source dies half an hour later.
func (w *world) loseMigrations() {
	from, statuses := w.hosts[0], []nova.Status{nova.StatusCompleted, nova.StatusError}
	for n, i := range w.cloud.Servers(from) {
		err := w.cloud.LiveMigrateAndLose(i.ID, w.hosts[1], "req-operator-"+i.ID, statuses[n])
		w.log("%s is live-migrated to %s, and Nova misses that (%s): %v", i.ID[:8], w.hosts[1], statuses[n], err)
	}
	time.Sleep(30 * time.Minute)
	w.hostDies("first", from)
	time.Sleep(5 * time.Minute) // a run without a guard ends with its scenario
}

// adoptMigratedGuests has an operator follow "Live migrations" in docs/reference/instances.md, for each instance that the
// monitors report, and whose guest is only on the destination of its last migration. The operator ends any other guest
// for which an evacuation waits.
func (w *world) adoptMigratedGuests() {
	for _, i := range w.cloud.State().Instances {
		if i.Condition != "astray" || len(i.GuestsOn) != 1 || w.machines[i.Host] == nil || !w.hasMonitors() {
			continue
		}
		last := w.lastMigrationOf(i.ID)
		hasLeftItsGuest := last.Live && last.Source == i.Host && last.Dest == i.GuestsOn[0]
		if hasLeftItsGuest && w.isBackInService(i.Host) && w.monitorsName(i.ID) {
			w.needsOperator("repair a live migration in Nova's database")
			err := errors.Join(w.cloud.SetInstanceHost(i.ID, last.Dest), w.cloud.ResetState(i.ID, "active", "req-operator-"+i.ID))
			w.log("an operator makes %s the host of %s: %v", last.Dest, i.ID[:8], err)
		}
		if !hasLeftItsGuest {
			w.endAwaitedGuest(i)
		}
	}
}

// lastMigrationOf returns an instance's latest migration of any kind, or the zero value.
func (w *world) lastMigrationOf(id string) (last novasim.Migration) {
	for _, m := range w.cloud.Migrations("") {
		if m.Instance == id {
			last = m
		}
	}
	return last
}

// loseMigrationOfHealthyHost has Nova keep an instance on the source of its live migration. No host fails.
func (w *world) loseMigrationOfHealthyHost() {
	if err := w.cloud.LiveMigrateAndLose(w.runningOn(w.hosts[0])[0], w.hosts[1], "req-operator", nova.StatusError); err != nil {
		w.t.Error(err)
	}
}

// fillDestination prepares loseMigrations. The scheduler prefers any other host to the migrations' destination.
func fillDestination(w *world, cfg *novasim.Config) {
	cfg.Instances = []novasim.Batch{{Count: 2, Host: w.hosts[0]}, {Count: 3, Host: w.hosts[1]}}
}

// mayHaveMigrated returns the instances of a host whose guests a live migration may have left elsewhere.
func (w *world) mayHaveMigrated(host string) map[string]bool {
	moving := map[string]bool{}
	for _, m := range w.cloud.Migrations(host) {
		unknown := m.Copying() || m.Status == nova.StatusError
		if m.Source == host && m.Live && (unknown || slices.Contains(w.cloud.Instance(m.Instance).GuestsOn, m.Dest)) {
			moving[m.Instance] = true
		}
	}
	return moving
}

// endResizes has users confirm, or revert, all cold migrations for which Nova can do that now. If a destination has died,
// the instance is in error on its old host, and its user starts it there.
func (w *world) endResizes(revert bool) {
	for _, i := range w.cloud.State().Instances {
		if i.VMState == "error" && i.TaskState == "" && i.Condition == "off" && w.hasBooted(i.Host) && w.hasFailedColdMigration(i) &&
			w.cloud.Reboot(i.ID, "req-user-"+i.ID) == nil {
			w.log("a user starts %s, which could not be moved from %s", i.ID[:8], i.Host)
		}
		if i.VMState != "resized" || i.TaskState != "" {
			continue
		}
		decide, what := w.cloud.ConfirmResize, "confirm"
		if revert {
			decide, what = w.cloud.RevertResize, "revert"
		}
		if decide(i.ID, "req-user-"+i.ID) == nil {
			w.count("users " + what + " a cold migration")
			w.log("a user %ss the migration of %s", what, i.ID[:8])
		}
	}
}

// awaitMoves waits until no instance of a working host is being moved or rebooted. A restart of nova-compute
// would end the moves. It could lose an instance that is just starting on its new host, without
// any evacuation. A move whose other host has died never ends.
func (w *world) awaitMoves(host string) {
	for end := time.Now().Add(5 * time.Minute); time.Now().Before(end) && w.isPoweredOn(host) && w.hasMoves(host); {
		time.Sleep(time.Second + 37*time.Nanosecond)
	}
}

func (w *world) hasMoves(host string) bool {
	tasks := []string{"migrating", "resize_migrating", "resize_migrated", "resize_finish", "rebooting_hard"}
	return slices.ContainsFunc(w.cloud.State().Instances, func(i novasim.InstanceState) bool {
		return i.Host == host && slices.Contains(tasks, i.TaskState)
	})
}

// hasFailedColdMigration reports whether the last move of an instance was a cold migration that failed.
func (w *world) hasFailedColdMigration(i novasim.InstanceState) bool {
	last := w.lastMigrationOf(i.ID)
	return last.Source == i.Host && last.Status == "error" && (last.Kind == novasim.ColdMigration || last.Kind == novasim.Resize)
}

// awaitsStoppedCompute reports whether an instance's task has met a stopped nova-compute on a host that was never fenced.
// That has dropped the request as it stopped, or the request to finish a cold migration has expired. No failover is
// involved.
func (w *world) awaitsStoppedCompute(i novasim.InstanceState, causes novasim.Causes) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	dropped := causes.Dropped.Action != "" && causes.Dropped == causes.Asked
	return (i.TaskState == "resize_migrated" || dropped) && w.fenced[i.Host].IsZero()
}

// hasJustMigrated reports whether a migration has brought an instance to its host within the last minute.
// Supervisors inspect evacuated hosts again, and find the instance.
func (w *world) hasJustMigrated(i novasim.InstanceState) bool {
	return w.hasMigratedWithin(i, time.Minute)
}

// hasMigratedUnseen reports whether it has done so since a process's evacuation last listed that host. The command of
// after_evacuation may take minutes after that.
func (p *process) hasMigratedUnseen(i novasim.InstanceState) bool {
	p.w.env.mu.Lock()
	lists := p.w.env.lists[p.id+" "+i.Host]
	p.w.env.mu.Unlock()
	return len(lists) > 0 && p.w.hasMigratedWithin(i, time.Since(lists[len(lists)-1])+time.Second)
}

func (w *world) hasMigratedWithin(i novasim.InstanceState, d time.Duration) bool {
	now := w.clock(novaClock)()
	return slices.ContainsFunc(w.cloud.Migrations(""), func(m novasim.Migration) bool {
		return m.Instance == i.ID && m.Kind != novasim.Evacuation && m.Dest == i.Host && now.Sub(m.Updated) < d
	})
}
