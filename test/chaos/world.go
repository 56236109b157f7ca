// Package chaos runs the real supervisors and engine through evacuations on which
// everything goes wrong: on the simulated cloud's state machine, a CIB in memory, a
// model of Pacemaker, one simulated clock and one seeded source of chance.
package chaos

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const (
	controllers = 3
	// tokenTime is how long Pacemaker takes to notice that a node is gone.
	tokenTime = 2 * time.Second
	// monitorTime is how long Pacemaker takes at most to notice that a supervisor is gone.
	monitorTime = 10 * time.Second
	// apiTime is api_timeout, unless a world has the defaults: see config.apiTimeout.
	apiTime = time.Minute
	// chaosTime is how long things go wrong; endTime when all must be well again.
	chaosTime = 6 * time.Minute
	// bootMin and bootMax are how long a compute host boots until its nova-compute starts.
	bootMin, bootMax = 15 * time.Second, 90 * time.Second
	endTime          = 2 * time.Hour
)

// world is one run.
type world struct {
	silences silences

	t      testing.TB
	seed   uint64
	guards guards
	began  time.Time
	// novaBegan is when the run began by Nova's clock.
	novaBegan time.Time
	cloud     *novasim.Cloud
	env       *surroundings
	hosts     []string // compute hosts, by Nova's names; the first is the one that dies
	names     map[string]names

	mu           sync.Mutex
	records      *store.Memory
	nodes        map[string]*node
	faults       []apiFault
	history      []map[string]string // the CIB, second by second
	verified     []map[string]string // its verifications
	rolledBackAt time.Time           // when the CIB went back last
	rolledBackTo map[string]string   // the records that it had then
	counter      map[string]int
	fenced       map[string]time.Time // when each compute host was last fenced
	config       config
	machines     map[string]*machine
	bootAnswers  map[string][]string // cluster.AnsweredBoots, by controller
	// sentBy is the process that has sent an instance last; no entry: a neighbour has, or nobody.
	sentBy       map[string]*process
	hasAliases   bool // hosts have several names
	disks        diskChoices
	lyingDevices map[string]bool // hosts whose fence device says that it has cut their power, and has not
	devices      devices
	tiers        tiers
	removals     removals
	// maintenanceSince is zero unless the cluster is in maintenance mode.
	maintenanceSince time.Time
	// disarmedAt is when operators disarmed a host, by their reason. waiting are
	// the hosts that died disarmed, and have to wait.
	disarmedAt map[string]time.Time
	waiting    map[string]bool
	// reserve is the aggregate of the hosts that stand by, empty in most worlds.
	reserve         string
	staleService    nova.Service // the service of an old host name, which nobody has deleted; zero: there is none
	boots           sync.WaitGroup
	ended           atomic.Bool // the run has ended
	firstCannotBoot atomic.Bool
	longOutage      atomic.Bool // a service has failed for five minutes
	backups         sync.Map    // see backedUp
	drained         sync.Map    // the hosts that have to keep nova.DrainReason
	// actedAt is when an operator last did something, by what it was and to which host or instance.
	actedAt map[string]time.Time
	// unblocked is when an operator last fenced another host that a host's evacuation waited for, by the latter.
	unblocked sync.Map
	// attended are the hosts on which an operator is at work, forgotten those that an operator has had forgotten.
	attended, forgotten map[string]bool
	splitRecord         map[string]bool // hosts whose fencings are spread over several records
	databaseDown        *atomic.Bool    // whether the cell's database is down
	stall               stall
	trace               []event
	violations          violations // violations that the cloud does not know of
	crashes             int
	verbose             bool
	day                 *day // nil: the run has dense faults, or a scenario
	isStory             bool // see storyDraw
	// only names the faults to inject, unless it is nil. struck are those that were injected.
	only   []string
	struck []strike
}

// chance is a number in [0,1) that depends on the seed and on what it is for, and not
// on which goroutine asks first.
func (w *world) chance(about string) float64 {
	if value, fixed := w.fixedDraw(about); fixed {
		return value
	}
	h := fnv.New64a()
	h.Write(append(strconv.AppendUint(make([]byte, 0, 24), w.seed, 10), ' '))
	h.Write([]byte(about))
	const bits = 1 << 53 // of a float64
	return float64(rand.NewPCG(h.Sum64(), w.seed).Uint64()%bits) / bits
}

// nth numbers the events of one kind.
func (w *world) nth(about string) string {
	yield()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counter[about]++
	return about + " #" + strconv.Itoa(w.counter[about])
}

// nthMoment is nth for an event that several goroutines may have at one moment, in any order. They get one number.
func (w *world) nthMoment(about string) string {
	yield()
	now := about + " at " + time.Since(w.began).String()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.counter[about]++; w.counter[now] == 0 {
		w.counter[now] = w.counter[about]
	}
	id := about + " #" + strconv.Itoa(w.counter[now])
	w.counter["goroutines of "+id]++
	return id
}

// isShared reports whether several goroutines have got an id from nthMoment. That is known once the moment is over.
func (w *world) isShared(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counter["goroutines of "+id] > 1
}

// pause sleeps, by chance, for between least and most, and for no round time: two
// events at the same moment could come in any order.
func (w *world) pause(about string, least, most time.Duration) {
	time.Sleep(w.duration(about, least, most))
}

// duration draws the length of a pause.
func (w *world) duration(about string, least, most time.Duration) time.Duration {
	d := least + time.Duration(w.chance("pause "+about)*float64(most-least))
	return d/1000*1000 + time.Duration(w.chance("ns "+about)*1000)
}

// shuffling is set while expectExactReplays runs.
var shuffling atomic.Bool

// yield lets other goroutines of the same moment go first, at random, while shuffling is set. A schedule that depends
// on their order then differs in most replays, and not only on a busy machine.
func yield() {
	for shuffling.Load() && rand.IntN(2) == 0 {
		runtime.Gosched()
	}
}

func (w *world) log(format string, args ...any) {
	yield()
	if first := w.first(); w != first {
		first.log("2nd: "+format, args...)
		return
	}
	e := event{time.Since(w.began), fmt.Sprintf(format, args...)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trace = append(w.trace, e)
	if w.verbose {
		fmt.Println(e)
	}
}

// event is one line of the trace.
type event struct {
	at   time.Duration // since the run began
	what string
}

func (e event) String() string { return fmt.Sprintf("%9.3f  %s", e.at.Seconds(), e.what) }

// sortTrace sorts a trace by time. Events of one moment come in any order, so their texts decide.
func sortTrace(trace []event) []event {
	trace = slices.Clone(trace)
	slices.SortStableFunc(trace, func(a, b event) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.what, b.what)) })
	return trace
}
