package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- scenarios for the guards whose harm random faults hardly ever show

// scenario replaces a schedule's random faults with one sequence of events. The seed still draws the cloud and all
// delays.
type scenario struct {
	prepare func(w *world, cfg *novasim.Config) // optional
	play    func(w *world)
}

// The names of the scenarios, as guards.requiredFaults returns them.
const (
	// slowAnswer: an operator takes minutes to answer the question that admit asks.
	slowAnswer = "slow answer"
	// buttonAfterEvacuation: somebody powers on an evacuated host whose queue holds users' requests.
	buttonAfterEvacuation = "button after the evacuation"
	// heldRequests: a host is evacuated long before the end of its connection, which holds users' requests.
	heldRequests = "held requests"
	// deadDestination: a destination dies in mid-rebuild, so the source needs a second start of its nova-compute.
	deadDestination = "dead destination"
	// admitInMidRebuild: an operator admits a host whose instance is being rebuilt, and the destination dies.
	admitInMidRebuild = "admit in mid-rebuild"
	// twoRecords: a host is recorded under two names at once.
	twoRecords = "two records"
	// neighbourTakesRest: a neighbour evacuates an instance that stayed on its host, and its destination dies.
	neighbourTakesRest = "neighbour takes the rest"
	// neighbourOvertakes: a neighbour evacuates an instance that is arriving, and its first destination dies.
	neighbourOvertakes = "neighbour overtakes"
	// neighbourBetweenLists: a neighbour evacuates an instance after an owner has listed the evacuations, and before it
	// lists the instances.
	neighbourBetweenLists = "neighbour between the lists"
	// stoppedAtBoot: Nova stops an instance that has stayed on its host, minutes before the fencing by some clocks.
	stoppedAtBoot = "stopped at the boot"
	// earlierRecord: the CIB goes back to the finished record of a host that has since returned and died again.
	earlierRecord = "earlier record"
	// lostMigrations: Nova keeps instances on the source of their live migrations, and that host dies much later.
	lostMigrations = "lost migrations"
	// oldNote: an operator takes a host down that had the note of a past fencing. With oldNoteUnseen, no supervisor has
	// seen it up with that note.
	oldNote       = "old note"
	oldNoteUnseen = "old note unseen"
)

// scenario returns the scenario of a run, and whether it has one.
func (g guards) scenario() (scenario, bool) {
	if g.day() != nil {
		return scenario{(*world).prepareDay, (*world).playDay}, true
	}
	if play := crashScenarios[g.requiredFaults()]; play != nil {
		return scenario{play: play}, true
	}
	if s, found := removalScenarios[g.requiredFaults()]; found {
		return s, true
	}
	s, found := map[string]scenario{
		slowAnswer:            {play: (*world).admitDuringEvacuation},
		buttonAfterEvacuation: {play: (*world).pressButtonAfterEvacuation},
		heldRequests:          {outrunBroker, func(w *world) { w.dieWithQueuedStops(w.hosts[0]) }},
		deadDestination:       {sendOnlyOne, afterFirstDeath((*world).loseDestination)},
		admitInMidRebuild:     {sendOnlyOne, afterFirstDeath((*world).admitInMidRebuild)},
		twoRecords:            {slowDown, (*world).recordTwice},
		neighbourTakesRest:    {leaveOneBehind, afterFirstDeath((*world).neighbourTakesSkipped)},
		neighbourOvertakes:    {sendOnlyOne, afterFirstDeath((*world).neighbourTakesArriving)},
		neighbourBetweenLists: {slowDown, (*world).dieBesideNeighbour},
		stoppedAtBoot:         {leaveAllBehind, func(w *world) { w.hostDies("first", w.hosts[0]) }},
		earlierRecord:         {outrunBroker, (*world).restoreEarlierRecord},
		lostMigrations:        {fillDestination, (*world).loseMigrations},
		gateLosesCluster:      {slowDown, (*world).bootInMidEvacuation},
		oldNote:               {play: (*world).repairAfterOldNote},
		oldNoteUnseen:         {play: (*world).repairBeforeUpgrade},
		unprobedHostStaysOff:  {leaveOneBehind, (*world).burnFirstHost},
		crashAfterLostShelve:  {outrunBroker, (*world).crashAfterLostShelve},
		guestInSecondCluster:  {ensureSecondCluster, (*world).strayIntoSecondCluster},
		guestOnDestination:    {play: (*world).loseMigrationOfHealthyHost},
		bootWithoutRecord:     {slowDown, (*world).bootWithoutRecord},
		resumeAfterPowerOn:    resumeRunningHost(true),
		resumeAfterButton:     resumeRunningHost(false),
		hyperconverged:        {play: (*world).checkedMachineDies},
		slowCinder:            {play: (*world).loseLargeHost},
		slowNeutron:           {play: (*world).loseLargeHost},
		heldByAPI:             holdRequests(novasim.HeldByAPI),
		heldByConductor:       holdRequests(novasim.HeldByConductor),
		heldBeforeEvent:       {outrunBroker, (*world).holdBeforeEvent},
		lateAfterRetry:        arriveAfterRetry(novasim.Late),
		twiceAfterRetry:       arriveAfterRetry(novasim.Twice),
	}[g.requiredFaults()]
	return s, found
}

// slowDown has a rebuild outlast a fencing and a boot, and Nova take seconds to note an arrival.
func slowDown(_ *world, cfg *novasim.Config) {
	cfg.RebuildTime, cfg.RebuildLimit, cfg.SettleTime = 90*time.Second, 0, 5*time.Second
}

// sendOnlyOne is slowDown in a cloud with one instance. Each of its evacuations gets another destination, the emptiest.
func sendOnlyOne(w *world, cfg *novasim.Config) {
	slowDown(w, cfg)
	cfg.Instances = []novasim.Batch{{Count: 1, Host: w.hosts[0]}}
}

// leaveOneBehind is sendOnlyOne with a rule that keeps the instance on its host.
func leaveOneBehind(w *world, cfg *novasim.Config) {
	sendOnlyOne(w, cfg)
	w.disks.rules, cfg.Instances[0].Tags = rules.Set{Instances: leaveTagged}, []string{stayTag}
}

// leaveAllBehind has a rule keep several instances on their host, whose first power sync stops them at once.
func leaveAllBehind(w *world, cfg *novasim.Config) {
	leaveOneBehind(w, cfg)
	cfg.Instances[0].Count, cfg.ResumeGuests, cfg.SyncDelay = 4, false, time.Second
}

func afterFirstDeath(fault func(w *world, about string)) func(*world) {
	return func(w *world) {
		w.hostDies("first", w.hosts[0])
		fault(w, "scenario")
	}
}

// outrunBroker has an evacuation take seconds, and the broker keep a dead host's connection for as long as it may.
func outrunBroker(w *world, cfg *novasim.Config) {
	cfg.RebuildTime, cfg.RebuildLimit, cfg.DeadConnectionTime = time.Second, 0, timing.BrokerDisconnect
	cfg.Instances = []novasim.Batch{{Count: 2, Host: w.hosts[0]}}
}

// dieWithQueuedStops has users stop the instances of a dead host.
func (w *world) dieWithQueuedStops(host string) {
	w.hostDies("first", host)
	for _, i := range w.cloud.Servers(host) {
		if w.cloud.Stop(i.ID, "req-user-"+i.ID) == nil {
			w.env.ledger.update(func(l *ledger) { l.userRequests[i.ID] = append(l.userRequests[i.ID], "stop") })
		}
	}
}

// pressButtonAfterEvacuation powers on a host that the supervisors keep off for its queued requests.
func (w *world) pressButtonAfterEvacuation() {
	host := w.hosts[0]
	w.dieWithQueuedStops(host)
	for time.Since(w.began) < chaosTime {
		if r, recorded := w.recordOf(host); recorded && !r.Unfinished() {
			break
		}
		time.Sleep(time.Second + 29*time.Nanosecond)
	}
	w.switchOn("scenario", host, byOperator, false)
}

// admitDuringEvacuation has an operator run admit for a host with queued requests, before the record asks for a purge.
func (w *world) admitDuringEvacuation() {
	host := w.hosts[0]
	w.dieWithQueuedStops(host)
	w.log("an operator admits %s: %v", host, w.admit("scenario", host, w.shell("scenario")))
}

func (w *world) admitInMidRebuild(about string) {
	for ; time.Since(w.began) < chaosTime; time.Sleep(time.Second + 47*time.Nanosecond) {
		for _, h := range w.cloud.State().Hosts {
			if h.Rebuilding > 0 && w.machines[h.Name] != nil {
				w.boots.Go(func() { w.log("an operator admits the source: %v", w.admit(about, w.hosts[0], w.shell(about))) })
				time.Sleep(time.Minute)
				w.hostDies(about, h.Name)
				return
			}
		}
	}
}

// recordTwice has a hook of an older version record a dead host under each of its names.
func (w *world) recordTwice() {
	host := w.hosts[0]
	w.cutPower(host)
	w.switchOff("first", host)
	for _, plug := range w.names[host].plugs {
		at := w.randomController("older hook " + plug)
		s, _, err := recordAsOlderHook(context.Background(), w.records, plug, w.names[host].node,
			record.Stamp{At: w.clock(at)(), By: w.stampName(at)})
		w.log("an older hook records %s %s: %v", plug, s.Encode(), err)
		w.noteSplitRecord(host, s.Record)
	}
}

// restoreEarlierRecord has a host die twice. No supervisor sees the second record before the CIB goes back to the first,
// so only Nova's marker shows that there is more to evacuate.
func (w *world) restoreEarlierRecord() {
	host := w.hosts[0]
	await := func(limit time.Duration, done func(r record.Stored, recorded bool) bool) bool {
		for began := time.Now(); time.Since(began) < limit; time.Sleep(time.Second + 37*time.Nanosecond) {
			if done(w.recordOf(host)) {
				return true
			}
		}
		return false
	}
	w.hostDies("first", host)
	await(chaosTime, func(r record.Stored, _ bool) bool { return r.Phase == record.Returning })
	earlier := w.records.Copy()
	if !await(chaosTime, func(_ record.Stored, recorded bool) bool { return !recorded && w.hasBooted(host) }) {
		return
	}
	_, _ = w.cloud.AddInstances(novasim.Batch{Count: 2, Host: host})
	for _, name := range w.nodeNames() {
		w.kill(w.nodes[name])
	}
	w.hostDies("second", host)
	marked := await(time.Minute, func(record.Stored, bool) bool { return w.cloud.Host(host).ForcedDown })
	if marked { // the hook may fail to tell Nova, and nothing could then restore the record
		w.records.Restore(earlier)
		w.log("the CIB goes back to the earlier record")
	}
	for _, name := range w.nodeNames() {
		w.start(w.nodes[name])
	}
	if marked && !await(2*time.Minute, func(r record.Stored, _ bool) bool { return r.Unfinished() }) {
		w.violateAs(downUnsaid, "the second fencing of %s is taken for the first", host)
	}
}

// dieBesideNeighbour has the first host die while a neighbour is ready to send one instance.
func (w *world) dieBesideNeighbour() {
	w.env.mu.Lock()
	w.env.neighbourBudget = 1
	w.env.mu.Unlock()
	w.hostDies("first", w.hosts[0])
}
