// Package chaos runs the real supervisors and engine through evacuations on which
// everything goes wrong: on the simulated cloud's state machine, a CIB in memory, a
// model of Pacemaker, one simulated clock and one seeded source of chance.
package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/agent"
	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/operator"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const (
	controllers = 3
	// tokenTime is how long Pacemaker takes to notice that a node is gone.
	tokenTime = 2 * time.Second
	// monitorTime is how long Pacemaker takes at most to notice that a supervisor is gone.
	monitorTime = 10 * time.Second
	// apiTime is api_timeout, as the engine has it: how long a request can live inside the API.
	apiTime = time.Minute
	// chaosTime is how long things go wrong; endTime when all must be well again.
	chaosTime = 6 * time.Minute
	// bootMin and bootMax are how long a compute host boots until its nova-compute starts.
	bootMin, bootMax = 15 * time.Second, 90 * time.Second
	endTime          = 2 * time.Hour
)

// guards says which guards of the code are off in a run. The simulation has to find the harm then.
type guards struct {
	// noEarlyForceUp: forced_down is cleared only for a nova-compute that runs.
	noEarlyForceUp bool
	noReadBack     bool // a supervisor believes that a host is forced down, whatever Nova says
	noTakeover     bool // a supervisor does not see who owns a host, in the record or in Nova
	noLook         bool // a supervisor takes a request without an answer for one that was not sent
	noDisconnect   bool // a supervisor has a host fenced again while the cluster is connected to it
	noSource       bool // a supervisor does not see that the source runs again
	oneClock       bool // a supervisor believes that all machines have one clock
	noIDs          bool // only its time tells a fencing from another one
	noNames        bool // a supervisor does not see that a host is recorded under another name, too
	noOwnWitness   bool // a supervisor takes the other cluster's hosts for its own
	noUnlisted     bool // a supervisor does not wait for the evacuation record of an instance that is rebuilding
	noRoles        bool // a supervisor does not see that a role hides something
	noExtra        bool // a supervisor drops the keys that a newer version has written into a record
	noRefusal      bool // a supervisor takes a list that was refused for an empty one
	noRuns         bool // a supervisor does not ask whether an instance runs that stayed on its host
	noStall        bool // while evacuations hang in the API, the API answers all other requests
	noWrites       bool // a supervisor does not see that Nova's database takes no writes
	noDoubt        bool // a supervisor forgets that a dead owner may have sent instances
	noTurns        bool // no tier waits for the tier before it
	noWord         bool // a supervisor does not ask which hosts operators have disarmed
	noCommand      bool // no operator's command runs
	noOthers       bool // a supervisor does not see that a neighbour evacuates from a host that it powers on
	noSlots        bool // nothing bounds how many instances of all hosts are under way together
	noQueue        bool // a message that waits for a dead destination counts as an hour old
	noStopped      bool // a supervisor does not ask whether a user had stopped an instance
	noElsewhere    bool // a supervisor does not ask for an instance's evacuations between other hosts
	noUnread       bool // a supervisor powers a host on without asking whether users' messages wait for it
	noMoving       bool // a supervisor does not ask whether an instance was being live-migrated
	noMachine      bool // a supervisor sends instances without asking the fenced machine whether it is on
	noProof        bool // a supervisor takes each list from Nova for complete
	noReset        bool // a supervisor does not reset an instance to active that runs and is in error
	noPlacement    bool // a supervisor does not ask placement where an instance was sent before
	noCutOff       bool // a supervisor does not see that a rebuild has failed for want of Nova's database
	noArrived      bool // a supervisor does not see which instances have left a host that an operator wants back
	noByID         bool // a supervisor takes a list that lacks an instance for a failure of the database
	noTaskReset    bool // a supervisor does not see that Nova refuses an instance for its task
	noPostCopy     bool // a supervisor does not ask for live migrations in post-copy
	noSync         bool // a supervisor takes the stop of Nova's power sync for a user's
	noPeers        bool // a supervisor believes that all hosts share their disks if some do
	noEphemeral    bool // a supervisor does not see that an instance has an ephemeral disk
	noBindings     bool // a supervisor does not ask where ports and volumes are bound
	noMasakari     bool // a supervisor takes the reason with which Masakari disables a host for an operator's
	noPurgeProof   bool // a supervisor believes that any command after an evacuation has purged the queue
	noPurgeShown   bool // admit confirms a purge that the record asked for only after the command began
	noLostHosts    bool // a supervisor does not see that the cluster has lost a host that Nova has up
	noStaysOff     bool // a supervisor believes that the cluster leaves every fenced host off
	noOverdue      bool // status does not ask how old a record is
	noHeartbeats   bool // a supervisor does not see that Nova hears a host whose watchdog has not reset it
	noStored       bool // a supervisor does not read the stored verifications
	noQuorum       bool // a supervisor believes that it has quorum
	noBootTime     bool // a supervisor does not wait for a guest to boot
	noARP          bool // a supervisor takes its host's own ARP frames for a guest's traffic

	with string // no guard: a kind of ordinary faults that this run has, whatever -ordinary says
}

// world is one run.
type world struct {
	t      testing.TB
	seed   uint64
	guards guards
	began  time.Time
	// novaBegan is when the run began by Nova's clock.
	novaBegan time.Time
	cloud     *novasim.Cloud
	around    *surroundings
	hosts     []string // compute hosts, by Nova's names; the first is the one that dies
	names     map[string]names

	mu        sync.Mutex
	records   *cib.Memory
	nodes     map[string]*node
	faults    []fault
	history   []map[string]string // the CIB, second by second
	verified  []map[string]string // its verifications
	rewound   time.Time           // when the CIB went back last
	rewoundTo map[string]string   // the records that it had then
	counter   map[string]int
	fenced    map[string]time.Time // when each compute host was last fenced
	// keptOff: a fenced host stays off, as with stonith-action=off; otherwise Pacemaker powers it on at
	// once. gated: every host has a gate before its nova-compute.
	keptOff, gated bool
	machines       map[string]*machine
	// raced are the instances whose request lived in the API until their host had booted again. A supervisor
	// fences such a host once more, and not a second time: a known limit.
	raced map[string]bool
	// sentBy is the process that has sent an instance last; no entry: a neighbour has, or nobody.
	sentBy  map[string]*process
	many    bool // hosts have several names
	disks   disks
	lies    map[string]bool // hosts whose fence device says that it has cut their power, and has not
	devices devices
	tiers   tiers
	// said is when operators disarmed a host, by their reason. waiting are
	// the hosts that died disarmed, and have to wait.
	said    map[string]time.Time
	waiting map[string]bool
	// reserve is the aggregate of the hosts that stand by, empty in most worlds.
	reserve      string
	stale        nova.Service // the service of an old host name, which nobody has deleted; zero: there is none
	boots        sync.WaitGroup
	over         atomic.Bool // the run has ended
	firstIsBurnt atomic.Bool
	longOutage   atomic.Bool // a service has failed for five minutes
	backups      sync.Map    // see backedUp
	// operated is when an operator last did something, by what it was and to which host or instance.
	operated map[string]time.Time
	// unblocked is when an operator last fenced another host that a host's evacuation waited for, by the latter.
	unblocked sync.Map
	// insisted are the hosts on which an operator is at work, forgotten those that an operator has had forgotten.
	insisted, forgotten map[string]bool
	splitRecord         map[string]bool // hosts whose fencings are spread over several records
	away                *atomic.Bool    // whether the cell's database is away
	stall               stall
	trace               []event
	refused             []string // breaches that the cloud does not know of
	crashes             int
	verbose             bool
}

// node is a controller.
type node struct {
	name     string
	process  *process // nil: none
	power    bool
	isolated time.Time   // since when the node runs without a connection to the others; zero: it has one
	private  *cib.Memory // its CIB while it is isolated
	gone     time.Time   // when the node lost its power; zero: it has power
	unclean  bool        // the cluster wants to fence the node
	believed bool        // Pacemaker believes that its supervisor runs
	pending  bool
}

// process is a supervisor's.
type process struct {
	w     *world
	node  *node
	id    string
	began time.Time
	stop  context.CancelFunc
	ended chan struct{}
	dead  bool
	// claimed is the last claim that the process has written.
	claimed string
	errands errands
	next    bool             // the supervisor is of the next version
	total   int              // its slots for all hosts together; 0: no limit
	told    func(alert bool) // tells the supervisor that something has happened
	// supervisor is nil until it runs.
	supervisor *supervisor.Supervisor
	// lost is when the process first saw each host that is unclean now.
	lost map[string]time.Time
	// tiered: the supervisor has to evacuate in tiers.
	tiered bool
	sent   time.Time // when the process last sent an evacuation
	// session is nil until the first login.
	session *session
	frozen  chan struct{} // closed when it goes on; nil: it is not frozen
}

// machine is a compute host, as Pacemaker and the network see it.
type machine struct {
	busy  chan struct{} // locks the machine's power. A mutex would stop the simulated clock for all who wait
	boot  int           // rises whenever its power changes
	since time.Time     // when the machine was last switched on
	up    bool          // it has booted: pacemaker_remote runs
	apart bool          // the cluster is kept from connecting to it
	// The cluster is connected to it, or tries to connect, from linked on, until unlinked. Zero:
	// it is not.
	linked, unlinked time.Time
	holds            bool      // its gate says that it holds nova-compute back
	let              time.Time // when the gate let nova-compute start, if the CIB had just gone back
	died             bool      // the machine has died, and the cluster has not fenced it yet
	unclean          bool      // the cluster has noticed its death
	cutOff           bool      // the machine runs and reaches Nova, but no controller reaches it
	hung             time.Time // when the machine stayed off, although the cluster said that it had powered it on
}

// names are a compute host's names besides Nova's.
type names struct {
	node string // the cluster's
	// plugs are the host's names at its fence device. There are two if an
	// operator may correct the host map at any time.
	plugs []string
}

// name gives the compute hosts their names, by chance: one for all purposes, short and full
// ones, capitals, a host map, or a host map that changes.
func (w *world) name(hosts int) {
	kind := w.chance("names")
	for n := range hosts {
		host := fmt.Sprintf("compute-%d", n+1)
		of, full := names{host, []string{host}}, host+".x.org"
		switch {
		case kind < 0.5:
		case kind < 0.6:
			host = full
		case kind < 0.7:
			host = strings.ToUpper(host)
		case kind < 0.85:
			of.plugs, host = []string{host, full}, full
		default:
			of, host = names{fmt.Sprintf("node-%d", n+1), []string{full, host}}, full
		}
		w.hosts = append(w.hosts, host)
		w.names[host] = of
		w.machines[host] = &machine{up: true, linked: w.began, busy: make(chan struct{}, 1)}
	}
	w.many = kind >= 0.5
	// The service of an old host name, which nobody has deleted.
	if kind >= 0.7 && w.chance("stale") < 0.3 {
		w.stale = nova.Service{ID: "stale", Host: "compute-1", Enabled: true, Updated: w.clock(novaClock)().Add(-30 * 24 * time.Hour)}
	}
}

// plug returns the name under which the fencing level calls the hook, and the node's name if that is another one.
func (w *world) plug(about, host string) (plug, node string) {
	of := w.names[host]
	plug, node = of.plugs[int(w.chance("plug "+about)*float64(len(of.plugs)))], of.node
	if node == plug {
		node = ""
	}
	return plug, node
}

// host returns Nova's name of the host that has a name in the cluster or in a record; empty: no host has it.
func (w *world) host(name string) string {
	for _, host := range w.hosts {
		of := w.names[host]
		if strings.EqualFold(name, host) || name == of.node || slices.Contains(of.plugs, name) {
			return host
		}
	}
	return ""
}

// novaDirect reaches Nova without the faults of process.ask. The shell and the hook use it as it is.
type novaDirect struct {
	novasim.Direct
	w  *world
	at string // the controller that asks
}

// nova reaches Nova from a controller.
func (w *world) nova(from string) novaDirect {
	return novaDirect{novasim.Direct{Cloud: w.cloud}, w, from}
}

// Skew is what a client knows that has run for an hour.
func (d novaDirect) Skew() nova.Skew { return d.w.skew(d.at, time.Hour) }

// Services returns the cloud's services, and the one of an old host name.
func (d novaDirect) Services(ctx context.Context) ([]nova.Service, error) {
	services, err := d.Direct.Services(ctx)
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	if d.w.stale.Host != "" && err == nil {
		services = append(services, d.w.stale)
	}
	return services, err
}

// ForceDown notes a breach if the service of an old host name is taken for a host.
func (d novaDirect) ForceDown(ctx context.Context, s nova.Service, reason string) error {
	if s.ID == "stale" {
		d.w.mu.Lock()
		defer d.w.mu.Unlock()
		d.w.refused = append(d.w.refused, s.Host+", which is of before a renaming, is forced down")
		return nil
	}
	d.w.checkOwn(s.Host, "forced down")
	return d.Direct.ForceDown(ctx, s, reason)
}

// byHand has an operator run 'nova-evac host' with Nova's name of a host, if that is off.
func (w *world) byHand(host string) {
	if w.powered(host) {
		return
	}
	w.mu.Lock()
	delete(w.waiting, host) // the operator's record may have another name than the disarmed one, and does not wait then
	w.mu.Unlock()
	at := w.controller(w.nth("by hand " + host))
	byHand := operator.ManualEvacuation{Nova: w.nova(at), Records: w.records, Now: w.clock(at), Machine: w.machine(at),
		PoweredOff: true, Node: w.nodeOf}
	made, err := byHand.Record(context.Background(), host)
	if err == nil {
		w.noteSplitRecord(host, made.Record)
	}
	w.log("an operator has %s evacuated: %v", host, err)
}

// nodeOf gives the cluster's node of a host, as the shell finds it by the host map.
func (w *world) nodeOf(_ context.Context, names ...string) (string, error) {
	for _, name := range names {
		if host := w.host(name); host != "" {
			return w.names[host].node, nil
		}
	}
	return "", nil
}

// fault is trouble with the API for some time.
type fault struct {
	kind        string // services, servers, ... or evacuate
	mode        string
	from, until time.Time
	share       float64
}

var errDead = errors.New("this process is dead")

// chance is a number in [0,1) that depends on the seed and on what it is for, and not
// on which goroutine asks first.
func (w *world) chance(about string) float64 {
	h := fnv.New64a()
	h.Write(append(strconv.AppendUint(make([]byte, 0, 24), w.seed, 10), ' '))
	h.Write([]byte(about))
	const bits = 1 << 53 // of a float64
	return float64(rand.NewPCG(h.Sum64(), w.seed).Uint64()%bits) / bits
}

// nth numbers the events of one kind.
func (w *world) nth(about string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counter[about]++
	return about + " #" + strconv.Itoa(w.counter[about])
}

// nthMoment is nth for an event that several goroutines may have at one moment, in any order. They get one number.
func (w *world) nthMoment(about string) string {
	now := about + " at " + time.Since(w.began).String()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.counter[about]++; w.counter[now] == 0 {
		w.counter[now] = w.counter[about]
	}
	return about + " #" + strconv.Itoa(w.counter[now])
}

// pause sleeps, by chance, for between least and most, and for no round time: two
// events at the same moment could come in any order.
func (w *world) pause(about string, least, most time.Duration) {
	d := least + time.Duration(w.chance("pause "+about)*float64(most-least))
	time.Sleep(d/1000*1000 + time.Duration(w.chance("ns "+about)*1000))
}

func (w *world) log(format string, args ...any) {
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

// inOrder sorts a trace by time. Events of one moment come in any order, so their texts decide.
func inOrder(trace []event) []event {
	trace = slices.Clone(trace)
	slices.SortStableFunc(trace, func(a, b event) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.what, b.what)) })
	return trace
}

// ---- what a process sees of the world

// ready waits while a process is frozen, and fails once it is dead.
func (p *process) ready() error {
	for {
		p.w.mu.Lock()
		dead, frozen := p.dead, p.frozen
		p.w.mu.Unlock()
		switch {
		case dead:
			return errDead
		case frozen == nil:
			return nil
		}
		<-frozen
	}
}

// ask sends one request to Nova. A request that is on its way can take effect after its process has died.
func (p *process) ask(ctx context.Context, kind, about string, effect func() error) error {
	w := p.w
	id := w.nth(p.id + " " + kind + " " + about) // before any wait: several requests may go on at one moment
	if err := p.ready(); err != nil {
		return &nova.Error{Op: kind, Kind: nova.ErrNotSent, Message: err.Error()}
	}
	w.pause("way "+id, 5*time.Millisecond, 60*time.Millisecond)
	mode := w.trouble(kind, id)
	unknown := func(patience time.Duration) error {
		w.pause("lost "+id, patience, patience+time.Second)
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrUnknownOutcome, Message: "the answer was lost"}
	}
	if w.hangs(kind, about, id, effect) {
		defer w.around.arrivals.trouble() // the verification waits for the list of services, too
		return unknown(apiTime)
	}
	if w.away.Load() {
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
	}
	if err := p.turnedAway(kind, about, id); err != nil {
		if w.guards.noRefusal && kind == "servers" {
			return nil
		}
		return err
	}
	switch mode {
	case "refuse":
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrNotSent, Message: "connection refused"}
	case "503":
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrAnswered, Code: 503, Message: "Service Unavailable"}
	case "500 after":
		_ = effect()
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
	case "lost before":
		return unknown(0)
	case "lost after":
		_ = effect()
		return unknown(0)
	case "late":
		if kind != "evacuate" && kind != "service" {
			return unknown(time.Second) // a late answer to a question reaches nobody
		}
		late := make(chan struct{})
		go func() {
			w.pause("late "+id, time.Second, apiTime-5*time.Second)
			_ = effect()
			close(late)
		}()
		return unknown(time.Second)
	case "slow":
		w.pause("slow "+id, time.Second, 40*time.Second)
	}
	if ctx.Err() != nil {
		return &nova.Error{Op: kind, Kind: nova.ErrNotSent, Message: "interrupted"}
	}
	err := effect()
	w.pause("back "+id, time.Millisecond, 30*time.Millisecond)
	if dead := p.ready(); dead != nil {
		return &nova.Error{Op: kind, Kind: nova.ErrUnknownOutcome, Message: dead.Error()}
	}
	return err
}

// trouble returns the fault that a request meets now; empty: none.
func (w *world) trouble(kind, id string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for n, f := range w.faults {
		if (f.kind == kind || f.kind == "*") && !now.Before(f.from) && now.Before(f.until) && w.chance(fmt.Sprintf("fault %d %s", n, id)) < f.share {
			return f.mode
		}
	}
	return ""
}

// direct reaches Nova from the process's controller, without the faults of ask.
func (p *process) direct() novaDirect { return p.w.nova(p.node.name) }

func (p *process) Skew() nova.Skew { return p.w.skew(p.node.name, time.Since(p.began)) }

// session is a process's login at Keystone. All requests of the process wait for one login.
type session struct {
	expires time.Time
	done    chan struct{} // closed when the answer is there
	err     error
}

// Ready logs in if the session has ended.
func (p *process) Ready(ctx context.Context) error {
	w := p.w
	w.mu.Lock()
	s := p.session
	first := s == nil || time.Now().After(s.expires)
	if first {
		s = &session{done: make(chan struct{}), expires: time.Now().Add(time.Hour)}
		p.session = s
	}
	w.mu.Unlock()
	if first {
		id := w.nth(p.id + " token")
		err := p.ask(ctx, "login", id, func() error { return nil })
		w.mu.Lock()
		s.err, s.expires = err, time.Now()
		if err == nil {
			s.expires = s.expires.Add(time.Duration(w.chance(id) * float64(time.Minute)))
		}
		w.mu.Unlock()
		close(s.done)
	}
	<-s.done
	if s.err != nil {
		return &nova.Error{Op: "log in", Kind: nova.ErrNotSent, Message: s.err.Error()}
	}
	return nil
}

func (p *process) Services(ctx context.Context) (services []nova.Service, err error) {
	err = p.ask(ctx, "services", "", func() (err error) { services, err = p.direct().Services(ctx); return err })
	if p.w.guards.noReadBack {
		for n := range services {
			if !services[n].Up || services[n].Host == p.w.hosts[0] {
				services[n].ForcedDown, services[n].Enabled, services[n].DisabledReason = true, false, ""
			}
		}
	}
	for n, s := range services {
		if told, ours := record.ParseMarker(s.DisabledReason); ours && p.w.guards.noIDs {
			told.ID = ""
			services[n].DisabledReason = told.DisabledReason()
		}
		if p.w.guards.noSource && s.ForcedDown {
			services[n].Updated = p.w.novaBegan
		}
		if p.w.guards.noHeartbeats && p.w.isCutOff(s.Host) {
			services[n].Up, services[n].Updated = false, p.w.novaBegan.Add(-time.Minute)
		}
		if p.w.guards.noWrites && !s.ForcedDown {
			services[n].Updated = p.w.clock(novaClock)()
		}
		if found, ours := record.ParseMarker(s.DisabledReason); p.w.guards.noTakeover && ours && found.Claim != "" {
			services[n].DisabledReason = ""
		}
	}
	return services, err
}

func (p *process) ForceDown(ctx context.Context, s nova.Service, reason string) error {
	return p.ask(ctx, "service", s.Host, func() error {
		p.w.log("%s forces %s down: %s", p.id, s.Host, reason)
		return p.direct().ForceDown(ctx, s, reason)
	})
}

func (p *process) ForceUp(ctx context.Context, s nova.Service) error {
	return p.ask(ctx, "service", s.Host, func() error {
		if p.w.guards.noEarlyForceUp && !p.w.computeRuns(s.Host) {
			return nil
		}
		err := p.direct().ForceUp(ctx, s)
		p.w.log("%s forces %s up: %v", p.id, s.Host, err)
		return err
	})
}

func (p *process) HoldInReserve(ctx context.Context, s nova.Service) error {
	return p.ask(ctx, "service", s.Host, func() error { return p.direct().HoldInReserve(ctx, s) })
}

func (p *process) Enable(ctx context.Context, s nova.Service) error {
	if s.DisabledReason == nova.ReserveReason {
		p.w.count("a host that stands by is enabled")
	}
	return p.ask(ctx, "service", s.Host, func() error { return p.direct().Enable(ctx, s) })
}

func (p *process) Disown(ctx context.Context, s nova.Service) error {
	return p.ask(ctx, "service", s.Host, func() error { return p.direct().Disown(ctx, s) })
}

func (p *process) Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error) {
	return p.direct().Hypervisor(ctx, host)
}

func (p *process) MissingServices(context.Context) ([]string, error) { return nil, nil }

func (p *process) Servers(ctx context.Context, host string) (servers []nova.Server, err error) {
	p.meddleBetween(ctx, host, "early")
	err = p.ask(ctx, "servers", host, func() (err error) { servers, err = p.servers(ctx, host); return err })
	for n := range servers {
		servers[n].Fault = p.w.guards.failure(servers[n].Fault)
		servers[n].Ephemeral = servers[n].Ephemeral && !p.w.guards.noEphemeral
	}
	if r, found := p.w.recordOf(host); p.w.guards.noOthers && found && !r.Unfinished() {
		for n := range servers {
			servers[n].TaskState = ""
		}
	}
	return servers, err
}

func (p *process) Rebuilding(ctx context.Context, host string) (ids []string, err error) {
	err = p.ask(ctx, "servers", host, func() (err error) { p.listed(ctx, host); ids, err = p.direct().Rebuilding(ctx, host); return err })
	return ids, err
}

func (p *process) Evacuations(ctx context.Context, host string, since time.Time) (records []nova.Migration, err error) {
	err = p.ask(ctx, "migrations", host, func() (err error) { records, err = p.direct().Evacuations(ctx, host, since); return err })
	if r, found := p.w.recordOf(host); p.w.guards.noArrived && found && r.Request == record.RequestAdmit {
		records = nil
	}
	return records, err
}

func (p *process) EvacuationsOf(ctx context.Context, id string) (records []nova.Migration, err error) {
	err = p.ask(ctx, "migrations", id, func() (err error) { records, err = p.direct().EvacuationsOf(ctx, id); return err })
	if p.w.guards.noElsewhere {
		records = nil
	}
	return records, err
}

func (p *process) LiveMigrations(ctx context.Context, host string, since time.Time) (moving map[string]string, err error) {
	err = p.ask(ctx, "migrations", host, func() (err error) { moving, err = p.direct().LiveMigrations(ctx, host, since); return err })
	if p.w.guards.noMoving {
		moving = map[string]string{}
	}
	for _, m := range p.w.cloud.Migrations(host) {
		if p.w.guards.noPostCopy && m.Status == nova.StatusPostCopy {
			delete(moving, m.Instance)
		}
	}
	return moving, err
}

func (p *process) AllocatedHosts(ctx context.Context, id string) (hosts []string, err error) {
	err = p.ask(ctx, "placement", id, func() (err error) { hosts, err = p.direct().AllocatedHosts(ctx, id); return err })
	if p.w.guards.noPlacement {
		hosts = nil
	}
	return hosts, err
}

func (p *process) CheckPlacement(ctx context.Context) error {
	return p.ask(ctx, "candidates", "", func() error { return p.direct().CheckPlacement(ctx) })
}

func (p *process) CheckNeutron(ctx context.Context) error {
	return p.ask(ctx, "neutron", "", func() error { return p.direct().CheckNeutron(ctx) })
}

func (p *process) VolumeStatuses(ctx context.Context, ids []string) (statuses map[string]nova.VolumeStatus, err error) {
	err = p.ask(ctx, "volume statuses", "", func() (err error) { statuses, err = p.direct().VolumeStatuses(ctx, ids); return err })
	return statuses, err
}

func (p *process) RebuildEvents(ctx context.Context, id string, created time.Time) (course nova.RebuildEvents, err error) {
	err = p.ask(ctx, "course", id, func() (err error) { course, err = p.direct().RebuildEvents(ctx, id, created); return err })
	if p.w.guards.noQueue && !course.Sent.IsZero() {
		course.Sent = course.Sent.Add(-time.Hour)
	}
	course.Failure = p.w.guards.failure(course.Failure)
	return course, err
}

func (p *process) Actions(ctx context.Context, id string) (actions []nova.Action, err error) {
	err = p.ask(ctx, "actions", id, func() (err error) { actions, err = p.direct().Actions(ctx, id); return err })
	if p.w.guards.noStopped {
		actions = nil
	}
	for n := range actions {
		actions[n].ByNova = actions[n].ByNova && !p.w.guards.noSync
	}
	return actions, err
}

func (p *process) RootOnVolume(ctx context.Context, s nova.Server) (onVolume bool, err error) {
	err = p.ask(ctx, "server", s.ID, func() (err error) { onVolume, err = p.direct().RootOnVolume(ctx, s); return err })
	return onVolume, err
}

func (p *process) StaleBindings(ctx context.Context, s nova.Server) (m nova.StaleBindings, err error) {
	if p.w.guards.noBindings {
		return m, nil
	}
	err = p.ask(ctx, "ports", s.ID, func() (err error) { m, err = p.direct().StaleBindings(ctx, s); return err })
	return m, err
}

func (p *process) Reset(ctx context.Context, id, vmState string) error {
	if i, err := p.w.cloud.Server(id); p.w.guards.noReset && vmState == "active" && err == nil && p.w.up(i.Host) {
		return nil
	}
	err := p.ask(ctx, "reset", id, func() error { return p.direct().Reset(ctx, id, vmState) })
	if err != nil { // the evacuation that needed it has failed
		p.w.mu.Lock()
		p.w.tiers.ask(id)
		p.w.mu.Unlock()
	}
	return err
}

func (p *process) Aggregates(ctx context.Context) (all []nova.Aggregate, err error) {
	err = p.ask(ctx, "aggregates", "", func() (err error) { all, err = p.direct().Aggregates(ctx); return err })
	for n := range all {
		if p.w.guards.noPeers {
			all[n].Hosts = p.w.hosts
		}
	}
	return all, err
}

func (p *process) Image(ctx context.Context, id string) (nova.Image, error) {
	return p.direct().Image(ctx, id)
}

func (p *process) IsGuestRunning(ctx context.Context, id string) (runs bool, err error) {
	err = p.ask(ctx, "runs", id, func() (err error) { runs, err = p.direct().IsGuestRunning(ctx, id); return err })
	return runs && !p.w.guards.noRuns, err
}

func (p *process) EvacuateActions(ctx context.Context, id string, since time.Time) (all []nova.EvacuateAction, err error) {
	err = p.ask(ctx, "account", id, func() (err error) { all, err = p.direct().EvacuateActions(ctx, id, since); return err })
	return all, err
}

func (p *process) Server(ctx context.Context, id string) (server nova.Server, err error) {
	err = p.ask(ctx, "server", id, func() (err error) { server, err = p.direct().Server(ctx, id); return err })
	return server, err
}

func (p *process) AllocationsOn(ctx context.Context, host string) (ids []string, err error) {
	err = p.ask(ctx, "placement", host, func() (err error) { ids, err = p.direct().AllocationsOn(ctx, host); return err })
	return ids, err
}

func (p *process) PendingActions(ctx context.Context, id, host string) (names []string, err error) {
	if p.w.guards.noUnread {
		return nil, nil
	}
	err = p.ask(ctx, "account", id, func() (err error) { names, err = p.direct().PendingActions(ctx, id, host); return err })
	return names, err
}

func (p *process) Reboot(ctx context.Context, id string) error {
	return p.ask(ctx, "reboot", id, func() error {
		p.w.reboots(p.id, id)
		err := p.direct().Reboot(ctx, id)
		p.w.log("%s reboots %s: %v", p.id, id[:8], err)
		return err
	})
}

func (p *process) Stop(ctx context.Context, id string) error {
	return p.ask(ctx, "stop", id, func() error { return p.direct().Stop(ctx, id) })
}

func (p *process) evacuate(ctx context.Context, id, dest string, stopped bool) error {
	began := time.Now()
	p.sendsOutOfTurn(id)
	p.sendsTooEarly(id)
	p.sendsToLost(ctx, id, dest)
	from := p.w.hostOf(id)
	err := p.ask(ctx, "evacuate", id, func() error {
		if p.w.outlived(id, began) {
			p.w.log("the request for %s has outlived the boot of its host", id[:8])
			p.w.mu.Lock()
			p.w.raced[id] = true
			p.w.mu.Unlock()
		}
		source, forced := "", false
		state := p.w.cloud.State()
		for _, i := range state.Instances {
			if i.ID == id {
				source = i.Host
			}
		}
		for _, h := range state.Hosts {
			forced = forced || h.Name == source && h.ForcedDown
		}
		p.w.sendsDisk(p.id, id)
		p.w.sendsShared(p.id, id, dest)
		p.w.sendsDisarmed(p.id, source)
		if !stopped {
			p.w.sendsRunning(p.id, id)
		}
		p.sendsTooMany(id, source, began)
		err := p.send(ctx, id, dest, source, stopped)
		p.w.log("%s evacuates %s from %s to %q: %v", p.id, id[:8], source, dest, err)
		if err == nil && !forced && source == from { // a request that hung may find the instance on another host
			p.w.mu.Lock()
			p.w.refused = append(p.w.refused, fmt.Sprintf("%s was evacuated from %s, which was not forced down", id[:8], source))
			p.w.mu.Unlock()
		}
		return err
	})
	if p.w.guards.noTaskReset && nova.IsConflict(err) {
		return &nova.Error{Op: "evacuate", Kind: nova.ErrNotSent, Message: err.Error()}
	}
	if p.w.guards.noLook && errors.Is(err, nova.ErrUnknownOutcome) {
		return &nova.Error{Op: "evacuate", Kind: nova.ErrNotSent, Message: err.Error()}
	}
	return err
}

// hostOf returns the host on which Nova has an instance.
func (w *world) hostOf(id string) string {
	for _, i := range w.cloud.State().Instances {
		if i.ID == id {
			return i.Host
		}
	}
	return ""
}

// outlived reports whether an instance's host is on, and was switched on after began, or too shortly before to be
// seen. Supervisors fence such a host again if they can. The rest is a known limit (docs/limits.md), against which the
// gate helps. But a gate opens while the CIB has lost the host's record.
func (w *world) outlived(id string, began time.Time) bool {
	for _, i := range w.cloud.State().Instances {
		if i.ID != id || !w.powered(i.Host) {
			continue
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		m := w.machines[i.Host]
		return m != nil && (m.since.Add(time.Second).After(began) || m.let.After(began))
	}
	return false
}

// records is the CIB, as a process reaches it.
type records struct{ p *process }

// store returns the CIB of the process's node: a copy of its own while the node is isolated.
func (r records) store() *cib.Memory {
	r.p.w.mu.Lock()
	defer r.p.w.mu.Unlock()
	if r.p.node.private != nil {
		return r.p.node.private
	}
	return r.p.w.records
}

func (r records) access(kind, host string, do func(*cib.Memory) error) error {
	p := r.p
	id := p.w.nth(p.id + " cib " + kind + " " + host)
	if err := p.ready(); err != nil {
		return fmt.Errorf("%w: %w", cib.ErrUnavailable, err)
	}
	if kind != "query" {
		p.w.together()
	}
	p.w.pause(id, time.Millisecond, 30*time.Millisecond)
	if err := p.ready(); err != nil {
		return fmt.Errorf("%w: %w", cib.ErrUnavailable, err)
	}
	mode := p.w.trouble("cib", id)
	if mode == "fail" {
		return fmt.Errorf("%w: cibadmin timed out", cib.ErrUnavailable)
	}
	err := do(r.store())
	if mode == "unacknowledged" {
		return fmt.Errorf("%w: cibadmin timed out", cib.ErrUnavailable)
	}
	return err
}

// together waits while Corosync has lost its token and has not formed a new membership. Corosync delivers no
// write meanwhile; afterwards each part of the cluster has the write.
func (w *world) together() {
	for {
		w.mu.Lock()
		left := time.Duration(0)
		for _, n := range w.nodes {
			for _, since := range []time.Time{n.isolated, n.gone} {
				if !since.IsZero() {
					left = max(left, tokenTime-time.Since(since))
				}
			}
		}
		w.mu.Unlock()
		if left <= 0 {
			return
		}
		time.Sleep(left)
	}
}

// note puts a write into the trace, unless the process died before it could write.
func (r records) note(err error, format string, args ...any) {
	if !errors.Is(err, errDead) {
		r.p.w.log(r.p.id+" "+format, args...)
	}
}

func (r records) Query(ctx context.Context) (all []cib.Stored, err error) {
	err = r.access("query", "", func(m *cib.Memory) (err error) { all, err = m.Query(ctx); return err })
	for n := range all {
		all[n] = r.read(all[n])
		if r.p.w.guards.noTakeover && all[n].Owner != r.p.node.name {
			all[n].Owner = ""
		}
	}
	for n := range all {
		if r.p.w.guards.noIDs {
			all[n].ID = ""
		}
	}
	if r.p.w.guards.noNames {
		others := slices.Clone(all)
		all = slices.DeleteFunc(all, func(s cib.Stored) bool {
			return s.Owner != "" && s.Owner != r.p.node.name && slices.ContainsFunc(others, func(o cib.Stored) bool {
				return o.Host != s.Host && r.p.w.host(o.Host) == r.p.w.host(s.Host)
			})
		})
	}
	return all, err
}

func (r records) Create(ctx context.Context, rec record.Record) (s cib.Stored, err error) {
	err = r.access("create", rec.Host, func(m *cib.Memory) (err error) {
		s, err = r.write(m, rec, func(rec record.Record) (cib.Stored, error) { return m.Create(ctx, rec) })
		return err
	})
	r.note(err, "creates %s %s: %v", rec.Host, rec.Encode(), err)
	return s, err
}

func (r records) Replace(ctx context.Context, old cib.Stored, rec record.Record) (s cib.Stored, err error) {
	err = r.access("replace", rec.Host, func(m *cib.Memory) (err error) {
		s, err = r.write(m, rec, func(rec record.Record) (cib.Stored, error) { return m.Replace(ctx, old, rec) })
		return err
	})
	if err == nil && rec.Owner == r.p.node.name {
		if rec.Claim != r.p.claimed {
			r.p.looksFirst(rec.Host)
		}
		r.p.w.mu.Lock()
		r.p.claims(rec)
		r.p.claimed = rec.Claim
		r.p.w.mu.Unlock()
	}
	r.note(err, "writes %s %s: %v", rec.Host, rec.Encode(), err)
	return s, err
}

func (r records) Delete(ctx context.Context, old cib.Stored) error {
	err := r.access("delete", old.Host, func(m *cib.Memory) error { return m.Delete(ctx, old) })
	r.note(err, "deletes %s %s: %v", old.Host, old.Encode(), err)
	return err
}

// Subscribe tells a supervisor that the CIB has changed: soon, late, twice or not at all. A look at the CIB's
// file, every ten seconds, finds the changes that were not told. On some controllers the disk is full:
// Pacemaker does not write the file any more, and the look finds nothing.
func (r records) Subscribe(ctx context.Context, told func(changed bool)) {
	p, w := r.p, r.p.w
	if w.chance("disk full "+p.id) < 0.05 {
		w.count("the CIB's file is not written")
		w.poll(ctx, p, func() { told(false) })
		return
	}
	seen := -1
	look := func() {
		if p.ready() != nil {
			return
		}
		w.mu.Lock()
		changed := seen != w.records.Changes()
		seen = w.records.Changes()
		w.mu.Unlock()
		told(changed)
	}
	w.boots.Go(func() {
		last := time.Time{} // several writes at one moment are told once or more often, and count as one
		w.records.Subscribe(ctx, func(changed bool) {
			if now := time.Now(); changed && !now.Equal(last) {
				last = now
				w.boots.Go(func() { w.push(p.id+" change", look) })
			}
		})
	})
	w.poll(ctx, p, look)
}

// poll has a process call look every ten seconds.
func (w *world) poll(ctx context.Context, p *process, look func()) {
	for p.ready() == nil {
		select {
		case <-ctx.Done():
			return
		case <-time.After(10*time.Second + time.Duration(w.chance(w.nth(p.id+" stands"))*1e6)):
			look()
		}
	}
}

// push tells a process of something: soon, late, twice, or not at all.
func (w *world) push(about string, tell func()) {
	id := w.nth(about)
	switch how := w.chance(id); {
	case how < 0.1:
		w.count("a push that never comes")
	case how < 0.2:
		w.count("a push that comes late")
		w.pause(id, time.Second, 20*time.Second)
		tell()
	case how < 0.3:
		w.count("a push that comes twice")
		w.pause(id, time.Millisecond, 100*time.Millisecond)
		tell()
		w.pause(id+" again", time.Millisecond, time.Second)
		tell()
	default:
		w.pause(id, time.Millisecond, 100*time.Millisecond)
		tell()
	}
}

// alert has Pacemaker's alerts tell all supervisors that run, in worlds that have alerts.
func (w *world) alert() {
	if w.chance("alerts") < 0.3 {
		return
	}
	for _, name := range w.nodeNames() {
		w.mu.Lock()
		p := w.nodes[name].process
		if p != nil && p.told != nil {
			w.boots.Go(func() { w.push(p.id+" alert", func() { p.told(true) }) })
		}
		w.mu.Unlock()
	}
}

// Quorum returns whether the process's part of the cluster has quorum.
func (p *process) Quorum(context.Context) (bool, error) {
	v, err := p.see("quorum")
	return v.Quorum, err
}

// View returns the cluster as the process's node sees it.
func (p *process) View(context.Context) (cluster.View, error) { return p.see("view") }

func (p *process) see(what string) (cluster.View, error) {
	w := p.w
	id := w.nth(p.id + " " + what)
	if err := p.ready(); err != nil {
		return cluster.View{}, err
	}
	w.pause(id, time.Millisecond, 30*time.Millisecond)
	if err := p.ready(); err != nil {
		return cluster.View{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	v := cluster.View{Nodes: map[string]cluster.Node{}, Supervisors: map[string]bool{}}
	now, with := time.Now(), 0
	noticed := func(since time.Time) bool { return !since.IsZero() && now.Sub(since) > tokenTime }
	alone := noticed(p.node.isolated)
	for _, n := range w.nodes {
		switch {
		case n == p.node:
			v.Nodes[n.name] = cluster.Node{Online: true}
			with++
		case alone, noticed(n.isolated), noticed(n.gone):
			v.Nodes[n.name] = cluster.Node{Unclean: n.unclean || alone}
		default:
			v.Nodes[n.name] = cluster.Node{Online: true, Pending: n.pending}
			with++
		}
		if n.believed {
			v.Supervisors[n.name] = true
		}
	}
	for host, m := range w.machines {
		// A remote node that is off is online for half a minute at a time, while the cluster
		// tries to connect to it.
		trying := !m.apart && int(now.Sub(w.began)/(30*time.Second))%2 == 1
		if m.unclean {
			v.Nodes[w.names[host].node] = cluster.Node{Remote: true, Unclean: true}
			continue
		}
		v.Nodes[w.names[host].node] = cluster.Node{Remote: true, Online: m.died || m.connected(now) && !w.guards.noDisconnect || trying, Unclean: w.devices.dead[host]}
	}
	w.takeForOwn(v)
	if what == "view" && p.lost != nil { // an operator's shell has none
		p.sawLost(v)
	}
	v.Quorum = with > controllers/2 || w.guards.noQuorum
	return v, nil
}

// ---- the power of compute hosts

// disconnects is how long the cluster takes to end its connection to a remote node.
const disconnects = 2 * time.Second

// connection has the cluster connect to a machine that has booted, and disconnect from
// one that is kept apart. The caller has locked the world.
func (m *machine) connection(now time.Time) {
	switch {
	case m.up && !m.apart && (m.linked.IsZero() || m.unlinked.After(m.linked)):
		m.linked, m.unlinked = now, time.Time{}
	case m.apart && !m.linked.IsZero() && m.unlinked.IsZero():
		m.unlinked = now.Add(disconnects)
	}
}

// connected reports whether the cluster is connected to the machine, or
// tries to connect. The caller has locked the world.
func (m *machine) connected(now time.Time) bool {
	return !m.linked.IsZero() && (m.unlinked.IsZero() || now.Before(m.unlinked))
}

// On is stonith_admin --unfence. The cluster powers the host on even if the process dies meanwhile.
func (p *process) On(ctx context.Context, node string) error {
	return p.power(ctx, "on", node, func(about, host string) {
		p.w.levelOn(about, host)
	})
}

// Off is stonith_admin --fence.
func (p *process) Off(ctx context.Context, node string) error {
	p.w.boots.Add(1) // the run waits for the fencing, even if the process does not
	defer p.w.boots.Done()
	return p.power(ctx, "off", node, func(about, host string) {
		p.w.fencesHealthy(p.id, host)
		if broken := p.w.switchOff(about, host); broken {
			p.w.boots.Go(func() { p.w.failed(about, host) })
		}
	})
}

func (p *process) power(_ context.Context, what, node string, do func(about, host string)) error {
	if err := p.ready(); err != nil {
		return err
	}
	w := p.w
	host := w.ofNode(node)
	if host == "" {
		return fmt.Errorf("the cluster knows no node %s", node)
	}
	id := w.nth(p.id + " power " + what + " " + node)
	w.pause(id, 100*time.Millisecond, 3*time.Second)
	w.mu.Lock()
	dead := w.devices.dead[host]
	w.mu.Unlock()
	if dead || w.chance("power fails "+id) < 0.1 {
		w.hangsNoMore(host)
		return errors.New("the BMC does not answer")
	}
	w.log("%s switches %s %s", p.id, node, what)
	do(id, host)
	return p.ready()
}

// ofNode returns Nova's name of a host, by its node's name; empty: no host has that node.
func (w *world) ofNode(node string) string {
	for _, host := range w.hosts {
		if w.names[host].node == node {
			return host
		}
	}
	return ""
}

// Probe asks the machine over the network. Now and then the answer is lost.
func (p *process) Probe(_ context.Context, node string) (cluster.ProbeResult, error) {
	if err := p.ready(); err != nil {
		return cluster.Unreachable, err
	}
	w := p.w
	id := w.nthMoment(p.id + " answer " + node)
	w.pause(id, time.Millisecond, 20*time.Millisecond)
	host := w.ofNode(node)
	on := w.powered(host)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case !on || w.machines[host].cutOff || w.guards.noSource || w.guards.noMachine && w.lies[host] || w.chance("answer lost "+id) < 0.02:
		return cluster.Unreachable, nil
	case w.machines[host].up:
		return cluster.Connectable, nil
	}
	return cluster.Reachable, nil
}

func (p *process) Gate(_ context.Context, node string) (cluster.GateState, error) {
	if err := p.ready(); err != nil {
		return cluster.NoGate, err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if m := p.w.machines[p.w.ofNode(node)]; m != nil && m.holds && m.connected(time.Now()) {
		return cluster.GateHolds, nil
	}
	return cluster.NoGate, nil
}

func (p *process) BanRemote(_ context.Context, node string) error   { return p.apart(node, true) }
func (p *process) UnbanRemote(_ context.Context, node string) error { return p.apart(node, false) }

func (p *process) apart(node string, apart bool) error {
	if err := p.ready(); err != nil {
		return err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if m := p.w.machines[p.w.ofNode(node)]; m != nil {
		m.apart = apart
		m.connection(time.Now())
	}
	return nil
}

func (p *process) BannedRemotes(context.Context) (nodes []string, err error) {
	if err := p.ready(); err != nil {
		return nil, err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	for _, name := range p.w.hosts {
		if p.w.machines[name].apart {
			nodes = append(nodes, p.w.names[name].node)
		}
	}
	return nodes, nil
}

// switchOn powers a compute host on: by its fencing level, whose hook records that, or by its button, of which the
// cluster hears nothing. The host boots, and its nova-compute starts, in some worlds behind a gate.
func (w *world) switchOn(about, host string, level bool) {
	m := w.machines[host]
	m.busy <- struct{}{}
	defer func() { <-m.busy }()
	switch {
	case w.powered(host):
	case w.burnt(host):
		w.log("%s does not boot", host)
		w.hangsNoMore(host)
	default:
		w.log("%s is on", host)
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Power: "on", Compute: "held"})
		w.mu.Lock()
		m.boot++
		boot := m.boot
		m.since = time.Now()
		if w.guards.against() == "eager" && !m.apart { // the cluster tries to connect to a host as soon as it is on
			m.linked, m.unlinked = m.since, time.Time{}
		}
		w.mu.Unlock()
		w.boots.Go(func() { w.bootUp(about, host, boot) })
	}
	if level {
		w.notesOn(about, host)
	}
}

// notesOn has the hook record that a host is on.
func (w *world) notesOn(about, host string) {
	w.pause("hook on "+about, 10*time.Millisecond, 100*time.Millisecond)
	plug, node := w.plug("on "+about, host)
	now := w.clock(w.controller("on " + about))()
	if _, _, err := cib.NotePowerOn(context.Background(), w.records, plug, node, now); err != nil {
		w.t.Error(err)
	}
}

// View is the cluster as a compute host sees it.
func (w *world) View(context.Context) (cluster.View, error) {
	v := cluster.View{Quorum: true, Nodes: map[string]cluster.Node{}}
	for _, of := range w.names {
		v.Nodes[of.node] = cluster.Node{Remote: true, Online: true}
	}
	return v, nil
}

// bootUp boots a host, unless its power changes meanwhile.
func (w *world) bootUp(about, host string, boot int) {
	m := w.machines[host]
	w.pause("boot "+about, bootMin, bootMax)
	if w.guards.against() == slowBoot && time.Since(w.began) < chaosTime {
		time.Sleep(w.overdueLimit() + 2*time.Minute)
	}
	still := func(do func()) bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		if m.boot == boot {
			do()
		}
		return m.boot == boot
	}
	if !still(func() { m.up = true; m.connection(time.Now()) }) {
		return
	}
	if w.gated {
		ctx, off := context.WithCancel(context.Background())
		defer off()
		// The machine has the cluster's name, and a domain of its own.
		gate := agent.Gate{Host: w.names[host].node + ".internal", Records: w.records, Members: w,
			Poll: 2*time.Second + 23*time.Nanosecond, Say: func(string) { still(func() { m.holds = true }) },
			Node: func(context.Context) string { // the gate asks at each look
				if w.over.Load() || !still(func() {}) {
					off()
				}
				return ""
			}}
		if gate.Wait(ctx) != nil {
			return
		}
		still(func() { m.holds = false })
	}
	// The cloud is changed without the lock, because other goroutines ask the cloud while they hold it.
	if still(func() {
		if time.Since(w.rewound) < time.Minute {
			m.let = time.Now()
		}
	}) {
		w.log("nova-compute of %s starts", host)
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "start"})
	}
}

// failed has the cluster notice that its connection to a host broke. It fences
// the host, even if that was fenced a moment ago.
func (w *world) failed(about, host string) {
	w.pause("monitor "+about, time.Second, 13*time.Second)
	w.log("the connection to %s has failed", host)
	w.mu.Lock()
	if time.Since(w.rewound) > time.Minute { // otherwise the CIB may have forgotten the host's fencing
		w.refused = append(w.refused, host+" was fenced again while the cluster was connected to it, which fences it once more")
	}
	w.mu.Unlock()
	w.fenceHost("failed "+about, host)
}

// fenceHost has the cluster fence a compute host, and power it on again unless fenced hosts stay off.
func (w *world) fenceHost(about, host string) {
	w.switchOff(about, host)
	if !w.keptOff {
		w.pause("remapped "+about, 50*time.Millisecond, 3*time.Second)
		if w.guards.against() == slowReboot {
			time.Sleep(20 * time.Second)
		}
		w.carelessly(host) // nobody checks which messages wait for the host
		w.levelOn("remapped "+about, host)
	}
}

// levelOn has the cluster power a compute host on by its fencing level: the power device, and then the hook.
func (w *world) levelOn(about, host string) {
	if w.deviceHangs(about, host) {
		w.notesOn(about, host)
	} else {
		w.switchOn(about, host, true)
	}
}

// noteAsBefore records a fencing as a hook of an older version does, which looks for no other record of the host.
func noteAsBefore(ctx context.Context, records cib.Records, plug, node string, now record.Stamp) (cib.Stored, bool,
	error) {
	return cib.Modify(ctx, records, plug, func(r cib.Stored, found bool) (record.Record, bool) {
		if !found || r.Err != nil {
			return record.NewlyFenced(plug, node, now), true
		}
		return r.FencedAgain(node, now)
	})
}

// switchOff has the fencing level power a compute host off, and the hook record that. It
// returns whether this broke a connection of the cluster.
func (w *world) switchOff(about, host string) (broken bool) {
	m := w.machines[host]
	m.busy <- struct{}{}
	defer func() { <-m.busy }()
	if w.cuts(host) {
		w.mu.Lock()
		m.boot++
		broken = m.connected(time.Now())
		m.up, m.holds, m.died, m.linked, m.unlinked = false, false, false, time.Time{}, time.Time{}
		w.mu.Unlock()
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Power: "off"})
	}
	w.mu.Lock()
	m.unclean = false
	w.mu.Unlock()
	var s cib.Stored
	plug, node := w.plug(about, host)
	note := cib.NoteFenced
	if w.many && w.chance("older hook "+about) < 0.3 {
		w.count("a hook of an older version records a fencing")
		note = noteAsBefore
	}
	var at string
	for n := range 1 + int(w.chance("hooks "+about)*2.5) { // a fencing may be repeated
		if again := fmt.Sprint(about, n); n == 0 || w.chance("elsewhere "+again) < 0.3 {
			at = w.controller(again)
		}
		var err error
		now := record.Stamp{At: w.clock(at)(), By: w.machine(at)}
		if s, _, err = note(context.Background(), w.records, plug, node, now); err != nil {
			w.t.Error(err)
		}
		w.pause("hook "+about, 10*time.Millisecond, 100*time.Millisecond)
	}
	w.log("the hook records %s %s", plug, s.Encode())
	w.noteSplitRecord(host, s.Record)
	if w.devices.dead != nil {
		w.fencingEnds(cluster.Fencing{Target: w.names[host].node})
	}
	w.mu.Lock()
	if p := w.nodes[at].process; p != nil && p.told != nil {
		w.boots.Go(func() { w.push(p.id+" hook", func() { p.told(false) }) })
	}
	w.mu.Unlock()
	w.alert()
	w.mu.Lock()
	w.fenced[host] = time.Now()
	m.apart = m.apart || w.chance("apart "+about) < 0.9 && w.guards.against() != "eager"
	w.mu.Unlock()
	if w.chance("told "+about) < 0.7 {
		cloud := w.nova(at)
		services, _ := cloud.Services(context.Background())
		if m := hostname.NewDirectory(services, "", history.ClockOf(cloud.Skew())).Fenced(plug, w.clock(at)()); m.State == hostname.Unique && !m.LongDown {
			told, _ := record.ParseMarker(m.Service.DisabledReason)
			clock := history.ClockOf(cloud.Skew())
			witness := clock.RecordedFencing(s.Record, told, w.machine(at), history.FirstSeen{Before: w.clock(at)()}).AddTo(s.NovaMarker())
			if disable, needed := m.Service.HookUpdate(witness); needed {
				tell := func() error { return cloud.ForceDown(context.Background(), m.Service, disable) }
				if !w.locked("service", "of the hook for "+host, w.nth("hook "+about), tell) {
					_ = tell()
				}
			}
		}
	}
	return broken
}

// ---- Pacemaker

// start has Pacemaker start a supervisor on a node.
func (w *world) start(n *node) {
	w.mu.Lock()
	if !n.power || n.process != nil {
		w.mu.Unlock()
		return
	}
	w.counter["process"]++
	p := &process{w: w, node: n, id: fmt.Sprintf("%s/%d", n.name, w.counter["process"]), began: time.Now(), ended: make(chan struct{}),
		lost: map[string]time.Time{}}
	n.process, n.believed, n.pending = p, true, false
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), watching{}, true))
	p.stop = cancel
	p.next = w.versioned(p.id)
	w.mu.Unlock()
	// Settings change from start to start.
	policy := evacuate.Policy{MaxInFlight: 2 + int(w.chance("slots "+p.id)*5), APITimeout: apiTime, RetryMin: 5 * time.Second,
		RetryMax: time.Minute, Rules: w.disks.rules}
	if w.chance("few slots") < 0.3 { // for all hosts together
		policy.Total, policy.PerDestination = 1+int(w.chance("total "+p.id)*8), int(w.chance("each "+p.id)*4)
	}
	if p.total = policy.Total; w.guards.noSlots {
		policy.Total, policy.PerDestination = 0, 0
	}
	policy.Rules.Tiers, policy.TierDelay = w.tiersOf(p.id), time.Duration(max(0, w.chance("tier_delay")-0.7)*float64(2*time.Minute))
	if p.tiered = policy.Rules.Tiers != nil; w.guards.noTurns {
		policy.Rules.Tiers = nil
	}
	logger := logrus.New()
	logger.SetOutput(io.Discard)
	logger.AddHook(hook{p})
	delay := time.Duration(max(0, w.chance("evacuate_delay")-0.8) * float64(2*time.Minute))
	o := supervisor.Options{
		Settings: supervisor.Settings{Policy: policy, EvacuateDelay: delay, Reserve: w.reserve, Refence: true},
		Owner:    n.name, Records: records{p}, Members: p, Nova: p, Power: p,
		Now: w.clock(n.name), Machine: w.machine(n.name), Log: logrus.NewEntry(logger)}
	if w.disarming() {
		o.Disarmings = disarmings{p}
	}
	w.dampens(&o)
	p.verifyWith(&o)
	o.Commands = p.commands()
	if w.devices.dead != nil {
		o.Fencings, o.Coverage = p.Fencings, p.Coverage
	}
	s := supervisor.New(o)
	w.mu.Lock()
	p.told, p.supervisor = s.OnClusterEvent, s
	w.mu.Unlock()
	w.log("%s starts", p.id)
	go func() { defer close(p.ended); _ = s.Run(ctx) }()
	// Simulated time passes only while all goroutines wait. So the supervisor has begun, and hears of what follows.
	time.Sleep(time.Nanosecond)
	w.alert() // the start of its resource is an event
}

// hook puts a supervisor's log into the trace. It drops the log of a dead
// supervisor, whose order differs from run to run.
type hook struct{ p *process }

func (hook) Levels() []logrus.Level { return logrus.AllLevels }
func (h hook) Fire(e *logrus.Entry) error {
	h.p.w.mu.Lock()
	dead := h.p.dead
	h.p.w.mu.Unlock()
	if !dead {
		h.p.w.log("%s says: %s %v", h.p.id, e.Message, e.Data["host"])
		if e.Message == supervisor.ShelvedInError {
			h.p.w.nth(fmt.Sprint(shelvedInError, e.Data["instance"]))
		}
	}
	return nil
}

// kill ends a process as SIGKILL does, or the loss of power.
func (w *world) kill(n *node) {
	w.mu.Lock()
	p := n.process
	n.process = nil
	if p != nil {
		w.crashes++
		p.dead = true
		if p.frozen != nil {
			close(p.frozen)
			p.frozen = nil
		}
	}
	w.mu.Unlock()
	if p != nil {
		w.log("%s is killed", p.id)
		p.stop()
		<-p.ended // what it still does reaches nobody
	}
}

// crash kills a supervisor. Pacemaker notices that, and starts another one.
func (w *world) crash(about string, n *node) {
	w.kill(n)
	w.pause("monitor "+about, 100*time.Millisecond, monitorTime)
	w.mu.Lock()
	n.believed = false
	w.mu.Unlock()
	w.pause("restart "+about, 100*time.Millisecond, 3*time.Second)
	w.start(n)
}

// powerOff cuts the power of a controller.
func (w *world) powerOff(n *node) {
	w.mu.Lock()
	if n.gone.IsZero() {
		n.gone = time.Now()
	}
	n.power, n.unclean = false, n.unclean || n.isolated.IsZero()
	w.mu.Unlock()
	w.log("%s loses its power", n.name)
	w.kill(n)
}

// isolate cuts a controller off from the others.
func (w *world) isolate(n *node) {
	w.log("%s is isolated", n.name)
	w.mu.Lock()
	defer w.mu.Unlock()
	n.isolated, n.private, n.unclean = time.Now(), &cib.Memory{}, true
	n.private.Restore(w.records.Copy())
	n.private.RestoreVerifications(w.records.CopyVerifications())
	windows, _ := w.records.Disarmed(context.Background())
	for _, d := range windows {
		_ = n.private.Disarm(context.Background(), d)
	}
}

// quorate reports whether enough controllers are together to fence another one.
func (w *world) quorate() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	with := 0
	for _, n := range w.nodes {
		if n.power && n.isolated.IsZero() {
			with++
		}
	}
	return with > controllers/2
}

// fence waits until the other controllers can fence a node, fences it, and has it join again.
func (w *world) fence(about string, n *node) {
	w.pause("fence "+about, 4*time.Second, 25*time.Second)
	w.alert() // the cluster lost the node a while ago
	for !w.quorate() {
		if time.Since(w.began) > chaosTime {
			break // an operator has come, and switches everything on
		}
		time.Sleep(time.Second + time.Duration(w.chance("wait "+about)*1e6))
	}
	w.powerOff(n)
	w.mu.Lock()
	n.unclean, n.believed, n.private, n.isolated = false, false, nil, time.Time{}
	w.mu.Unlock()
	w.log("%s is fenced", n.name)
	w.alert()
	w.pause("boot "+about, 5*time.Second, 90*time.Second)
	w.mu.Lock()
	n.power, n.gone, n.pending = true, time.Time{}, true
	w.mu.Unlock()
	w.log("%s joins", n.name)
	w.alert()
	w.pause("join "+about, time.Second, 5*time.Second)
	w.start(n)
}

// ---- what goes wrong

// strike has one kind of trouble happen, by chance.
func (w *world) strike(about string) {
	names := w.nodeNames()
	n := w.nodes[names[int(w.chance("node "+about)*float64(len(names)))]]
	w.mu.Lock()
	healthy := n.healthy()
	p := n.process
	w.mu.Unlock()
	dest := w.hosts[1+int(w.chance("dest "+about)*float64(len(w.hosts)-1))]
	kind := int(w.chance("kind "+about) * 20)
	if w.restoresNova() {
		kind %= 6 // only controllers fail
	}
	if kind < 6 && !healthy {
		return
	}
	w.countStrike(kind)
	switch kind {
	case 0, 1: // the process dies; Pacemaker finds out and starts another one
		w.crash(about, n)
	case 2: // power
		w.powerOff(n)
		w.fence(about, n)
	case 3: // cable: the node is on, reaches Nova, and is fenced
		w.isolate(n)
		w.fence(about, n)
	case 4: // SIGSTOP: the process goes on, or its monitor fails and Pacemaker kills it
		w.log("%s is frozen", p.id)
		frozen := make(chan struct{})
		w.mu.Lock()
		p.frozen = frozen
		w.mu.Unlock()
		w.pause("frozen "+about, time.Second, 2*monitorTime)
		if w.chance("thaw "+about) < 0.5 {
			w.log("%s goes on", p.id)
			w.mu.Lock()
			if p.frozen == frozen {
				p.frozen = nil
				close(frozen)
			}
			w.mu.Unlock()
			w.around.arrivals.trouble()
			return
		}
		w.kill(n)
		w.mu.Lock()
		n.believed = false
		w.mu.Unlock()
		w.pause("restart "+about, 100*time.Millisecond, 3*time.Second)
		w.start(n)
	case 5: // a stop in good order, and a start
		w.mu.Lock()
		n.process = nil
		w.mu.Unlock()
		w.log("%s is stopped", p.id)
		p.stop()
		<-p.ended
		w.mu.Lock()
		n.believed = false
		w.mu.Unlock()
		w.pause("restart "+about, 100*time.Millisecond, 20*time.Second)
		w.start(n)
	case 6, 7, 8: // the API
		kinds := []string{"*", "services", "service", "servers", "migrations", "evacuate", "evacuate", "evacuate", "login",
			"placement", "course", "actions", "reset"}
		modes := []string{"refuse", "503", "500 after", "lost before", "lost after", "late", "late", "slow"}
		w.disturb(about, kinds[int(w.chance("fkind "+about)*float64(len(kinds)))], modes[int(w.chance("fmode "+about)*8)])
	case 9: // the CIB
		w.disturb(about, "cib", []string{"fail", "unacknowledged"}[int(w.chance("fmode "+about)*2)])
	case 10: // the CIB goes back in time
		w.rewind(about)
	case 11, 12: // a destination dies, is fenced, and evacuated
		if dest != w.hosts[len(w.hosts)-1] { // one host has to live
			on := w.powered(dest)
			w.hostDies(about, dest)
			// An operator switches it on soon. Minutes later, its nova-compute would find messages that
			// supervisors have given up. Only a gate helps against that.
			if on && w.chance("button "+about) < 0.2 {
				w.pause("button "+about, time.Second, 30*time.Second)
				w.log("somebody pushes the button of %s", dest)
				w.carelessly(dest)
				w.switchOn("button "+about, dest, false)
			}
		}
	case 13: // rebuilds fail there for a while
		message := "No space left on device"
		_ = w.cloud.ChangeHost(dest, novasim.HostChange{Fail: &message, FailCount: 1 + int(w.chance("fails "+about)*5)})
	case 14: // no valid host for a while
		full, free := 1, 0
		for _, h := range w.hosts[1:] {
			_ = w.cloud.ChangeHost(h, novasim.HostChange{Capacity: &full})
		}
		w.pause("full "+about, 5*time.Second, 60*time.Second)
		for _, h := range w.hosts[1:] {
			_ = w.cloud.ChangeHost(h, novasim.HostChange{Capacity: &free})
		}
	case 15: // the host is powered on and dies again
		w.log("somebody switches %s on", w.hosts[0])
		w.carelessly(w.hosts[0])
		w.switchOn("again "+about, w.hosts[0], w.chance("level "+about) < 0.5)
		w.pause("again "+about, time.Second, 2*bootMax)
		w.hostDies(about, w.hosts[0])
	case 16: // Nova's own parts stand still
		w.log("the scheduler is frozen")
		_ = w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "freeze"})
		w.pause("frozen "+about, time.Second, 3*time.Minute)
		_ = w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "thaw"})
	case 17:
		w.log("the conductor is frozen")
		_ = w.cloud.ChangeControllers(novasim.ControllerChange{Conductor: "freeze"})
		w.pause("frozen "+about, time.Second, 3*time.Minute)
		_ = w.cloud.ChangeControllers(novasim.ControllerChange{Conductor: "thaw"})
	case 18: // an operator restarts nova-compute of a destination: evacuations that are sent to it meanwhile are lost
		w.awaitMoves(dest)
		w.log("nova-compute of %s stops", dest)
		_ = w.cloud.ChangeHost(dest, novasim.HostChange{Compute: "stop"})
		w.pause("stopped "+about, time.Second, time.Minute)
		// nova-compute finishes its rebuilds before it stops. Behind a gate, bootUp starts it when the gate opens.
		for w.powered(dest) && !w.behindGate(dest) && w.cloud.ChangeHost(dest, novasim.HostChange{Compute: "start"}) != nil {
			time.Sleep(time.Second)
		}
	case 19:
		w.databaseAway(about, time.Second, time.Minute)
	}
}

// exists finds a guest that Nova does not know, and its host, in the text of a record.
var exists = regexp.MustCompile(`(\S+) could not be started on (\S+) \(Instance \S+ already exists\)`)

// named finds the host that a record proposes to evacuate, if its own name may mean several hosts.
var named = regexp.MustCompile(`Nothing is evacuated yet\. If it is \S+: nova-evac host (\S+) \| Then delete the other one: openstack`)

// stillSays reads a record again before an operator does what it asked for: a
// guest that was in the way may be the right one by now.
func (w *world) stillSays(host, text string) bool {
	all, err := w.records.Query(context.Background())
	r, found := cib.Find(all, host)
	return err == nil && found && strings.Contains(r.Status.String(), text)
}

// operate does what the records ask an operator to do.
func (w *world) operate() {
	w.first().cloud.AwaitWrites() // operators' changes hang as all others do
	w.mendBroken()
	w.deleteLost()
	w.lookAfter()
	w.helpWrapper()
	w.decide(false)
	all, err := w.records.Query(context.Background())
	if err != nil {
		return
	}
	for _, r := range all {
		host := w.host(r.Host)
		w.admitFlapping(r)
		if about := "heed " + r.Host; r.Failed > 0 && !r.Unfinished() && time.Since(w.operated[about]) > time.Minute {
			w.operated[about] = time.Now()
			w.heed(r)
		}
		w.endHold(r, host)
		w.admitPeer(r)
		w.forgetUnlisted(r)
		if name := named.FindStringSubmatch(r.Status.String()); name != nil && time.Since(w.operated["name "+r.Host]) > time.Minute {
			w.operated["name "+r.Host] = time.Now()
			w.byHand(name[1])
			w.log("the service of before the renaming is deleted, as the record of %s asks", r.Host)
			w.mu.Lock()
			w.stale = nova.Service{}
			w.mu.Unlock()
		}
		if strings.Contains(r.Status.String(), "nova-evac retry") && time.Since(w.operated["retry "+r.Host]) > time.Minute {
			w.operated["retry "+r.Host] = time.Now()
			w.retryDead(host)
		}
		if guest := exists.FindStringSubmatch(r.Status.String()); guest != nil &&
			time.Since(w.operated[guest[1]]) > time.Minute && w.stillSays(r.Host, guest[0]) {
			w.operated[guest[1]] = time.Now()
			w.log("the guest of %s on %s is destroyed, as the record of %s asks", guest[1], guest[2], r.Host)
			w.cloud.DestroyGuest(guest[1], guest[2])
		}
		if strings.Contains(r.Status.String(), "To power it off and evacuate them, ") && time.Since(w.operated[r.Host]) > time.Minute {
			w.log("%s is fenced again, as its record asks", r.Host)
			w.operated[r.Host] = time.Now()
			w.mends(host)
			w.switchOff(w.nth("operator "+host), host)
		}
		if late := strings.Contains(r.Status.String(), "unless that takes more than 15 minutes: nova-evac host --fence"); !late {
			delete(w.operated, "late "+r.Host)
		} else if w.operated["late "+r.Host].IsZero() {
			w.operated["late "+r.Host] = time.Now()
		} else if time.Since(w.operated["late "+r.Host]) > 15*time.Minute {
			w.log("%s is fenced, for it has taken long, as its record asks", r.Host)
			delete(w.operated, "late "+r.Host)
			w.carelessly(host) // it was off long before, and nobody knows since when users' messages wait there
			w.switchOff(w.nth("late "+host), host)
		}
		w.powerSilent(r, host)
		w.fenceUnusable(r)
		silent := strings.Contains(r.Status.String(), "If the host is off: openstack compute service set --down")
		if silent && time.Since(w.operated[r.Host]) > time.Minute && !w.powered(host) {
			w.log("%s is forced down, as its record asks", r.Host)
			w.operated[r.Host] = time.Now()
			down := true
			_ = w.cloud.SetService(host, nova.ServiceChange{ForcedDown: &down})
		}
		if strings.Contains(r.Status.String(), "running elsewhere: nova-evac admit "+host) && time.Since(w.operated[r.Host]) > time.Minute && w.powered(host) {
			w.operated[r.Host] = time.Now()
			at := w.nodeNames()[0]
			o := operator.Commands{Records: w.records, Nova: w.nova(at), Now: w.clock(at), Node: w.nodeOf}
			w.log("%s is admitted, as its record asks: %v", r.Host, o.Admit(context.Background(), host))
		}
		if strings.Contains(r.Status.String(), "To return it to service now: nova-evac admit") && time.Since(w.operated[r.Host]) > time.Minute {
			w.operated[r.Host] = time.Now()
			about := w.nth("nobody sends on " + host)
			w.log("%s is admitted, as its record asks: %v", r.Host, w.admit(about, host, w.shell(about)))
		}
		w.makeRoom(r)
		if queue := purge.FindStringSubmatch(r.Status.String()); queue != nil && time.Since(w.operated["queue "+r.Host]) > time.Minute {
			w.operated["queue "+r.Host] = time.Now()
			w.purges(queue[1])
			about := w.nth("queue " + host)
			w.log("%s is admitted, as its record asks: %v", r.Host, w.admit(about, host, w.shell(about)))
		}
		if strings.Contains(r.Status.String(), "Restart nova-compute on the host.") && time.Since(w.operated[r.Host]) > time.Minute {
			w.log("nova-compute of %s is restarted, as its record asks", r.Host)
			w.operated[r.Host] = time.Now()
			_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "kill"})
			_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "start"})
		}
	}
}

func (w *world) up(host string) bool { return w.cloud.Up(host) }

func (w *world) powered(host string) bool { return w.cloud.Powered(host) }

// disturb makes trouble with the API or the CIB for some time.
func (w *world) disturb(about, kind, mode string) {
	w.log("trouble with %s: %s", kind, mode)
	w.mu.Lock()
	defer w.mu.Unlock()
	lasts := time.Duration(float64(2*time.Second) + w.chance("lasts "+about)*float64(time.Minute))
	w.faults = append(w.faults, fault{kind, mode, time.Now(), time.Now().Add(lasts), 0.2 + 0.8*w.chance("share "+about)})
}

// rewind has the CIB lose its last writes, or all.
func (w *world) rewind(about string) {
	w.goBack(about, int(w.chance("back "+about)*20), false)
}

// goBack has the CIB lose the writes of some seconds, or all. It loses no record of whose fencing
// Nova has no witness: nobody could bring that back. With restored, an operator restores an older
// CIB, which may have records of hosts that have returned since.
func (w *world) goBack(about string, back int, restored bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.history) == 0 {
		return
	}
	then := max(len(w.history)-1-back, 0)
	was, verified := w.history[then], w.verified[then]
	if w.chance("all "+about) < 0.3 {
		was, verified = nil, nil
	}
	known := map[string]record.NovaMarker{}
	for _, h := range w.cloud.State().Hosts {
		if found, ours := record.ParseMarker(h.DisabledReason); ours && h.ForcedDown {
			known[h.Name] = found
		}
	}
	all, _ := w.records.Query(context.Background())
	for host := range was {
		// The host has returned, and Nova has no trace of its fencing. So nobody could
		// tell the record that comes back from a true one.
		if _, there := cib.Find(all, host); !restored && !there && known[w.host(host)].Gen == 0 {
			return
		}
	}
	for _, r := range all {
		if was[r.Host] != "" {
			if old, err := record.Parse(r.Host, was[r.Host]); err == nil && old.ID == r.ID && old.Gen == r.Gen && old.Node == r.Node {
				continue
			}
		}
		if of := known[w.host(r.Host)]; of.Gen == 0 || r.NovaMarker().LaterThan(of) || r.Node != of.Node {
			return
		}
	}
	for _, r := range all {
		if old, err := record.Parse(r.Host, was[r.Host]); err == nil && r.NovaMarker().OtherRecord(old.NovaMarker()) {
			w.splitRecord[w.host(r.Host)] = true // the record of an earlier outage lacks this one's fencing
		}
	}
	w.records.Restore(was)
	w.records.RestoreVerifications(verified)
	w.rewound, w.rewoundTo = time.Now(), was
	e := event{time.Since(w.began), fmt.Sprintf("the CIB goes back %d s, or loses all: %v", back, was)}
	if w.trace = append(w.trace, e); w.verbose {
		fmt.Println(e)
	}
}

// hostDies has a compute host die, and the cluster fence it.
func (w *world) hostDies(about, host string) {
	// No host boots, works and is fenced again within a minute.
	for {
		w.mu.Lock()
		last := w.fenced[host]
		if last.IsZero() || time.Since(last) > record.RepeatedFencingWindow {
			w.fenced[host] = time.Now() // so that the host does not die again while it is being fenced
			w.mu.Unlock()
			break
		}
		w.mu.Unlock()
		time.Sleep(record.RepeatedFencingWindow - time.Since(last) + time.Duration(1+w.chance("again "+about)*1e9))
	}
	w.cutPower(host)
	if w.many && w.chance("quick "+about) < 0.5 { // an operator is quicker than Pacemaker
		w.pause("quick "+about, time.Second, 15*time.Second)
		w.byHand(host)
	}
	w.pause("dead "+about, 2*time.Second, 15*time.Second)
	w.fenceHost(about, host)
}

// cutPower has a compute host die. The cluster has not noticed it yet.
func (w *world) cutPower(host string) {
	w.log("%s dies", host)
	w.diesDisarmed(host)
	m := w.machines[host]
	w.mu.Lock()
	w.fenced[host] = time.Now()
	m.boot++
	m.up, m.holds, m.died, m.linked, m.unlinked = false, false, true, time.Time{}, time.Time{}
	w.mu.Unlock()
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Power: "off"})
}

// ---- the end

// settled returns what is missing until all is well, or nothing. Each instance has to run where Nova
// has it. If it does not, records and logs have to name the command that mends it, which operate runs.
// The cloud itself reports second guests (novasim.SplitBrain).
func (w *world) settled() string {
	all, err := w.records.Query(context.Background())
	if err != nil {
		return err.Error()
	}
	var missing []string
	for _, r := range all {
		if r.Err != nil || r.Unfinished() {
			missing = append(missing, r.Host+": "+r.Encode())
		}
	}
	recorded := map[string]bool{}
	for _, r := range all {
		recorded[w.host(r.Host)] = true
	}
	state := w.cloud.State()
	for _, h := range state.Hosts {
		recorded[h.Name] = recorded[h.Name] || h.Up // the host has returned, with the instances that stayed on it
	}
	for _, i := range state.Instances {
		if i.Condition != "running" && !i.Deleted && !w.reasoned(i, recorded) {
			missing = append(missing, fmt.Sprintf("instance %s of %s is %s (%s %s), and nothing that is said has mended it",
				i.ID[:8], i.Host, i.Condition, i.VMState, i.TaskState))
		}
		if i.CrashStopped && !i.Deleted && w.up(i.Host) && !w.stoppedForGood(i) {
			missing = append(missing, fmt.Sprintf("instance %s of %s ran, and Nova's power sync has stopped it for good", i.ID[:8], i.Host))
		}
		if w.startedForGood(i) {
			missing = append(missing, fmt.Sprintf("instance %s runs on %s, and its user had stopped it", i.ID[:8], i.Host))
		}
	}
	return strings.Join(missing, "\n")
}

// inError names the instances that run although Nova has them in error, because a nova-compute found an old request
// for their evacuation. It leaves out instances that a user has rebuilt, or a neighbour has evacuated as well.
func (w *world) inError() string {
	var missing []string
	for _, i := range w.cloud.State().Instances {
		actions, _ := novasim.Direct{Cloud: w.cloud}.Actions(context.Background(), i.ID)
		if i.VMState == "error" && i.TaskState == "rebuilding" && i.Condition == "running" &&
			!slices.ContainsFunc(actions, func(a nova.Action) bool { return a.Name == "rebuild" }) && len(w.around.sends[i.ID]) == 0 &&
			!w.oldRequestWon(i) {
			missing = append(missing, fmt.Sprintf("instance %s runs on %s, and Nova has it in error", i.ID[:8], i.Host))
		}
	}
	return strings.Join(missing, "\n")
}

// dump puts what Nova has of the evacuations and the hosts into the trace.
func (w *world) dump() {
	for _, h := range w.hosts {
		records, _ := novasim.Direct{Cloud: w.cloud}.Evacuations(context.Background(), h, time.Time{})
		for _, m := range records {
			if m.Source == h {
				w.log("record %d of %s: %s, %s to %s, created %s, updated %s", m.ID, m.Instance[:8], m.Status, m.Source, m.Dest,
					m.Created.Format(time.TimeOnly), m.Updated.Format(time.TimeOnly))
			}
		}
	}
	for _, m := range w.cloud.Migrations("") {
		if m.Kind != novasim.Evacuation {
			w.log("record %d of %s: %s, %s, %s to %s, updated %s", m.ID, m.Instance[:8], m.Kind, m.Status, m.Source, m.Dest, m.Updated.Format(time.TimeOnly))
		}
	}
	for _, h := range w.cloud.State().Hosts {
		w.log("%+v", h)
	}
	for _, i := range w.cloud.State().Instances {
		if (i.Condition != "running" || w.startedForGood(i)) && !i.Deleted {
			actions, _ := w.cloud.Actions(i.ID, false)
			w.log("%+v: %v", i, actions)
		}
	}
}

// allReturn has every host powered on, and does what the records ask an operator to do. It
// returns which hosts are not back in service after an hour.
func (w *world) allReturn() string {
	w.log("all hosts are to return")
	began := time.Now()
	for {
		time.Sleep(time.Second + 19*time.Nanosecond)
		w.operate()
		all, err := w.records.Query(context.Background())
		if err != nil {
			return err.Error()
		}
		var missing []string
		for _, r := range all {
			missing = append(missing, "not let in: "+r.Host+" "+r.Encode())
			// The cluster cannot power a host on that only an operator has recorded, under a name that no node has. It
			// does not power a host on whose record says that it is on. An earlier record may have said so.
			if host := w.host(r.Host); (r.Phase == record.Returning && !w.guards.noIDs || r.Phase == record.Evacuated &&
				r.NodeName() != w.names[host].node) && !w.powered(host) && !w.hungSince(began, host) {
				w.purges(host)
				w.switchOn(w.nth("return "+host), host, false)
			}
		}
		if len(all) == 0 {
			for _, h := range w.cloud.State().Hosts {
				if w.machines[h.Name] == nil {
					continue // another cluster's
				}
				if h.Power == "off" { // no record had the cluster power it on
					w.purges(h.Name)
					w.switchOn(w.nth("return "+h.Name), h.Name, false)
				}
				if !h.Up || h.Status != "enabled" && !w.standsBy(h.Name) || h.ForcedDown {
					missing = append(missing, fmt.Sprintf("no record, and not let in: %+v", h))
				}
			}
		}
		if w.unshelve(); len(missing) == 0 {
			return ""
		}
		if time.Since(began) > time.Hour {
			return strings.Join(missing, "\n")
		}
	}
}

// reasoned reports whether an instance has a reason not to run. Its user deletes it or has shelved it, or it is
// stopped on a host that is back. Nova does not evacuate it. It has to stay, and its host is off, or it is in error,
// and Nova does not start it. Or it was lost by a known limit (docs/limits.md), or a neighbour has sent it twice.
func (w *world) reasoned(i novasim.InstanceState, recorded map[string]bool) bool {
	return i.VMState == "shelved_offloaded" || i.VMState == "soft-delete" || i.TaskState == "deleting" || i.Host == "" && w.around.foundLate(i) ||
		w.awaitsStoppedCompute(i) || w.reportedAsShelved(i) ||
		w.waits(i) && recorded[i.Host] && (!w.up(i.Host) || i.VMState == "error") || i.Condition == novasim.Lost &&
		w.lostByLimit(i.ID) ||
		i.Condition == "astray" && w.around.sentByNeighbour(i.ID) || (i.VMState == "paused" || i.VMState == "resized") && recorded[i.Host] || i.VMState == "stopped" &&
		i.Condition == "off" && w.up(i.Host)
}
