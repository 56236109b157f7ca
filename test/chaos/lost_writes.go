package chaos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- rebuilds whose writes Nova loses, and the promise that those heal

const (
	// lostWrites is the name of these ordinary faults.
	lostWrites = "writes"
	// rpcTimeout is how long a nova-compute waits for the answer to a write.
	rpcTimeout = time.Minute
	// healLimit is how long an instance may stay in error although nothing keeps it from healing. It counts from the
	// last departure from its host: the instances that are down go first, and then one guest after the other.
	healLimit = 12 * time.Minute
)

var (
	leavesGuest     = novasim.WriteFault{At: novasim.AfterSpawn}
	leavesOpenGuest = novasim.WriteFault{At: novasim.AfterSpawn, Loses: novasim.TwoWrites}
	arrivesInError  = novasim.WriteFault{At: novasim.OnArrival}
	// healingFaults need no operator. A dead controller has left far more guests than instances that arrive in error.
	healingFaults = []novasim.WriteFault{leavesGuest, leavesGuest, leavesGuest, leavesOpenGuest, arrivesInError}
)

func pick[T any](w *world, about string, all []T) T {
	return all[int(w.chance(about)*float64(len(all)))]
}

// loseWritesOf has the next rebuilds of a share of some instances lose a write, after up to delay.
func (w *world) loseWritesOf(about string, instances []novasim.InstanceState, share float64, delay time.Duration) {
	for _, i := range instances {
		about := about + " " + i.ID
		if w.chance("loses "+about) >= share {
			continue
		}
		fault := pick(w, "which write "+about, healingFaults)
		fault.Delay = delay
		w.log("the next rebuild of %.8s has the fault %+v", i.ID, fault)
		_ = w.cloud.FailWrites(i.ID, fault)
		shutdownTimes := []time.Duration{2 * time.Second, 20 * time.Second, novasim.IgnoresPowerButton}
		_ = w.cloud.SetShutdownTime(i.ID, pick(w, "button "+about, shutdownTimes))
	}
}

func (w *world) instancesOn(host string) []novasim.InstanceState {
	return slices.DeleteFunc(w.cloud.State().Instances, func(i novasim.InstanceState) bool { return i.Host != host })
}

// writesAreLost has single rebuilds lose writes, get stuck, or wake late.
func (w *world) writesAreLost(some injector) {
	if (w.guards != guards{}) { // the seeds of the guards keep their schedules
		return
	}
	if w.hasFault("lost writes", 0.3) {
		w.count("rebuilds lose writes")
		w.loseWritesOf("first", w.instancesOn(w.hosts[0]), 0.1+0.6*w.chance("how many lost writes"), 0)
	}
	rare := func(name string, share float64, faults func(about string) []novasim.WriteFault) {
		if w.hasFault(name, share) {
			i := pick(w, "whose "+name, w.instancesOn(w.hosts[0]))
			w.count(name)
			w.log("the rebuilds of %.8s have the faults %+v", i.ID, faults(name))
			_ = w.cloud.FailWrites(i.ID, faults(name)...)
		}
	}
	steps := []novasim.Step{novasim.BeforeSpawn, novasim.AfterSpawn, novasim.OnArrival}
	rare("a rebuild loses all its writes", 0.05, func(about string) []novasim.WriteFault {
		return []novasim.WriteFault{{At: pick(w, about, steps), Loses: novasim.AllWrites}}
	})
	rare("a rebuild's thread wakes late", 0.1, func(about string) []novasim.WriteFault {
		delay := w.duration(about, 30*time.Second, 12*time.Minute)
		return []novasim.WriteFault{{At: pick(w, about, steps), Loses: novasim.NoWrite, Delay: delay}}
	})
	rare("each retry loses a write again", 0.05, func(about string) []novasim.WriteFault {
		return slices.Repeat([]novasim.WriteFault{leavesGuest}, 2+int(w.chance(about)*4))
	})
	if !w.hasMonitors() || w.config.defaults {
		return
	}
	some("keeps guests", 0.2, 1, 1, func(about string) {
		refusals := []instancemonitor.Refusal{instancemonitor.KeepsGuests, instancemonitor.NoAccess,
			instancemonitor.RemovalFailed, instancemonitor.BlockDevice}
		host, refusal := pick(w, "whose "+about, w.hosts[1:]), pick(w, about, refusals)
		w.count("a monitor cannot remove guests")
		w.log("the monitor of %s removes no guest: %s", host, refusal)
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Refusal: &refusal})
	})
}

// loseRunningWrites has a dead controller take writes of the rebuilds with it that are in progress: a few, or all.
func (w *world) loseRunningWrites(about string) {
	if w.day == nil && (w.guards != guards{}) || !w.hasOrdinaryFault(lostWrites) {
		return
	}
	rebuilding := slices.DeleteFunc(w.cloud.State().Instances, func(i novasim.InstanceState) bool {
		return !isRebuilding(i)
	})
	if len(rebuilding) > 0 {
		w.count("a controller takes the writes of rebuilds with it")
		w.loseWritesOf(about, rebuilding, 1.5*w.chance("share of writes"), rpcTimeout)
	}
}

// ---- the promise

// hasArrivedInError reports whether only a lost write of our own rebuild keeps a running instance in error.
// The verifier finds those, unless a world omits that duty, or an operator has had the old host forgotten.
func (w *world) hasArrivedInError(i novasim.InstanceState) bool {
	w.mu.Lock()
	isForgotten := slices.ContainsFunc(i.RanOn, func(host string) bool { return w.forgotten[host] })
	w.mu.Unlock()
	if !w.verifies() || isForgotten {
		return false
	}
	causes := w.cloud.Causes(i.ID)
	isUntouched := causes.Started == causes.Failed && causes.Asked.Accepted.Before(causes.Failed.Accepted)
	runsAlone := slices.Equal(i.GuestsOn, []string{i.Host}) && !i.ArrivedOff && !i.Blank
	return isOurRebuild(causes.Failed) && causes.Failed == causes.Evacuated && isUntouched && runsAlone
}

// hasRemovableGuest reports whether an instance has a leftover guest that no rule and no fault keeps.
func (w *world) hasRemovableGuest(i novasim.InstanceState) bool {
	leftovers := w.cloud.Leftovers(i.ID)
	r, _ := w.recordOf(i.Host)
	if len(leftovers) != 1 || len(i.GuestsOn) != 1 || i.Blank || !r.Unfinished() || r.OnHold() || !w.hasMonitors() {
		return false
	}
	guest := leftovers[0]
	dest := w.cloud.Host(guest.Host)
	answer, _ := w.cloud.AskGuests(instancemonitor.GuestRequest{Host: guest.Host, Instances: []string{i.ID}})
	seen, isSeen := answer[i.ID]
	works := isSeen && seen.Refusal == "" && !w.isMonitorSilent(dest.Name) && dest.Up && dest.Status == "enabled"
	fencing := w.fencingOf(i.Host)
	hasFailure := w.resultsBeside(i.ID, i.Host, fencing)[retryHasFailed] > 0
	isAllowed := w.vetoOfRemoval(i.Host, dest.Name, 0) == "" && !hasFailure && !w.lacksService()
	// A guest from before the host's last fencing is left to the operator: see docs/recovery.md.
	isFirstGuest := len(i.RanOn) == 2 && w.env.ledger.request(guest.StartedBy).fencing == fencing
	return works && isAllowed && isFirstGuest && guest.DiskHidden.IsZero() && !w.isPoweredOn(i.Host)
}

// lacksService reports whether a service fails that a retry needs. No guest may be removed then.
func (w *world) lacksService() bool {
	return slices.ContainsFunc([]nova.Dependency{nova.Placement, nova.Cinder, nova.Neutron}, func(d nova.Dependency) bool {
		return w.cloud.Available(d) != nil
	})
}

// isLeftToHeal reports whether nova-evac has to get an instance out of its error without an operator.
func (w *world) isLeftToHeal(i novasim.InstanceState) bool {
	isAtRest := i.VMState == "error" && i.TaskState == "" && !i.Deleted
	// A restored database may have forgotten the rebuild that has started a guest, which then must not be removed.
	if !isAtRest || w.machines[i.Host] == nil || w.mayHaveOtherGuest(i) || w.restoresNova() {
		return false
	}
	return w.hasArrivedInError(i) || w.hasRemovableGuest(i)
}

// mayHaveOtherGuest reports whether Nova shows a move that may have left a guest besides the one that runs: a live
// migration without an end, or a rebuild on another host without a result or with a guest. docs/recovery.md leaves such
// an instance to the operator, because Nova cannot show that the other guest has died with its host.
func (w *world) mayHaveOtherGuest(i novasim.InstanceState) bool {
	return slices.ContainsFunc(w.cloud.Migrations(""), func(m novasim.Migration) bool {
		if m.Instance != i.ID || !m.Succeeded.IsZero() {
			return false
		}
		isElsewhere := m.Kind == novasim.Evacuation && m.Dest != "" && !slices.Contains(i.GuestsOn, m.Dest)
		mayHaveSpawned := m.Status == nova.StatusPreMigrating || slices.Contains(i.RanOn, m.Dest)
		return isElsewhere && mayHaveSpawned || m.Kind == novasim.LiveMigration && m.Status == "running"
	})
}

// sinceDeparture returns for how long no evacuation has moved an instance off a host.
func (w *world) sinceDeparture(host string) time.Duration {
	var last time.Time
	for _, m := range w.cloud.Migrations("") {
		if m.Source == host && m.Kind == novasim.Evacuation && m.Succeeded.After(last) {
			last = m.Succeeded
		}
	}
	return w.cloud.Now().Sub(last)
}

// hasPatientOperator reports whether the operator leaves such instances alone. The others act on any advice at once,
// which has to be safe beside a removal.
func (w *world) hasPatientOperator() bool {
	return w.guards.requiredFaults() == leftoverGuests || w.chance("patient operator") < 0.7
}

// watchHealing notes a violation if an instance does not heal while the operator waits for that.
func (w *world) watchHealing() {
	before, now := w.removals.healableSince, map[string]time.Time{}
	w.removals.healableSince = now
	if !w.hasPatientOperator() {
		return
	}
	for _, i := range w.cloud.State().Instances {
		since, wasHealable := before[i.ID]
		isRetried := wasHealable && isRebuilding(i)
		if !isRetried && !w.isLeftToHeal(i) {
			continue
		}
		if !wasHealable {
			since = time.Now()
		}
		now[i.ID] = since
		hasStalled := time.Since(since) > healLimit && w.sinceDeparture(i.Host) > healLimit
		if hasStalled && !isRetried && w.actedAt["unhealed "+i.ID].IsZero() {
			w.actedAt["unhealed "+i.ID] = time.Now()
			w.violate("%.8s has lost only a write, and needs an operator", i.ID)
		}
	}
}

// awaitsHealing reports whether the operator leaves an instance to nova-evac for now.
func (w *world) awaitsHealing(id string) bool {
	_, isHealable := w.removals.healableSince[id]
	return isHealable && w.actedAt["unhealed "+id].IsZero()
}

func (w *world) awaitsHealingOn(host string) bool {
	return slices.ContainsFunc(w.instancesOn(host), func(i novasim.InstanceState) bool { return w.awaitsHealing(i.ID) })
}

// healingKinds are the days that must end without an operator and without a critical alert.
var healingKinds = []dayKind{
	{name: "writes", quiet: true, heals: true, first: func(w *world) {
		w.loseWritesOf("day", w.instancesOn(w.hosts[0]), 0.5, rpcTimeout)
		w.hostDies("first", w.hosts[0])
	}},
	{name: "results", quiet: true, heals: true, draws: map[string]float64{"share of writes": 0.6, "limit": 0},
		second: (*world).ownerDiesInRebuilds},
}

// ownerDiesInRebuilds has the owner of the first host die as soon as a guest is about to start.
func (w *world) ownerDiesInRebuilds() {
	isSpawning := func(i novasim.InstanceState) bool { return i.TaskState == "rebuild_spawning" }
	for ; time.Since(w.day.began) < secondFailureTime; time.Sleep(100*time.Millisecond + 23*time.Nanosecond) {
		if r, _ := w.recordOf(w.hosts[0]); r.Owner != "" && slices.ContainsFunc(w.cloud.State().Instances, isSpawning) {
			w.controllerDies("second", r.Owner)
			return
		}
	}
}

// unhealed returns a violation if a day of healingKinds has broken its promise.
func (d *day) unhealed() []string {
	if !d.kind.heals || len(d.pages)+len(d.damaged) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("only writes were lost, and the day has the pages %v and leaves %v", d.pages, d.damaged)}
}

// ---- the scenarios of the guards

const (
	leftoverGuests     = "leftover guests"
	repeatedRemoval    = "a removal is repeated"
	failedRetry        = "a retry fails after a removal"
	guestInMaintenance = "leftover guests on disarmed hosts"
	guestWithoutMount  = "leftover guests on hosts that lose their mount"
	foreignGuest       = "an operator's evacuation leaves a guest"
)

var removalScenarios = map[string]scenario{
	leftoverGuests:     {withFewInstances, leavingGuests(0, func(*world) {})},
	repeatedRemoval:    {withFewInstances, leavingGuests(0, func(*world) {})},
	failedRetry:        {withFewInstances, leavingGuests(0, (*world).failAfterRemoval)},
	guestInMaintenance: {withFewInstances, leavingGuests(2*reactionTime, (*world).disarmDestinations)},
	guestWithoutMount:  {withSharedDirectory, leavingGuests(2*reactionTime, (*world).unmountDestinations)},
	foreignGuest:       {withFewInstances, (*world).loseForeignRebuild},
}

// withFewInstances gives the first host more instances than there are destinations, all on volumes.
func withFewInstances(w *world, cfg *novasim.Config) {
	outrunBroker(w, cfg)
	cfg.Instances[0].Count, cfg.SettleTime, w.disks.sharing = len(w.hosts), 0, sharing{}
}

func withSharedDirectory(w *world, cfg *novasim.Config) {
	withFewInstances(w, cfg)
	cfg.Instances[0].FromImage, w.disks.sharing = true, sharing{kind: instancemonitor.Files}
}

// leavingGuests returns a scenario in which each rebuild leaves a guest, and fails after a delay. meanwhile begins
// when the first guest runs.
func leavingGuests(delay time.Duration, meanwhile func(*world)) func(*world) {
	return func(w *world) {
		time.Sleep(time.Minute) // the monitors' marks are seen
		for _, i := range w.instancesOn(w.hosts[0]) {
			_ = w.cloud.FailWrites(i.ID, novasim.WriteFault{At: novasim.AfterSpawn, Delay: delay})
		}
		w.hostDies("first", w.hosts[0])
		w.awaitInChaos(func() bool { return len(w.cloud.Report().OnHost) > 0 })
		meanwhile(w)
	}
}

func (w *world) awaitInChaos(isReached func() bool) {
	for !isReached() && time.Since(w.began) < chaosTime {
		time.Sleep(time.Second + 73*time.Nanosecond)
	}
}

func (w *world) failAfterRemoval() {
	w.awaitInChaos(func() bool { return len(w.cloud.Removals()) > 0 })
	w.changeAllHosts(novasim.HostChange{Fail: new("No space left on device")})
	time.Sleep(3 * reactionTime)
	w.changeAllHosts(novasim.HostChange{Fail: new("")})
}

func (w *world) disarmDestinations() {
	var windows []record.Disarmed
	for _, host := range w.hosts[1:] {
		d := record.Disarmed{Host: host, At: w.clock("ctl1")(), By: w.stampName("ctl1"), Reason: "work on " + host}
		d.Until = d.At.Add(time.Hour)
		windows = append(windows, d)
		_ = w.records.Disarm(context.Background(), d)
		w.mu.Lock()
		w.disarmedAt[d.Reason] = time.Now()
		w.mu.Unlock()
	}
	time.Sleep(chaosTime)
	for _, d := range windows {
		w.arm(d)
	}
}

func (w *world) unmountDestinations() {
	time.Sleep(reactionTime / 2) // the other guests start
	w.changeAllHosts(novasim.HostChange{Mounted: new(false)})
	time.Sleep(chaosTime)
	w.changeAllHosts(novasim.HostChange{Mounted: new(true)})
}

// loseForeignRebuild has an operator evacuate an instance before the supervisors do, and Nova lose the result.
func (w *world) loseForeignRebuild() {
	host := w.hosts[0]
	id := w.runningOn(host)[0]
	_ = w.cloud.FailWrites(id, leavesGuest)
	w.cutPower(host)
	w.setMaintenance(time.Now()) // the supervisors wait
	defer w.setMaintenance(time.Time{})
	w.fenceHost("first", host)
	time.Sleep(90 * time.Second) // Nova has the host as down
	w.log("an operator evacuates %.8s: %v", id, w.cloud.Evacuate(id, "", false, neighbourRequestPrefix+id))
	time.Sleep(time.Minute)
}
