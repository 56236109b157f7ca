package chaos

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/test/novasim"
)

var (
	seeds = flag.Int("seeds", 150, "how many schedules to run")
	first = flag.Uint64("first", 1, "the seed to begin with: many schedules can run in pieces")
	seed  = flag.Uint64("seed", 0, "run this one only, and show all that happens")
	// Faults that hardly ever meet in a thousand schedules do so if more goes wrong.
	times = flag.Int("troubles", 1, "how many times as much goes wrong")
	// A change that only moves or renames code leaves each hash as it was.
	digests = flag.String("digests", "", "the file to write a hash of what each schedule did to")
)

// outcome is what came of one run.
type outcome struct {
	breaches []string
	crashes  int
	replays  []string      // breaches by an old message or request that nobody can call back: a known limit
	recovery time.Duration // from the end of the chaos until all was well
	trace    []event
	faults   map[string]int // how often each has occurred
	meddled  int            // breaches by a neighbour's evacuations
}

// The heap is small. To collect it all the time took a third of the CPUs.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// run runs the schedule of a seed.
func run(t *testing.T, seed uint64, g guards, verbose bool) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, seed: seed, guards: g, began: time.Now(), records: &cib.Memory{}, nodes: map[string]*node{},
			counter: map[string]int{}, fenced: map[string]time.Time{}, operated: map[string]time.Time{},
			insisted: map[string]bool{}, forgotten: map[string]bool{}, machines: map[string]*machine{},
			names: map[string]names{}, raced: map[string]bool{}, sentBy: map[string]*process{}, said: map[string]time.Time{},
			waiting: map[string]bool{}, splitRecord: map[string]bool{}, away: &atomic.Bool{}, verbose: verbose}
		if w.has("devices") {
			w.devices.dead = map[string]bool{}
		}
		w.novaBegan = w.clock(novaClock)()
		w.keptOff, w.gated = w.chance("kept off") < 0.6 || w.restoresNova(), w.chance("gated") < 0.25
		w.name(3 + int(w.chance("hosts")*3))
		cfg := novasim.Config{Hosts: w.hosts, ResumeGuests: w.chance("resume") < 0.6, Seed: seed, Now: w.clock(novaClock),
			RebuildTime: time.Second + time.Duration(w.chance("rebuild")*float64(20*time.Second)), RebuildLimit: int(w.chance("limit") * 4),
			ScheduleTime: time.Duration(w.chance("schedule") * float64(2*time.Second)), ClaimDelay: time.Duration(w.chance("claim") * float64(time.Second)),
			SettleTime: 20*time.Millisecond + time.Duration(max(0, w.chance("settle")-0.8)*float64(time.Minute)),
			Instances: []novasim.Batch{{Count: 4 + int(w.chance("instances")*12), Host: w.hosts[0]}, {Count: 2, Host: w.hosts[1]},
				{Count: 1 + int(w.chance("stopped")*2), Host: w.hosts[0], Name: shut, VMState: "stopped"}}}
		if w.chance("paused") < 0.3 {
			cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 1, Host: w.hosts[0], VMState: "paused"})
		}
		w.slowRebuilds(&cfg)
		w.surround(&cfg)
		w.keepDisks(&cfg)
		w.shareDisks(&cfg)
		w.addOdd(&cfg)
		w.breakSome(&cfg)
		w.stopSome(&cfg)
		w.movesSome(&cfg)
		w.putInTiers(&cfg)
		w.wrapComputes(&cfg)
		w.bootGuests(&cfg)
		w.cloud = novasim.New(cfg)
		w.declareShared()
		w.noteTiers()
		w.holdBack()
		for n := range controllers {
			name := fmt.Sprintf("ctl%d", n+1)
			w.nodes[name] = &node{name: name, power: true}
		}
		for n := range controllers {
			time.Sleep(time.Duration(w.chance(fmt.Sprint("start ", n)) * float64(time.Second)))
			w.start(w.nodes[fmt.Sprintf("ctl%d", n+1)])
		}
		var troubles sync.WaitGroup
		strike := func(about string, after time.Duration, do func()) {
			troubles.Add(1)
			go func() {
				defer troubles.Done()
				time.Sleep(after + time.Duration(w.chance("strike "+about)*float64(time.Millisecond)))
				do()
			}()
		}
		strike("first", time.Second, func() { w.hostDies("first", w.hosts[0]) })
		for n := range 3 {
			if about := fmt.Sprint("by hand ", n); w.many {
				strike(about, time.Duration(w.chance("when "+about)*float64(chaosTime/3)), func() { w.byHand(w.hosts[int(w.chance(about)*2)]) })
			}
		}
		for n := range *times * (1 + int(w.chance("troubles")*12)) {
			about := fmt.Sprint("trouble ", n)
			strike(about, time.Duration(w.chance("when "+about)*float64(chaosTime*2/3)), func() { w.strike(about) })
		}
		w.around.begin(strike)
		w.boots.Go(w.watchHeadline)
		for time.Since(w.began) < chaosTime {
			time.Sleep(time.Second + 17*time.Nanosecond)
			w.remember()
		}
		troubles.Wait()
		time.Sleep(time.Nanosecond) // a supervisor that was started last logs that first
		w.log("the chaos is over")
		// With another guard off, the run does not wait until all is well: some instances never come back.
		patient := g == (guards{with: g.with}) || g.oneClock || g.noIDs || g.noMasakari || g.noOthers || g.noArrived || g.noStopped || g.noReset ||
			g.noByID || g.noTaskReset || g.noSync || g.noBindings || g.noOverdue || g.noEarlyForceUp || g.noStored || g.noARP
		calm, missing := time.Now(), ""
		for missing = w.around.settled(); missing != "" && time.Since(calm) < endTime && patient; missing = w.around.settled() {
			w.around.operate()
			time.Sleep(3 * time.Second)
		}
		o.recovery = time.Since(calm)
		if missing == "" && patient {
			missing = w.around.allReturn()
		}
		if missing == "" && patient {
			missing = w.endVerifications()
		}
		w.stall.deserted.Wait()
		breaches := w.cloud.Report().Breaches
		for _, b := range breaches {
			if w.around.notOurs(b, breaches) {
				o.meddled++
				continue
			}
			harm := fmt.Sprintf("%s: %s: %s, at %.3f s", b.Kind, b.Instance[:8], b.What, b.At.Sub(w.novaBegan).Seconds())
			if b.Kind == novasim.Replayed || w.around.wasRaced(b.Instance) {
				o.replays = append(o.replays, harm)
				w.log("a known limit: %s: %s: %s", b.Kind, b.Instance[:8], b.What)
				continue
			}
			o.breaches = append(o.breaches, harm)
		}
		refused, crashes := w.around.refusals()
		o.breaches, o.crashes, o.faults = append(o.breaches, refused...), crashes, w.around.counts
		if missing != "" && patient {
			o.breaches = append(o.breaches, fmt.Sprintf("not finished %v after the chaos: %s", endTime, missing))
		}
		if len(o.breaches) > 0 {
			w.dump()
		}
		w.mu.Lock()
		o.trace = inOrder(w.trace)
		w.mu.Unlock()
		for _, n := range w.nodes {
			w.kill(n)
		}
		w.over.Store(true)
		w.boots.Wait()
		w.around.end()
		time.Sleep(2 * apiTime) // requests of dead processes are still on their way
	})
	return o
}

// digest is a hash of all that happened in a run. One more question makes another run, since
// a question's number decides how long the answer takes.
func digest(trace []event) string {
	hash := sha256.New()
	for _, e := range trace {
		fmt.Fprintln(hash, e)
	}
	return hex.EncodeToString(hash.Sum(nil)[:8])
}

// TestChaos runs many schedules, or with -seed one.
func TestChaos(t *testing.T) {
	if *seed != 0 {
		o := run(t, *seed, guards{}, true)
		for _, b := range o.breaches {
			t.Error(b)
		}
		return
	}
	var next atomic.Uint64
	next.Store(*first - 1)
	var mu sync.Mutex
	crashes, meddled, longest, longestSeed, failed := 0, 0, time.Duration(0), uint64(0), 0
	var replays []uint64
	faults, hashes := map[string]int{}, make([]string, *seeds)
	t.Run("schedules", func(t *testing.T) {
		for range runtime.GOMAXPROCS(0) {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				for {
					seed := next.Add(1)
					if seed >= *first+uint64(*seeds) {
						return
					}
					o := run(t, seed, guards{}, false)
					mu.Lock()
					hashes[seed-*first] = fmt.Sprintln(seed, digest(o.trace))
					crashes += o.crashes
					if len(o.replays) > 0 {
						replays = append(replays, seed)
						t.Logf("seed %d meets a known limit: %s", seed, o.replays[0])
					}
					meddled += o.meddled
					for fault, n := range o.faults {
						faults[fault] += n
					}
					if o.recovery > longest {
						longest, longestSeed = o.recovery, seed
					}
					if len(o.breaches) > 0 {
						if failed++; failed <= 50 {
							t.Errorf("seed %d: %s\nreplay it: go test ./test/chaos -run TestChaos -seed %d -troubles %d -ordinary %s -v",
								seed, strings.Join(o.breaches, "\n"), seed, *times, ordinaries())
						}
					}
					mu.Unlock()
				}
			})
		}
	})
	if *digests != "" {
		if err := os.WriteFile(*digests, []byte(strings.Join(hashes, "")), 0o644); err != nil {
			t.Error(err)
		}
	}
	t.Logf("%d schedules, %d crashes of supervisors; the longest recovery took %v after the last trouble (seed %d); %d failed; in %d a message or a request outlived the boot of a host, and ran instances twice",
		*seeds, crashes, longest.Round(time.Second), longestSeed, failed, len(replays))
	t.Logf("%d times a neighbour's evacuation and ours met, which neither could have seen, or it sent on top of ours; the faults:%s", meddled, faultsOf(faults))
	// The known limit (docs/limits.md) has to stay rare.
	if len(replays) > 2+*seeds/1000 {
		t.Errorf("instances ran twice by messages that were found after minutes, in the schedules %v", replays)
	}
}

// What the simulation finds is worth little unless it can be looked at again.
func TestASeedReplaysExactly(t *testing.T) {
	var next atomic.Uint64
	for range runtime.GOMAXPROCS(0) {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			for {
				seed := next.Add(1)
				if seed > uint64(*seeds) {
					return
				}
				a, b := run(t, seed, guards{}, false).trace, run(t, seed, guards{}, false).trace
				if at := differ(a, b); at >= 0 {
					t.Errorf("seed %d: two runs differ at line %d:\n%v\n%v", seed, at, a[at:min(at+1, len(a))], b[at:min(at+1, len(b))])
				}
			}
		})
	}
}

// differ returns the first line in which two traces differ; -1: they do not.
func differ(a, b []event) int {
	for at := range max(len(a), len(b)) {
		if at >= len(a) || at >= len(b) || a[at] != b[at] {
			return at
		}
	}
	return -1
}

// Schedules without a breach prove something only if the simulation would have found one. If a change has shifted the
// schedule of a seed, the search for another one can take minutes. With -short, the seeds run only with all guards on.
func TestItFindsTheBreachWhenAGuardIsOff(t *testing.T) {
	for _, c := range []struct {
		name string
		off  guards
		want string
		seed uint64 // the seed that found the breach when this was written: to begin with it saves minutes
	}{
		{"the read-back of forced_down", guards{noReadBack: true}, "not forced down", 3},
		{"the takeover rule", guards{noTakeover: true}, "double_send", 3},
		{"the look before a second send", guards{noLook: true}, "double_send", 26},
		{"the look at the source's power", guards{noSource: true}, "split_brain", 20},
		{"the look at a host's other names", guards{noNames: true}, "lost", 25},
		{"whose clock has stamped a fencing", guards{oneClock: true}, "not finished", 181},
		{"what a fencing is known by", guards{noIDs: true}, "not finished", 816},
		{"the look at whose a fenced host is", guards{noOwnWitness: true}, "does not belong to the cluster, is evacuated", 53},
		{"the wait for the record of a task", guards{noUnlisted: true}, "double_send", 106},
		{"the look at what a role shows: the filter by host", guards{noRoles: true}, "never was on a host of the cluster that died", 37},
		{"the look at what a role shows: where evacuations come from", guards{noRoles: true}, "double_send", 42},
		{"the keys of a newer version", guards{noExtra: true}, "drops lanes, which it does not know", 2},
		{"the refusal of an old password", guards{noRefusal: true}, "is said to be evacuated", 53},
		{"the question whether a guest runs that was left", guards{noRuns: true}, "reboots", 17},
		{"the doubt about what a dead owner has sent", guards{noDoubt: true}, "double_send", 4},
		{"the turns of tiers", guards{noTurns: true}, "has not come back", 6},
		{"an operator's word that hosts are disarmed", guards{noWord: true}, "died while it was disarmed", 1},
		{"an operator's command before the first instance", guards{noCommand: true}, "before the operator's command for", 1},
		{"an operator's command after the last instance", guards{noCommand: true}, "for evacuated before the operator's command", 1},
		{"whose clock says when they are armed again", guards{oneClock: true}, "too early", 36},
		{"the end of the connection before a second fencing", guards{noDisconnect: true}, "fences it once more", 13},
		{"whether somebody else evacuates from a host that is to be powered on", guards{noOthers: true}, "lost", 525},
		{"whether instances are on their way from a host that an operator wants back", guards{noArrived: true}, "not finished", 94},
		{"the wait for a message that a dead destination may still take", guards{noQueue: true}, "sent again while a message waited", 520},
		{"the look at evacuations between other hosts", guards{noElsewhere: true}, "split_brain", 198},
		{"whether a user had stopped an instance", guards{noStopped: true}, "and its user had stopped it", 4},
		{"the bound of what is under way of all hosts", guards{noSlots: true}, "slots for all hosts", 2},
		{"whether users' messages wait for a host that is to be powered on: a stop", guards{noUnread: true}, "stopped: ", 31},
		{"whether users' messages wait for a host that is to be powered on: a start", guards{noUnread: true}, "split_brain", 108},
		{"the look at a machine whose fence device may have lied", guards{noMachine: true}, "source_alive", 7},
		{"where an instance runs that was being live-migrated", guards{noMoving: true}, "split_brain", 203},
		{"the wait for Nova to answer again", guards{noStall: true}, "double_send", 2},
		{"the wait for Nova to write again", guards{noWrites: true}, "double_send", 3},
		{"whether an instance runs that an old request has put in error", guards{noReset: true}, "and Nova has it in error", 14},
		{"where placement has an instance that a restored database has on its old host", guards{noPlacement: true}, "split_brain", 4},
		{"the look at why a rebuild has failed", guards{noCutOff: true}, "split_brain", 87},
		{"the question by id for an instance that a list lacks", guards{noByID: true}, "not finished", 1},
		{"the end of a task for which an older Nova refuses", guards{noTaskReset: true}, "not finished", 1},
		{"the look for live migrations in post-copy", guards{noPostCopy: true}, "split_brain", 190},
		{"who has stopped an instance", guards{noSync: true}, "has stopped it for good", 24},
		{"which hosts share a disk", guards{noPeers: true}, "which does not reach its disk", 1},
		{"the look at ephemeral disks", guards{noEphemeral: true}, "destroys the disk", 10},
		{"where ports and volumes are bound", guards{noBindings: true}, "whose port or volume", 3},
		{"a command's report that it has purged the queue", guards{noPurgeProof: true}, "stopped: ", 312},
		{"whether an operator was shown the purge that admit confirms", guards{noPurgeShown: true}, "stopped: ", 6},
		{"Nova's heartbeats after a watchdog's fencing", guards{noHeartbeats: true}, "its watchdog has not reset it", 28},
		{"the end of forced_down for a nova-compute that waits for it", guards{noEarlyForceUp: true}, "not let in", 2},
		{"the age of a record that says that there is nothing to do", guards{noOverdue: true}, "is overdue", 8},
		{"the wait for Nova to learn of a lost host", guards{noLostHosts: true}, "is lost", 18},
		{"whether the cluster leaves a fenced destination off", guards{noStaysOff: true}, "sent again while a message waited", 38},
		{"the reason of Masakari", guards{noMasakari: true}, "no record, and not let in", 1},
		{"the stored verifications", guards{noStored: true}, "works, and is still stored as needs_look", 2},
		{"quorum before a verification is written", guards{noQuorum: true}, "writes a verification without quorum", 1},
		{"the wait for a guest to boot", guards{noBootTime: true}, "for a fault that it never had", 1},
		{"the size of a guest's packets", guards{noARP: true}, "is not a finding for no_packets", 2},
		{"the proof of lists that may lack something", guards{noProof: true}, "is said to be evacuated", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			seed := c.seed
			if !testing.Short() {
				seed = findBreach(t, c.off, c.want, c.seed)
				t.Logf("%s: found with seed %d", c.name, seed)
			}
			// With the guard on, the seed has to pass. It fails if somebody breaks the guard in the product.
			for _, b := range run(t, seed, guards{with: c.off.against()}, false).breaches {
				t.Errorf("seed %d, with all guards on: %s", seed, b)
			}
		})
	}
}

// findBreach returns a seed whose schedule has the wanted breach while a guard is off. It tries the known seed first.
func findBreach(t *testing.T, off guards, want string, known uint64) uint64 {
	for n := range uint64(1001) {
		seed := cmp.Or(n, known)
		if strings.Contains(strings.Join(run(t, seed, off, false).breaches, "\n"), want) {
			return seed
		}
	}
	t.Fatal("1000 schedules found nothing")
	return 0
}
