package chaos

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The heap is small. To collect it all the time took a third of the CPUs.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// run runs the schedule of a seed: with all of its faults, or only with the named ones.
func run(t *testing.T, seed uint64, g guards, verbose bool, only ...string) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, seed: seed, guards: g, began: time.Now(), records: &store.Memory{}, nodes: map[string]*node{},
			counter: map[string]int{}, fenced: map[string]time.Time{}, actedAt: map[string]time.Time{},
			attended: map[string]bool{}, forgotten: map[string]bool{}, machines: map[string]*machine{},
			names: map[string]names{}, sentBy: map[string]*process{}, disarmedAt: map[string]time.Time{},
			waiting: map[string]bool{}, splitRecord: map[string]bool{}, databaseDown: &atomic.Bool{}, verbose: verbose,
			day: g.day(), only: only}
		o.day = w.day
		if w.hasOrdinaryFault("devices") {
			w.devices.dead = map[string]bool{}
		}
		w.novaBegan = w.clock(novaClock)()
		w.configure()
		w.assignNames(3 + int(w.chance("hosts")*3))
		cfg := novasim.Config{Hosts: w.hosts, Conductors: conductors, ResumeGuests: w.chance("resume") < 0.6, Seed: seed, Now: w.clock(novaClock),
			Context:     t.Context(),
			RebuildTime: time.Second + time.Duration(w.chance("rebuild")*float64(20*time.Second)), RebuildLimit: int(w.chance("limit") * 4),
			ScheduleTime: time.Duration(w.chance("schedule") * float64(2*time.Second)), ClaimDelay: time.Duration(w.chance("claim") * float64(time.Second)),
			SettleTime:         20*time.Millisecond + time.Duration(max(0, w.chance("settle")-0.8)*float64(time.Minute)),
			DeadConnectionTime: time.Minute + time.Duration(w.chance("dead connection")*float64(2*time.Minute)),
			Instances: []novasim.Batch{{Count: 4 + int(w.chance("instances")*12), Host: w.hosts[0]}, {Count: 2, Host: w.hosts[1]},
				{Count: 1 + int(w.chance("stopped")*2), Host: w.hosts[0], Name: userStoppedName, VMState: "stopped"}}}
		if w.chance("paused") < 0.3 {
			cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 1, Host: w.hosts[0], VMState: "paused"})
		}
		w.slowRebuilds(&cfg)
		w.addSurroundings(&cfg)
		w.addInstancesThatStay(&cfg)
		w.shareDisks(&cfg)
		w.addUnusualInstances(&cfg)
		w.addBrokenInstances(&cfg)
		w.addInstancesToStop(&cfg)
		w.addInstancesToMigrate(&cfg)
		w.enlargeHost(&cfg)
		w.putInTiers(&cfg)
		w.wrapComputes(&cfg)
		w.bootGuests(&cfg)
		script, scripted := g.scenario()
		if script.prepare != nil {
			script.prepare(w, &cfg)
		}
		w.cloud = novasim.New(cfg)
		w.buildStorage()
		w.noteTiers()
		w.reserveLastHost()
		for n := range controllers {
			name := fmt.Sprintf("ctl%d", n+1)
			w.nodes[name] = &node{name: name, power: true}
		}
		for n := range controllers {
			time.Sleep(time.Duration(w.chance(fmt.Sprint("start ", n)) * float64(time.Second)))
			w.start(w.nodes[fmt.Sprintf("ctl%d", n+1)])
		}
		var troubles sync.WaitGroup
		schedule := func(about string, after time.Duration, do func()) {
			troubles.Go(func() {
				time.Sleep(after + time.Duration(w.chance("strike "+about)*float64(time.Millisecond)))
				if w.strikes(about) {
					do()
				}
			})
		}
		if scripted {
			schedule("scenario", time.Second, func() { script.play(w) })
		} else {
			w.beginFaults(schedule)
		}
		w.boots.Go(w.watchHeadline)
		for time.Since(w.began) < chaosTime {
			time.Sleep(time.Second + 17*time.Nanosecond)
			w.snapshotCIB()
		}
		troubles.Wait()
		time.Sleep(time.Nanosecond) // a supervisor that was started last logs that first
		w.log("the chaos is over")
		// With another guard off, the run does not wait until all is well: some instances never come back.
		patient := g.areOn() || g.oneClock || g.noMasakari || g.noNeighbourCheck || g.noStopped || g.noSweep ||
			g.noByID || g.noTaskReset || g.noPowerSyncCheck || g.noBindings || g.noOverdue || g.noEarlyForceUp || g.noStoredVerifications || g.noARP ||
			g.noCellFallback || g.noFaultsByID || g.noDrainReason || g.noNetworkAgents || g.noRemovals
		calm, missing := time.Now(), ""
		for missing = w.env.whatIsUnsettled(); missing != "" && time.Since(calm) < endTime && patient; missing = w.env.whatIsUnsettled() {
			w.env.followAdvice()
			time.Sleep(3 * time.Second)
		}
		o.recovery = time.Since(calm)
		if missing == "" && patient {
			missing = w.env.returnAllHosts()
		}
		if missing == "" && patient {
			missing = w.endVerifications()
		}
		if missing == "" && patient {
			w.checkCrashes()
		}
		w.stall.abandoned.Wait()
		w.checkDeletedDisks()
		o.config, o.faults, o.harms = w.config, w.env.counts, w.allHarm(patient)
		o.violations, o.crashes = w.env.violations()
		for _, h := range o.harms {
			if exemptionOf(h) == nil {
				o.violations.add(classOf(h.kind), "%v", h)
			}
		}
		w.env.ledger.update(func(l *ledger) { o.operator = slices.Collect(maps.Keys(l.operatorActions)) })
		o.twoGuests = slices.ContainsFunc(w.cloud.State().Instances, func(i novasim.InstanceState) bool {
			return len(i.GuestsOn) > 1 && !i.Deleted
		})
		if missing != "" && patient {
			o.violations.add(brokenRule, "not finished %v after the chaos: %s", endTime, missing)
		}
		if len(o.violations) > 0 {
			w.logCloudState()
		}
		w.mu.Lock()
		o.trace, o.struck = sortTrace(w.trace), w.struck
		w.mu.Unlock()
		for _, n := range w.nodes {
			w.kill(n)
		}
		w.ended.Store(true)
		w.boots.Wait()
		w.env.end()
		time.Sleep(2 * w.config.apiTimeout()) // requests of dead processes are still on their way
	})
	return o
}

// beginFaults has the first host die, and injects the schedule's random faults.
func (w *world) beginFaults(schedule func(about string, after time.Duration, do func())) {
	schedule("first", time.Second, func() { w.hostDies("first", w.hosts[0]) })
	for n := range 3 {
		if about := fmt.Sprint("by hand ", n); w.hasAliases {
			schedule(about, time.Duration(w.chance("when "+about)*float64(chaosTime/3)), func() { w.evacuateManually(w.hosts[int(w.chance(about)*2)]) })
		}
	}
	for n := range *faultFactor * (1 + int(w.chance("troubles")*12)) {
		about := fmt.Sprint("trouble ", n)
		schedule(about, time.Duration(w.chance("when "+about)*float64(chaosTime*2/3)), func() { w.injectFault(about) })
	}
	w.env.begin(schedule)
}

// digest is a hash of all that happened in a run. One more request makes another run, since
// a request's number decides how long the answer takes.
func digest(trace []event) string {
	hash := sha256.New()
	for _, e := range trace {
		fmt.Fprintln(hash, e)
	}
	return hex.EncodeToString(hash.Sum(nil)[:8])
}

// writeDigests writes the schedules' lines to the file of -digests, if that is set.
func writeDigests(t *testing.T, lines []string) {
	if *digests == "" {
		return
	}
	if err := os.WriteFile(*digests, []byte(strings.Join(lines, "")), 0o644); err != nil {
		t.Error(err)
	}
}

// TestChaos runs many schedules, or with -seed one, and prints all harm.
func TestChaos(t *testing.T) {
	if *seed != 0 {
		for _, v := range run(t, *seed, guards{}, true, onlyFaults...).violations {
			t.Error(v)
		}
		return
	}
	var mu sync.Mutex
	r, failures, hashes := newReport(), newTally(), make([]string, *seeds)
	eachSeed(t, func(t *testing.T, seed uint64) {
		o := run(t, seed, guards{}, false)
		failure := tell(t, "TestChaos", seed, o.config.String(), o.failure, func(only []string) failure {
			return run(t, seed, guards{}, false, only...).failure
		})
		mu.Lock()
		defer mu.Unlock()
		hashes[seed-*first] = fmt.Sprintln(seed, digest(o.trace))
		r.add(seed, o)
		failures.add(seed, o.config == recommendedConfig, failure)
	})
	failures.judge(t, chaosFailures)
	writeDigests(t, hashes)
	t.Logf("the faults:%s", faultsOf(r.faults))
	fmt.Print(r)
	if ceilingsApply() {
		for _, line := range r.exceeded() {
			t.Error(line)
		}
	}
}

// ceilingsApply reports whether the run has the faults for which the ceilings are set, and no less protection.
func ceilingsApply() bool {
	var c config
	_ = c.set(forcedConfig) // the flag has checked it
	return *faultFactor == 1 && ordinaryFlag == "all" && (forcedConfig == "" || c.recommended())
}

// What the simulation finds is worth little unless it can be looked at again.
func TestASeedReplaysExactly(t *testing.T) {
	expectExactReplays(t, *seeds, func(t *testing.T, seed uint64) []event { return run(t, seed, guards{}, false).trace })
}

// expectExactReplays repeats each of some schedules, with their goroutines shuffled, and compares the traces.
func expectExactReplays(t *testing.T, seeds int, traceOf func(t *testing.T, seed uint64) []event) {
	shuffling.Store(true)
	defer shuffling.Store(false)
	eachSeedFrom(t, *first, seeds, func(t *testing.T, seed uint64) {
		a := traceOf(t, seed)
		for range *replays {
			b := traceOf(t, seed)
			if at := firstDifference(a, b); at >= 0 {
				t.Errorf("seed %d: two runs differ at line %d:\n%v\n%v", seed, at, a[at:min(at+2, len(a))], b[at:min(at+2, len(b))])
				return
			}
		}
	})
}

// eachSeed calls do for the seeds that -first and -seeds select, on all CPUs. It returns when all calls have ended.
func eachSeed(t *testing.T, do func(t *testing.T, seed uint64)) { eachSeedFrom(t, *first, *seeds, do) }

func eachSeedFrom(t *testing.T, first uint64, seeds int, do func(t *testing.T, seed uint64)) {
	var next atomic.Uint64
	next.Store(first - 1)
	t.Run("schedules", func(t *testing.T) {
		for range runtime.GOMAXPROCS(0) {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				for seed := next.Add(1); seed < first+uint64(seeds); seed = next.Add(1) {
					do(t, seed)
				}
			})
		}
	})
}

// firstDifference returns the first line in which two traces differ; -1: they do not.
func firstDifference(a, b []event) int {
	for at := range max(len(a), len(b)) {
		if at >= len(a) || at >= len(b) || a[at] != b[at] {
			return at
		}
	}
	return -1
}
