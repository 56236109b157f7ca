package parking

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Cluster writes what parking keeps in the CIB. cluster.Parking implements it, and has the contracts.
type Cluster interface {
	CanUnpark(ctx context.Context, view cluster.View) (bool, error)
	Park(ctx context.Context, node string) error
	Unpark(ctx context.Context, node string, c cluster.Connection) error
	SetAway(ctx context.Context, node string, away bool) error
}

// State is what a Keeper shares with its supervisor.
type State interface {
	// View returns a view of the cluster that is no older than maxAge, and newer than the last alert.
	View(ctx context.Context, maxAge time.Duration) (cluster.View, error)
	// ReceivesAlerts reports whether the cluster's alerts reach this process.
	ReceivesAlerts() bool
	// Probe probes the nodes that are the keys of a map concurrently.
	Probe(ctx context.Context, nodes map[string]string) (map[string]cluster.ProbeResult, error)
	// EnsureQuorum returns an error unless this node has quorum.
	EnsureQuorum(ctx context.Context) error
}

// Options are the dependencies of a Keeper.
type Options struct {
	State      State
	Cluster    Cluster
	Disarmings store.Disarmings
	Notes      store.Notes
	Coverage   func(ctx context.Context) (cluster.Coverage, error)
	Fencings   func(ctx context.Context) ([]cluster.Fencing, error)
	Lists      cluster.Lists
	// AnnouncesDepartures reports whether a node is known to have the compute package. It must not block.
	AnnouncesDepartures func(node string) bool
	Now                 func() time.Time
	Log                 *logrus.Entry
}

const (
	// reactionTime is the delay between a change and the next poll. It lets the first requests of an evacuation go first.
	reactionTime = time.Second
	// pollInterval is the least time between two polls, and the interval between probes. Pacemaker needs several starts
	// of 20 seconds each before it fences a host.
	pollInterval = 4 * time.Second
	// noAlertsInterval and idleInterval are the longest times between two reads of the CIB, without and with alerts.
	noAlertsInterval, idleInterval = 15 * time.Second, 5 * time.Minute
)

// Keeper parks the hosts that have left cleanly without parking themselves, and unparks all that are back. It never
// waits for Nova. Every supervisor runs one; what one does twice, or after another, changes nothing.
type Keeper struct {
	Options
	wake loop.Wakeup
	// changedAt is when the cluster was last known to have changed, in Unix nanoseconds.
	changedAt atomic.Int64
	// roster is that of the last read.
	roster atomic.Pointer[Roster]
	// unparked is the result of Unparked.
	unparked atomic.Pointer[[]string]

	// Only the goroutine of Run uses the following fields.

	// nodes are the compute hosts as they were at readAt, which is zero if they have to be read again.
	nodes  []node
	readAt time.Time
	// strayMarks are the nodes that are marked as away, and have been removed from the cluster.
	strayMarks []string
	departures cluster.Departures
	view       cluster.View
	published  map[cluster.NodeList]publishedList
}

// NewKeeper returns a Keeper that is ready to run.
func NewKeeper(o Options) *Keeper {
	k := &Keeper{Options: o, wake: make(loop.Wakeup, 1), published: map[cluster.NodeList]publishedList{}}
	k.unparked.Store(new([]string))
	k.roster.Store(&Roster{})
	return k
}

// Roster returns the Roster as the Keeper has last read it. It does not block.
func (k *Keeper) Roster() Roster { return *k.roster.Load() }

// OnChange signals that the cluster's configuration or a resource may have changed. It does not block.
func (k *Keeper) OnChange() {
	k.changedAt.Store(k.Now().UnixNano())
	k.wake.Signal()
}

// Run polls until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var failures loop.FailureLog
	for ctx.Err() == nil {
		if err := k.poll(ctx); ctx.Err() == nil {
			failures.Observe(err, k.Log, "check which hosts have to be parked")
		}
		if !loop.Sleep(ctx, pollInterval) || k.isStale() || slices.ContainsFunc(k.nodes, node.isPending) {
			continue
		}
		select {
		case <-k.wake:
			loop.Sleep(ctx, reactionTime)
		case <-time.After(k.maxAge() - k.Now().Sub(k.readAt)):
		case <-ctx.Done():
		}
	}
}

func (k *Keeper) maxAge() time.Duration {
	if k.State.ReceivesAlerts() {
		return idleInterval
	}
	return noAlertsInterval
}

// isStale reports whether the cluster has to be read again. Only the controller that runs an action gets an alert of
// its end, and an alert may come before the CIB shows its cause.
func (k *Keeper) isStale() bool {
	settledAt := time.Unix(0, k.changedAt.Load()).Add(timing.AlertSettling)
	isOld := k.readAt.Before(settledAt) || k.Now().Sub(k.readAt) >= k.maxAge()
	return isOld || slices.ContainsFunc(k.nodes, node.isInFlux)
}

// poll takes the steps that are due. It writes only on what it has just read.
func (k *Keeper) poll(ctx context.Context) error {
	select {
	case <-k.wake: // this poll sees what has happened
	default:
	}
	fresh := k.isStale()
	if err := k.observe(ctx, fresh); err != nil {
		return err
	}
	listErr := k.publishLists(ctx) // it must not keep a host from being parked
	return errors.Join(listErr, k.work(ctx, fresh))
}

// work takes the steps that the last observation has found. fresh is true if that has read the cluster.
func (k *Keeper) work(ctx context.Context, fresh bool) error {
	if !k.hasWork() {
		return nil
	}
	if !fresh {
		if err := k.observe(ctx, true); err != nil || !k.hasWork() {
			return err
		}
	}
	if err := k.State.EnsureQuorum(ctx); err != nil {
		return err
	}
	var errs []error
	for _, n := range k.nodes {
		errs = append(errs, k.take(ctx, n))
	}
	for _, name := range k.strayMarks {
		errs = append(errs, k.Cluster.SetAway(ctx, name, false))
	}
	errs = append(errs, k.noteDepartures(ctx)) // last: the write starts a transition, which tries each unparked host
	k.readAt = time.Time{}
	return errors.Join(errs...)
}

// dueDepartures returns the note with the nodes that are out by intent, and without those that have been removed.
func (k *Keeper) dueDepartures() cluster.Departures {
	var names []string
	noted := k.departures.Nodes()
	for _, n := range k.nodes {
		if n.isOutByIntent() || slices.Contains(noted, n.name) {
			names = append(names, n.name)
		}
	}
	return cluster.DeparturesOf(names)
}

func (k *Keeper) noteDepartures(ctx context.Context) error {
	due := k.dueDepartures()
	if due == k.departures {
		return nil
	}
	err := k.Notes.ReplaceNote(ctx, cluster.DeparturesNote, string(k.departures), string(due))
	if errors.Is(err, store.ErrConflict) { // another supervisor was faster, and the next poll sees its value
		return nil
	}
	return err
}

func (k *Keeper) hasWork() bool {
	isDue := func(n node) bool { return n.nextStep() != nothing }
	hasNotes := len(k.strayMarks) > 0 || k.dueDepartures() != k.departures
	return k.view.Quorum && (hasNotes || slices.ContainsFunc(k.nodes, isDue))
}

// take takes a node's next step.
func (k *Keeper) take(ctx context.Context, n node) error {
	log, next := k.Log.WithField("host", n.name), n.nextStep()
	if next == park || next == markAway { // only a supervisor undoes either
		if able, err := k.Cluster.CanUnpark(ctx, k.view); !able {
			return err
		}
	}
	switch next {
	case park:
		log.Info("the host has left the cluster cleanly, or is in maintenance: it is parked, so that it is not fenced")
		return k.Cluster.Park(ctx, n.name)
	case unpark:
		log.Info("pacemaker_remote runs on the parked host: the cluster may connect to it")
		return k.Cluster.Unpark(ctx, n.name, n.connection)
	case markAway, unmarkAway:
		return k.Cluster.SetAway(ctx, n.name, next == markAway)
	}
	return nil
}

// observe probes the nodes whose next step depends on that. If reread is true, it reads the cluster first.
func (k *Keeper) observe(ctx context.Context, reread bool) error {
	if reread {
		k.readAt = time.Time{}
		if err := k.read(ctx); err != nil {
			return err
		}
	}
	for i := range k.nodes {
		k.nodes[i].now = k.Now()
	}
	results, err := k.probe(ctx)
	for _, n := range k.nodes {
		n.noteProbe(results[n.name])
	}
	return err
}

// probe repeats a failed probe that would have a host parked. The shield vouches that the host's port was closed, so
// one lost packet could have a host unparked whose pacemaker_remote is about to stop.
func (k *Keeper) probe(ctx context.Context) (map[string]cluster.ProbeResult, error) {
	results := map[string]cluster.ProbeResult{}
	for round := range cluster.MinProbes {
		probed := map[string]string{}
		for _, n := range k.nodes {
			isInDoubt := n.awaitsParking() && results[n.name] == cluster.Unreachable
			if round == 0 && n.isProbed() || isInDoubt {
				probed[n.name] = ""
			}
		}
		if len(probed) == 0 {
			break
		}
		latest, err := k.State.Probe(ctx, probed)
		maps.Copy(results, latest)
		if err != nil {
			return results, err
		}
	}
	return results, nil
}

// read renews the nodes. The view comes first: if it shows no lost controller, either the connections that follow are
// current, or that controller is fenced after now.
func (k *Keeper) read(ctx context.Context) error {
	now := k.Now()
	view, err := k.State.View(ctx, reactionTime)
	if err != nil {
		return err
	}
	coverage, err := k.Coverage(ctx)
	if err != nil {
		return err
	}
	windows, err := k.Disarmings.Disarmed(ctx)
	if err != nil {
		return err
	}
	k.roster.Store(new(RosterOf(windows, coverage)))
	memories := map[string]*memory{}
	for _, n := range k.nodes {
		memories[n.name] = n.memory
	}
	var nodes []node
	chosen := record.WithoutTrial(windows)
	for _, name := range slices.Sorted(maps.Keys(coverage.Nodes)) {
		n := node{
			memory: memories[name], name: name, state: view.Nodes[name], connection: coverage.Nodes[name].Connection,
			inMaintenance: slices.ContainsFunc(windows, func(d record.Disarmed) bool { return d.Parks && d.Host == name }),
			markedAway:    slices.Contains(coverage.Away, name), announces: k.AnnouncesDepartures(name),
			fencingOff: coverage.FencingOff, controllerLost: !view.Quorum || view.HasLostMember(), now: now,
		}
		if n.memory == nil {
			n.memory = &memory{}
		}
		_, n.isDisarmed = hostname.Disarmed(chosen, record.Record{Host: coverage.PlugOf(name), Node: name}, "")
		n.vetoes = permit.OfView(view, name) | permit.OfConnection(n.connection)
		n.noteState()
		nodes = append(nodes, n)
	}
	if err := k.addControllerFencing(ctx, view, nodes); err != nil {
		return err
	}
	k.view, k.nodes, k.readAt, k.departures = view, nodes, now, coverage.Departures
	k.strayMarks = lists.Without(coverage.Away, func(name string) bool {
		_, exists := coverage.Nodes[name]
		return exists
	})
	return nil
}

// addControllerFencing sets controllerFencedAt, if a decision depends on it.
func (k *Keeper) addControllerFencing(ctx context.Context, view cluster.View, nodes []node) error {
	if !slices.ContainsFunc(nodes, node.hasLeftCleanly) {
		return nil
	}
	fencings, err := k.Fencings(ctx)
	newest := slices.IndexFunc(fencings, func(f cluster.Fencing) bool { return !view.Nodes[f.Target].Remote })
	for i := range nodes {
		if newest >= 0 {
			nodes[i].controllerFencedAt = fencings[newest].Completed
		}
	}
	return err
}
