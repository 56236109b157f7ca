// Package reconnect keeps Pacemaker from fencing healthy compute hosts when a controller dies.
//
// A controller sends each monitor of a remote node in two TCP segments. If it dies between them,
// pacemaker-remoted before 3.0 waits 60 s for the second one, and serves nobody meanwhile. The next
// controller's start of the connection fails after 5 s, and Pacemaker fences the host.
//
// Each supervisor therefore probes the hosts of a lost controller. If a host's kernel answers and its
// pacemaker-remoted does not, the supervisor pauses the connection: it makes it unmanaged, under a rule
// that expires. Pacemaker then neither connects to the host, nor fences it, nor moves its resources.
// No fencing is reported, and no transition waits. If a pause comes too late, the host is fenced.
package reconnect

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// Limit is the longest pause, from the moment at which the loss of the controller is noticed. It covers
	// the 60 s of pacemaker-remoted (pcmk__read_remote_message), and the cleanup on a busy cluster.
	Limit = 80 * time.Second
	// blockedAfter is how long pacemaker-remoted may take to answer, which usually takes a millisecond.
	// It has to be well below the 5 s after which the start of a connection fails.
	blockedAfter = time.Second

	// urgentTick is the poll interval while a connection may have to be paused, and for timing.AlertSettling after an
	// alert: corosync may show a loss a moment later. pausedTick is the interval while one is paused.
	urgentTick, pausedTick = 250 * time.Millisecond, 2 * time.Second
	// idleTick is the poll interval of the membership where alerts arrive, noAlertsTick where none do.
	idleTick, noAlertsTick = 5 * time.Minute, time.Second
)

// Cluster is what a Watcher needs of corosync and Pacemaker. No method but CleanUp may depend on
// pacemaker-controld, which stands still while it connects to a blocked host.
type Cluster interface {
	Membership(ctx context.Context) (cluster.Membership, error)
	// CIB returns the whole CIB, with its status.
	CIB(ctx context.Context) ([]byte, error)
	// BeingFenced names the nodes whose fencing is in progress.
	BeingFenced(ctx context.Context) ([]string, error)
	// Pause makes a host's connection unmanaged until a time, and Resume ends that. Both are idempotent.
	Pause(ctx context.Context, host string, until time.Time) error
	Resume(ctx context.Context, host string) error
	// CleanUp has Pacemaker forget the failures of a host's connection on a controller.
	CleanUp(ctx context.Context, host, controller string) error
}

// Watcher pauses and resumes connections. All supervisors run one, so that it works whichever
// controller dies. They need no agreement: what one does twice, or after another, changes nothing.
type Watcher struct {
	cluster Cluster
	log     *logrus.Entry
	now     func() time.Time
	probe   func(ctx context.Context, address string) probe

	alerts  chan struct{}
	alerted atomic.Pointer[time.Time] // when the latest alert came; nil if alerts do not arrive

	members []string
	// active is true from the start, and from each loss of a controller, until no host needs attention.
	active bool
	hosts  map[string]*watched
}

// watched is a host that has lost its controller.
type watched struct {
	probe
	until time.Time // the end of the pause that it may get; zero if it has had one
}

// New makes a Watcher.
func New(c Cluster, log *logrus.Entry) *Watcher {
	names := cluster.NewResolver(time.Now)
	return &Watcher{
		cluster: c, log: log, now: time.Now,
		probe:  func(ctx context.Context, address string) probe { return startProbe(ctx, names, address) },
		alerts: make(chan struct{}, 1), active: true, hosts: map[string]*watched{},
	}
}

// Alerted notes that Pacemaker has sent an alert, which may be about a lost controller. It does not block.
func (w *Watcher) Alerted() {
	now := w.now()
	w.alerted.Store(&now)
	select {
	case w.alerts <- struct{}{}:
	default:
	}
}

// Run watches until ctx ends. Pauses outlast it: another supervisor ends them, or they expire.
func (w *Watcher) Run(ctx context.Context) {
	failing := false
	for ctx.Err() == nil {
		next, err := w.poll(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			w.log.Warnf("if a controller fails, the compute hosts connected to it may be fenced too: %v", err)
		}
		failing = err != nil
		due := time.After(next)
		select { // alerts come in bursts, and must not set the pace
		case <-time.After(urgentTick):
		case <-ctx.Done():
		}
		select {
		case <-due:
		case <-w.alerts:
		case <-ctx.Done():
		}
	}
}

// poll does what is due, and returns the time until the next poll.
func (w *Watcher) poll(ctx context.Context) (time.Duration, error) {
	m, err := w.cluster.Membership(ctx)
	if err != nil {
		return noAlertsTick, err
	}
	alerted := w.alerted.Load()
	recent := alerted != nil && w.now().Sub(*alerted) < timing.AlertSettling
	if slices.ContainsFunc(w.members, func(id string) bool { return !slices.Contains(m.IDs, id) }) {
		w.active = true
		w.forget(func(h *watched) bool { return h.state() != unanswered })
		if !recent && w.alerted.CompareAndSwap(alerted, nil) { // somebody may have removed the alert
			alerted = nil
		}
	}
	w.members = m.IDs
	switch {
	case w.active && m.Quorum:
		return w.tend(ctx, m)
	case recent:
		return urgentTick, nil
	case alerted == nil:
		return noAlertsTick, nil
	}
	return idleTick, nil
}

// tend takes each connection one step further, and returns the time until the next poll.
func (w *Watcher) tend(ctx context.Context, m cluster.Membership) (time.Duration, error) {
	cib, err := w.cluster.CIB(ctx)
	if err != nil {
		return noAlertsTick, err
	}
	s, err := parseState(cib, m.IDs)
	if err != nil {
		return noAlertsTick, err
	}
	due := map[step][]connection{}
	for _, c := range s.connections {
		if w.hosts[c.host] == nil && (c.orphaned || c.paused()) {
			w.hosts[c.host] = &watched{w.probe(ctx, c.address), w.now().Add(Limit)}
		}
		if h := w.hosts[c.host]; h != nil {
			if c.paused() {
				h.until = time.Time{} // one pause for each loss, whichever supervisor has made it
			}
			step := nextStep(c, h.state(), h.age(), h.until, w.now())
			due[step] = append(due[step], c)
		}
	}
	errs := []error{w.pause(ctx, due[pause], s.unfenced)}
	for _, c := range due[cleanUp] {
		for _, controller := range c.failedOn {
			errs = append(errs, w.cluster.CleanUp(ctx, c.host, controller))
		}
	}
	for _, c := range due[resume] {
		errs = append(errs, w.resume(ctx, c.host))
	}
	delete(due, done)
	if len(due) == 0 {
		w.active = false
		w.forget(func(*watched) bool { return true })
	}
	if len(due) == 1 && due[stayPaused] != nil {
		return pausedTick, nil
	}
	return urgentTick, errors.Join(errs...)
}

// pause pauses connections, but not before the fencing of the lost controllers has begun:
// a change of the configuration makes Pacemaker's scheduler start over, which would delay that fencing.
func (w *Watcher) pause(ctx context.Context, connections []connection, unfenced []string) error {
	if len(connections) > 0 && len(unfenced) > 0 {
		begun, err := w.cluster.BeingFenced(ctx)
		if err != nil || slices.ContainsFunc(unfenced, func(node string) bool { return !slices.Contains(begun, node) }) {
			return err
		}
	}
	var errs []error
	for _, c := range connections {
		until := w.hosts[c.host].until
		err := w.cluster.Pause(ctx, c.host, until)
		if err == nil {
			w.log.WithField("host", c.host).Warnf("the host is running, but its pacemaker_remote is still waiting "+
				"for a lost controller: its connection is unmanaged until it responds, or until %s at the latest",
				until.UTC().Format(time.RFC3339))
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (w *Watcher) resume(ctx context.Context, host string) error {
	if err := w.cluster.Resume(ctx, host); err != nil {
		return err
	}
	log := w.log.WithField("host", host)
	if w.hosts[host].state() == answered {
		log.Info("the host's pacemaker_remote responds again: its connection is managed again")
	} else {
		log.Warn("the host's pacemaker_remote has not responded: its connection is managed again, and Pacemaker " +
			"fences the host unless it can connect")
	}
	return nil
}

// forget ends the probes of some hosts, and forgets these hosts.
func (w *Watcher) forget(which func(*watched) bool) {
	maps.DeleteFunc(w.hosts, func(_ string, h *watched) bool {
		if !which(h) {
			return false
		}
		h.stop()
		return true
	})
}
