package supervisor_test

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestMain uses one CPU. Under a simulated clock most goroutines run for microseconds, so a second CPU only costs the
// time to wake it up.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	m.Run()
}

// world is a cloud, a CIB and a cluster, all simulated, under a simulated clock.
type world struct {
	*testing.T
	cloud   *novasim.Cloud
	records *store.Memory
	members *members
	running map[string]*process

	guard           settings.Guard
	delay           time.Duration
	commands        supervisor.Commands
	manualReturn    bool
	flapping        settings.Flapping
	healthyDelay    time.Duration // healthy_delay
	fakePower       *fakePower    // the power of the hosts; nil: no supervisor controls it
	keepOff         bool
	slots           int // max_in_flight; 4 if 0
	totalSlots      int // of all hosts together; 0: as by default
	rules           rules.Set
	leaveError      bool // leaves instances on their host that were in error when it died
	refence         bool
	noNotifications bool   // the store reports no changes of the records
	reserve         string // the aggregate of the hosts that stand by
	only            func(record.Record) bool
	options         func(*fakes)      // has the last word
	fencings        []cluster.Fencing // the cluster's history
	history         fencingHistory    // replaces fencings in tests that change them while supervisors run
	coverage        func(context.Context) (cluster.Coverage, error)
	log             *logtest.Hook // of the supervisor that was started last

	refusedID   string // the instance whose evacuation Nova refuses
	onForceDown func() // runs when a supervisor tells Nova that a host is down; nil: nothing does
}

// members is what the cluster says of its nodes; the tests change it.
type members struct {
	mu        sync.Mutex
	view      cluster.View
	err       error
	queries   int           // how often it was asked
	latency   time.Duration // what each answer takes
	afterView func()        // runs after the next view was taken, and before View returns it
}

func (m *members) View(context.Context) (cluster.View, error) {
	time.Sleep(m.latency)
	m.mu.Lock()
	v, err, then := m.view, m.err, m.afterView
	m.queries++
	v.Nodes, v.Supervisors = maps.Clone(v.Nodes), maps.Clone(v.Supervisors)
	m.afterView = nil
	m.mu.Unlock()
	if then != nil {
		then()
	}
	return v, err
}

func (m *members) Quorum(context.Context) (bool, error) {
	time.Sleep(m.latency)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queries++
	return m.view.Quorum, m.err
}

// count is how often the cluster was asked.
func (m *members) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queries
}

func (m *members) set(change func(v *cluster.View)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.view)
}

// process is a supervisor that runs. When it is dead, nothing that it does has an effect, as if it had been killed.
type process struct {
	*supervisor.Supervisor
	stop  context.CancelFunc
	ended chan struct{}

	onForceDown func()
	refusedID   string

	mu         sync.Mutex
	dead       bool
	isolated   bool          // it cannot reach Nova
	writeDelay time.Duration // how long the answer to a write of a record takes
	readDelay  time.Duration // how old the records are when a query returns them
	apiDelay   time.Duration // how long Nova's API takes until an evacuation begins
	// loginTime is how long the login takes that each request needs.
	loginTime     time.Duration
	recordQueries int // how often it has asked for the records
}

var errDead = errors.New("this process is dead")

func (p *process) alive() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead {
		return errDead
	}
	return nil
}

// kill is SIGKILL.
func (p *process) kill() {
	p.mu.Lock()
	p.dead = true
	p.mu.Unlock()
	p.stop()
}

// mortalNova and mortalRecords are Nova and the records as a process reaches them. When it is dead, its requests fail.
// An evacuation begins 20 ms after its request. mortalNova has to override each method that changes something.
type mortalNova struct {
	novasim.Direct
	p *process
}

func (n mortalNova) Services(ctx context.Context) ([]nova.Service, error) {
	n.p.mu.Lock()
	defer n.p.mu.Unlock()
	if n.p.isolated {
		return nil, errors.New("Nova cannot be reached")
	}
	return n.Direct.Services(ctx)
}

// isolate cuts the process off from Nova, or has it reach Nova again.
func (p *process) isolate(cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isolated = cut
}

// delay has Nova's API take so long until an evacuation begins.
func (p *process) delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.apiDelay = d
}

// delayWrites has each change of a record return so long after it is stored.
func (p *process) delayWrites(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.writeDelay = d
}

// delayReads has each query of the records return so long after it has read them.
func (p *process) delayReads(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readDelay = d
}

func (n mortalNova) Ready(ctx context.Context) error {
	n.p.mu.Lock()
	login := n.p.loginTime
	n.p.mu.Unlock()
	select {
	case <-time.After(login):
		return n.p.alive()
	case <-ctx.Done():
		return &nova.Error{Op: "log in", Kind: nova.ErrNotSent, Message: "interrupted"}
	}
}

func (n mortalNova) Evacuate(ctx context.Context, id, dest string) error {
	n.p.mu.Lock()
	slow := n.p.apiDelay
	n.p.mu.Unlock()
	time.Sleep(20*time.Millisecond + slow)
	if err := n.p.alive(); err != nil {
		return err
	}
	if id == n.p.refusedID {
		return &nova.Error{Op: "evacuate", Kind: nova.ErrRefused, Code: 403, Message: "Policy does not allow it."}
	}
	return n.Direct.Evacuate(ctx, id, dest)
}

func (n mortalNova) ForceDown(ctx context.Context, s nova.Service, reason string) error {
	if err := n.p.alive(); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return &nova.Error{Op: "force down", Kind: nova.ErrNotSent, Message: ctx.Err().Error()}
	}
	if n.p.onForceDown != nil {
		n.p.onForceDown()
	}
	return n.Direct.ForceDown(ctx, s, reason)
}

// ForceUp takes its time, so that a process can die in the middle.
func (n mortalNova) ForceUp(ctx context.Context, s nova.Service) error {
	time.Sleep(200 * time.Millisecond)
	if err := n.p.alive(); err != nil {
		return err
	}
	return n.Direct.ForceUp(ctx, s)
}

type mortalRecords struct {
	store.Store
	p               *process
	noNotifications bool
}

// queries returns how often the process has asked for the records.
func (p *process) queries() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.recordQueries
}

func (r mortalRecords) Subscribe(ctx context.Context, told func(changed bool)) {
	if !r.noNotifications {
		r.Store.Subscribe(ctx, told)
	}
}

func (r mortalRecords) Query(ctx context.Context) ([]record.Stored, error) {
	r.p.mu.Lock()
	r.p.recordQueries++
	late := r.p.readDelay
	r.p.mu.Unlock()
	if err := r.p.alive(); err != nil {
		return nil, err
	}
	defer time.Sleep(late)
	return r.Store.Query(ctx)
}

func (r mortalRecords) Create(ctx context.Context, rec record.Record) (record.Stored, error) {
	if err := r.p.alive(); err != nil {
		return record.Stored{}, err
	}
	return r.Store.Create(ctx, rec)
}

func (r mortalRecords) Delete(ctx context.Context, old record.Stored) error {
	if err := r.p.alive(); err != nil {
		return err
	}
	return r.Store.Delete(ctx, old)
}

func (r mortalRecords) Replace(ctx context.Context, old record.Stored, rec record.Record) (record.Stored, error) {
	if err := r.p.alive(); err != nil {
		return record.Stored{}, err
	}
	s, err := r.Store.Replace(ctx, old, rec)
	r.p.mu.Lock()
	late := r.p.writeDelay
	r.p.mu.Unlock()
	time.Sleep(late)
	return s, err
}

// simulate makes n instances on compute-1, and three controllers without supervisors.
func simulate(t *testing.T, n int, test func(w *world), configure ...func(*novasim.Config)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, records: &store.Memory{}, running: map[string]*process{}, members: &members{view: cluster.View{
			Quorum: true, Nodes: map[string]cluster.Node{}, Supervisors: map[string]bool{}}}}
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.members.view.Nodes[node] = cluster.Node{Online: true}
		}
		cfg := novasim.Config{Hosts: []string{"compute-1", "compute-2", "compute-3"},
			RebuildTime: 5 * time.Second, MoveTime: 10 * time.Second, LandTime: 4 * time.Second, Now: time.Now,
			Instances: slices.Repeat([]novasim.Batch{{Host: "compute-1"}}, n)}
		for _, change := range configure {
			change(&cfg)
		}
		w.cloud = novasim.New(cfg)
		defer func() {
			for _, p := range w.running {
				p.stop()
				<-p.ended
			}
		}()
		test(w)
	})
}

func (w *world) must(err error) {
	if err != nil {
		w.Helper()
		w.Fatal(err)
	}
}

// start runs a supervisor on a node.
func (w *world) start(node string) *process {
	var logger *logrus.Logger
	logger, w.log = logtest.NewNullLogger()
	p := &process{ended: make(chan struct{}), onForceDown: w.onForceDown, refusedID: w.refusedID}
	policy := settings.DefaultPolicy
	policy.MaxInFlight, policy.Rules, policy.LeaveError = max(w.slots, 4), w.rules, w.leaveError
	policy.Total, policy.Reserve = cmp.Or(w.totalSlots, policy.Total), w.reserve
	configured := settings.Settings{Policy: policy, Guard: w.guard, EvacuateDelay: w.delay, ManualReturn: w.manualReturn,
		Flapping: w.flapping, HealthyDelay: w.healthyDelay, KeepOff: w.keepOff, Refence: w.refence, Reserve: w.reserve}
	o := fakes{Settings: configured, Owner: node, Records: mortalRecords{w.records, p, w.noNotifications},
		Members: w.members, Nova: mortalNova{novasim.Direct{Cloud: w.cloud}, p}, Now: time.Now, Only: w.only, Commands: w.commands,
		Log: logrus.NewEntry(logger), Coverage: w.coverage,
		Fencings: func(context.Context) ([]cluster.Fencing, error) { return w.history.orElse(w.fencings), nil }}
	if w.fakePower != nil {
		o.Power = mortalPower{w.fakePower, p}
	}
	if w.options != nil {
		w.options(&o)
	}
	p.Supervisor = supervisor.New(o.options())
	w.members.set(func(v *cluster.View) { v.Supervisors[node] = true })
	ctx, cancel := context.WithCancel(context.Background())
	p.stop = cancel
	go func() { defer close(p.ended); _ = p.Run(ctx) }()
	w.running[node] = p
	synctest.Wait() // it has looked once, and others know that it runs
	return p
}

// killController kills the supervisor of a controller, and has the cluster say that the controller was fenced.
func (w *world) killController(node string) {
	w.running[node].kill()
	w.members.set(func(v *cluster.View) { v.Nodes[node] = cluster.Node{}; delete(v.Supervisors, node) })
}

// fenceAndKillOwner has compute-1 fenced, and then the controller whose supervisor has begun to evacuate it.
func (w *world) fenceAndKillOwner() {
	w.Helper()
	w.start("ctl1")
	w.start("ctl2")
	w.fence()
	w.killController(w.awaitOwner())
}

// fence cuts the power of compute-1, and records it as fenced.
func (w *world) fence() {
	w.Helper()
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now()})
	w.must(err)
}

func (w *world) record() record.Record {
	all, err := w.records.Query(w.Context())
	w.must(err)
	r, _ := store.Find(all, "compute-1")
	return r.Record
}

// awaitRecord waits, for ten minutes of simulated time at most, until the record is as it should be.
func (w *world) awaitRecord(what string, is func(record.Record) bool) record.Record {
	w.Helper()
	for range 10 * 60 * 20 {
		if r := w.record(); is(r) {
			return r
		}
		time.Sleep(50 * time.Millisecond)
	}
	w.Fatalf("waited for the record to be %s; it is %+v", what, w.record())
	return record.Record{}
}

func (w *world) awaitOwner() string {
	w.Helper()
	return w.awaitRecord("owned, and some done", func(r record.Record) bool { return r.Owner != "" && r.Done > 2 }).Owner
}

// awaitEvacuated waits until compute-1 is evacuated. It fails unless all n instances have moved, and no harm was done.
// The record may have an owner again, which powers the host on.
func (w *world) awaitEvacuated(n int) record.Record {
	w.Helper()
	r := w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
	report := w.cloud.Report()
	for _, b := range report.Breaches {
		w.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
	}
	if r.Done != n || r.Total != n || report.Evacuated != n || report.MostAccepted > 1 {
		w.Errorf("record %+v, cloud %+v", r, report)
	}
	return r
}

func TestOneOfThreeCarriesAHostAndWritesLittle(t *testing.T) {
	simulate(t, 20, func(w *world) {
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.start(node)
		}
		w.fence()
		began := time.Now()
		r := w.awaitEvacuated(20)
		took := time.Since(began)
		if r.Gen != 1 || r.Owner != "" {
			w.Errorf("generation %d, owner %q", r.Gen, r.Owner)
		}
		if most := 4 + int(took/(5*time.Second)); w.records.Writes() > most {
			w.Errorf("%d writes in %v, at most %d were promised", w.records.Writes(), took, most)
		}
	})
}

func TestWhenTheOwnerDiesAnotherOneFollowsWithinTwoSeconds(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		w.start("ctl2")
		w.start("ctl3")
		w.running["ctl1"].kill()
		w.members.set(func(v *cluster.View) { v.Nodes["ctl1"] = cluster.Node{Unclean: true} })
		time.Sleep(time.Minute)
		if r := w.record(); r.Owner != "ctl1" || !strings.Contains(r.Status.String(), "not fenced") {
			w.Errorf("taken over from a node that may be alive, or silently not: %+v", r)
		}
		w.killController("ctl1")
		died := time.Now()
		w.awaitRecord("taken over", func(r record.Record) bool { return r.Owner == "ctl2" || r.Owner == "ctl3" })
		if took := time.Since(died); took > 2*time.Second {
			w.Errorf("taken over after %v", took)
		}
		w.awaitEvacuated(20)
	})
}

func TestAnInstanceOfTheCloneThatIsGoneIsFollowed(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		w.running["ctl1"].kill()
		w.members.set(func(v *cluster.View) { delete(v.Supervisors, "ctl1") })
		w.start("ctl2")
		w.awaitEvacuated(20)
	})
}

func TestASupervisorThatStartsAndClaimsAfterAViewKeepsItsClaim(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.must(w.operator().Hold(w.Context(), "compute-1", "an operator"))
		w.awaitRecord("left alone", func(r record.Record) bool { return r.OnHold() && r.Owner == "" })
		claimedBy := func(node string) {
			w.members.set(func(v *cluster.View) { v.Supervisors[node] = true })
			_, _, err := store.Modify(context.Background(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
				return r.Held(record.Resumed, record.Status{}, time.Now()).Claimed(node, false, time.Now()), true
			})
			w.must(err)
		}
		claimedBy("ctl3")
		time.Sleep(5 * time.Second) // ctl1 polls the cluster, because it has to know whether ctl3 lives
		w.members.mu.Lock()
		w.members.afterView = func() { claimedBy("ctl2") }
		w.members.mu.Unlock()
		time.Sleep(time.Minute)
		if r := w.record(); r.Owner != "ctl2" {
			w.Errorf("its claim was taken over: %s", r.Encode())
		}
	})
}

func TestASupervisorThatComesBackFollowsItself(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		w.running["ctl1"].kill()
		w.start("ctl1")
		w.awaitEvacuated(20)
	})
}

func TestAStopReleasesTheClaimAndLeavesNoDoubt(t *testing.T) {
	simulate(t, 20, func(w *world) {
		first := w.start("ctl1")
		w.fence()
		w.awaitOwner()
		first.stop()
		<-first.ended
		if r := w.record(); r.Owner != "" || r.Unconfirmed || r.Phase != record.Evacuating {
			w.Errorf("after a stop: %+v", r)
		}
		w.start("ctl2")
		began := time.Now()
		w.awaitEvacuated(20)
		if took := time.Since(began); took > 50*time.Second {
			w.Errorf("the next one took %v: it doubted what was answered", took)
		}
	})
}

func TestWithoutQuorumNothingIsDone(t *testing.T) {
	for name, cut := range map[string]func(m *members){
		"it was lost":                  func(m *members) { m.view.Quorum = false },
		"the cluster does not answer":  func(m *members) { m.err = errors.New("crm_mon: timed out") },
		"it was never there to be had": nil,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 20, func(w *world) {
				if cut == nil {
					w.members.view.Quorum = false
				}
				w.start("ctl1")
				w.fence()
				if cut != nil {
					w.awaitOwner()
					w.members.mu.Lock()
					cut(w.members)
					w.members.mu.Unlock()
				}
				time.Sleep(5 * time.Second)
				accepted, writes := w.accepted(), w.records.Writes()
				time.Sleep(5 * time.Minute)
				if w.accepted() != accepted || w.records.Writes() != writes {
					w.Errorf("%d evacuations and %d writes, before that %d and %d", w.accepted(), w.records.Writes(), accepted, writes)
				}
				w.members.mu.Lock()
				w.members.view.Quorum, w.members.err = true, nil
				w.members.mu.Unlock()
				w.awaitEvacuated(20)
			})
		})
	}
}

func TestANightWithoutQuorumIsAFewLinesOfLog(t *testing.T) {
	simulate(t, 4, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitRecord("sent", func(record.Record) bool { return w.accepted() == 4 })
		w.members.set(func(v *cluster.View) { v.Quorum = false })
		time.Sleep(10 * time.Hour)
		unwritten := 0
		for _, line := range w.log.AllEntries() {
			if strings.Contains(line.Message, "its record cannot be updated yet") {
				unwritten++
			}
		}
		if lines := len(w.log.AllEntries()); unwritten != 1 || lines > 20 {
			w.Errorf("%d lines, %d of them about the record", lines, unwritten)
		}
		w.members.set(func(v *cluster.View) { v.Quorum = true })
		w.awaitEvacuated(4)
	})
}

// accepted counts the evacuations that Nova took.
func (w *world) accepted() int {
	n := 0
	for _, i := range w.cloud.State().Instances {
		n += i.Accepted
	}
	return n
}

func TestTheMarkerOfOneRecordDoesNotReplaceAnother(t *testing.T) {
	for _, plugs := range [][]string{{"compute-1", "COMPUTE-1"}, {"COMPUTE-1", "compute-1"}} {
		simulateWithPower(t, 3, func(w *world, _ *fakePower) {
			w.keepOff = true
			w.cutPower("compute-1")
			for _, plug := range plugs {
				w.runOlderHook(plug, "compute-1")
				time.Sleep(time.Second)
			}
			before := w.allRecords()
			w.start("ctl1")
			time.Sleep(10 * time.Minute)
			sameID := func(a, b record.Stored) bool { return a.ID == b.ID }
			if after := w.allRecords(); !slices.EqualFunc(before, after, sameID) {
				w.Errorf("%v have become %v", before, after)
			}
		})
	}
}

func TestARecordThatIsGoneIsWrittenAgain(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		w.awaitOwner()
		w.records.Restore(nil)
		w.awaitEvacuated(20)
	})
}

func TestVanishedRecordIsRestoredAsItWas(t *testing.T) {
	for name, meanwhile := range map[string]func(w *world){
		"Nova has its witness":           func(*world) {},
		"Masakari overwrote the witness": func(w *world) { w.must(w.cloud.SetService("compute-1", nova.Disabled(nova.MasakariReason))) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 20, func(w *world) {
				w.start("ctl1")
				w.fence()
				w.awaitRecord("begun", func(r record.Record) bool { return r.Done > 0 })
				w.must(w.operator().Hold(w.Context(), "compute-1", "wait for me"))
				before := w.awaitRecord("released", func(r record.Record) bool { return r.Owner == "" })
				time.Sleep(time.Second)
				meanwhile(w)
				w.records.Restore(nil)
				time.Sleep(5 * time.Second)
				if after := w.record(); after != before {
					w.Errorf("before: %s\nafter: %s", before.Encode(), after.Encode())
				}
			})
		})
	}
}

func TestAHostThatIsFencedAgainStartsOver(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		// It was powered on, with its nova-compute held, and has died again.
		_, _, err := store.NotePowerOn(w.Context(), w.records, "compute-1", "", time.Now())
		w.must(err)
		w.fence()
		r := w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		report := w.cloud.Report()
		if r.Gen != 2 || report.Running != 20 || len(report.Breaches) > 0 || report.MostAccepted > 1 {
			w.Errorf("record %+v, cloud %+v", r, report)
		}
	})
}

// A round passes over a record that has a claim. That claim ends while the round is still at another record.
func TestARecordWhoseClaimEndsDuringARoundIsClaimedAgain(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.noNotifications = true
		w.only = func(r record.Record) bool {
			if r.Host == "compute-2" {
				time.Sleep(5 * time.Second)
			}
			return r.Host == "compute-1"
		}
		w.fence()
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-2", "", record.Stamp{At: time.Now()})
		w.must(err)
		w.start("ctl1")
		w.awaitOwner()
		first, fenced := w.record().Claim, time.Now()
		w.fence()
		w.awaitRecord("claimed again", func(r record.Record) bool { return r.Owner != "" && r.Claim != first })
		if took := time.Since(fenced); took > time.Minute {
			w.Errorf("it took %v", took)
		}
	})
}

func TestMonitorFailsWhenTheLoopIsStuck(t *testing.T) {
	simulate(t, 1, func(w *world) {
		p := w.start("ctl1")
		time.Sleep(time.Minute)
		if r := p.Handle(w.Context(), control.Request{Op: control.OpMonitor}); !r.OK || r.Node != "ctl1" {
			w.Errorf("%+v", r)
		}
		p.stop()
		<-p.ended
		time.Sleep(time.Minute)
		if r := p.Handle(w.Context(), control.Request{Op: control.OpMonitor}); r.OK || !strings.Contains(r.Error, "stuck") {
			w.Errorf("the loop stands still, and monitor says %+v", r)
		}
	})
}

func TestByHand(t *testing.T) {
	simulate(t, 5, func(w *world) {
		p := w.start("ctl1")
		began := time.Now()
		time.Sleep(time.Minute)
		ask := func(host string) string {
			hand := operator.ManualEvacuation{Nova: novasim.Direct{Cloud: w.cloud}, Records: w.records, Now: time.Now,
				Fencings: func(context.Context) ([]cluster.Fencing, error) { return w.fencings, nil }}
			if _, err := hand.Record(w.Context(), host); err != nil {
				return err.Error()
			}
			return ""
		}
		if said := ask("compute-1"); !strings.Contains(said, "is up") || !strings.Contains(said, "--fence compute-1") {
			w.Errorf("a host that is up: %s", said)
		}
		if said := ask("compute-9"); !strings.Contains(said, "compute-1, compute-2, compute-3") {
			w.Errorf("a host that is unknown: %s", said)
		}
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		time.Sleep(2 * time.Minute) // until Nova finds out
		if said := ask("compute-1"); !strings.Contains(said, "nothing proves that it is off") || !strings.Contains(said, "--i-have-powered-it-off") {
			w.Errorf("a host that is silent: %s", said)
		}
		w.fencings = append(w.fencings, cluster.Fencing{Target: "compute-1", Completed: began})
		if said := ask("compute-1"); !strings.Contains(said, "nothing proves") {
			w.Errorf("a host that was fenced before its last heartbeat: %s", said)
		}
		w.fencings = append(w.fencings, cluster.Fencing{Target: "compute-1", Completed: time.Now(), Failed: true})
		if said := ask("compute-1"); !strings.Contains(said, "nothing proves") {
			w.Errorf("a host whose fencing has failed: %s", said)
		}
		w.fencings = append(w.fencings, cluster.Fencing{Target: "compute-1", Completed: time.Now(), MayRun: true})
		if said := ask("compute-1"); !strings.Contains(said, "nothing proves") {
			w.Errorf("a host that may have answered when it was to be fenced: %s", said)
		}
		w.fencings = append(w.fencings, cluster.Fencing{Target: "compute-1", Completed: time.Now()})
		if said := ask("compute-1"); said != "" {
			w.Errorf("a host that is down: %s", said)
		}
		w.awaitRecord("owned", func(r record.Record) bool { return r.Owner == "ctl1" })
		if said := ask("compute-1"); said != "" || w.record().Gen != 1 {
			w.Errorf("once more while it is under way: %s, %+v", said, w.record())
		}
		w.awaitEvacuated(5)
		time.Sleep(time.Second) // the supervisor's next poll of the records
		status := p.Handle(w.Context(), control.Request{Op: control.OpStatus}).Hosts
		if len(status) != 1 || status[0].Done != 5 || status[0].Phase != "evacuated" {
			w.Errorf("%+v", status)
		}
	})
}

func TestAMalformedRecordIsShownAndLeftAlone(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.records.Restore(map[string]string{"compute-9": "phase=dancing"})
		p := w.start("ctl1")
		w.fence()
		w.awaitEvacuated(5)
		status := p.Status()
		if len(status) != 2 || status[1].Host != "compute-9" || status[1].Phase != "malformed" {
			w.Errorf("%+v", status)
		}
	})
}

// An operator lowers max_in_flight because the API is slow, and restarts the supervisors. The previous owner had more
// requests on their way than the new one ever has.
func TestTheOwnersOwnSettingsSayHowManyMayBeOnTheirWay(t *testing.T) {
	simulate(t, 80, func(w *world) {
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{RebuildTime: "60s"}))
		}
		w.slots = 64
		first := w.start("ctl1")
		first.delay(25 * time.Second)
		w.fence()
		time.Sleep(5 * time.Second)
		first.stop()
		<-first.ended
		if r := w.record(); r.Owner != "ctl1" {
			w.Errorf("it gave the claim back with requests on their way: %s", r.Encode())
		}
		w.slots = 16
		w.start("ctl1")
		time.Sleep(20 * time.Minute)
		if r := w.cloud.Report(); r.MostAccepted != 1 || r.Evacuated != 80 || len(r.Breaches) > 0 {
			w.Errorf("%+v", r)
		}
	})
}

// An operator holds and resumes the evacuation within a minute, while requests wait for a token. A request that is
// still in this process when the evacuation is held is not sent any more.
func TestARequestThatWaitsForItsTokenIsNotSentAfterTheEnd(t *testing.T) {
	simulate(t, 20, func(w *world) {
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{RebuildTime: "60s"}))
		}
		p := w.start("ctl1")
		p.mu.Lock()
		p.loginTime = 55 * time.Second
		p.mu.Unlock()
		w.fence()
		time.Sleep(4 * time.Second)
		w.must(w.operator().Hold(w.Context(), "compute-1", "let me look"))
		time.Sleep(10 * time.Second)
		if n := w.accepted(); n != 0 {
			w.Errorf("%d were sent without a token", n)
		}
		time.Sleep(time.Minute)
		if n := w.accepted(); n != 0 {
			w.Errorf("%d were sent while it was held", n)
		}
		p.mu.Lock()
		p.loginTime = 0
		p.mu.Unlock()
		w.must(w.operator().Resume(w.Context(), "compute-1"))
		w.awaitEvacuated(20)
	})
}

// The hook ran on a controller whose clock is half an hour fast.
func TestAFencingThatLiesInTheFutureIsCarriedAtOnceAndNamed(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.guard = settings.Guard{Share: 50}
		w.start("ctl1")
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now().Add(30 * time.Minute), By: "ctl9"})
		w.must(err)
		began := time.Now()
		r := w.awaitEvacuated(5)
		if took := time.Since(began); took > time.Minute || r.Done != 5 {
			w.Errorf("evacuated after %v: %s", took, r.Encode())
		}
		if !slices.ContainsFunc(w.log.AllEntries(), func(e *logrus.Entry) bool {
			return strings.Contains(e.Message, "by the clock of ctl9, which is") && strings.Contains(e.Message, "ahead of that of this machine")
		}) {
			w.Error("nobody was told that the clocks are apart")
		}
	})
}

// A Pacemaker cluster for each rack, and one Nova for all.
func TestWhatAnotherClusterCarriesIsLeftToIt(t *testing.T) {
	for _, c := range []struct {
		name    string
		witness record.NovaMarker
		nodes   []string // the remote nodes of this cluster
		ours    bool
	}{
		{"claimed on another cluster's controller", record.NovaMarker{Claim: "rack2-ctl1/c2wfoqo0/20"}, []string{"compute-2"}, false},
		{"recorded by another cluster's hook", record.NovaMarker{Node: "rack2-node-1"}, []string{"compute-2"}, false},
		{"claimed by one of ours", record.NovaMarker{Claim: "ctl3/c2wfoqo0/20"}, nil, true},
		{"claimed in a shell on one of ours", record.NovaMarker{Claim: "shell@ctl3/c2wfoqo0/20"}, nil, true},
		{"recorded by our hook, under the node's own name", record.NovaMarker{}, []string{"compute-1"}, true},
		{"recorded by our hook, under a name of its map", record.NovaMarker{Node: "node-1"}, []string{"node-1"}, true},
		{"claimed on a controller that is none any more", record.NovaMarker{Claim: "ctl9/c2wfoqo0/20"}, []string{"compute-1"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 5, func(w *world) {
				w.members.set(func(v *cluster.View) {
					for _, node := range c.nodes {
						v.Nodes[node] = cluster.Node{Remote: true}
					}
				})
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				c.witness.Gen, c.witness.Since = 1, time.Now()
				w.must(novasim.Direct{Cloud: w.cloud}.ForceDown(w.Context(), w.service(), c.witness.DisabledReason()))
				w.start("ctl1")
				time.Sleep(10 * time.Minute)
				if sent := w.accepted() > 0; sent != c.ours || (w.record().Host != "") != c.ours {
					w.Errorf("sent %v, %+v", sent, w.record())
				}
				named := 0
				for _, e := range w.log.AllEntries() {
					if strings.Contains(e.Message, "nova-evac of another cluster has forced this host down") {
						named++
					}
				}
				if c.ours && named > 0 || !c.ours && named != 1 {
					w.Errorf("named %d times", named)
				}
			})
		})
	}
}
