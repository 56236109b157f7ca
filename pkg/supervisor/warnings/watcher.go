// Package warnings finds what operators should know although no recovery waits for them: the machines that have failed
// recently, the controllers that are down, and the hosts outside the cluster. No decision depends on it.
//
//	Nova's evacuation records ------------------.
//	the records, the cluster's members -> seen -+-> Findings -> status.Sources
//	the note of acknowledged failures ----------+
//	Nova's services and instances --> outside --'
//
// Every supervisor's process runs a Watcher. Nova's records show the same failures to all of them. A failure without an
// evacuation is known only to those that have seen it.
package warnings

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// roundInterval is how often the site is looked at. Most rounds send no query.
	roundInterval = 5 * time.Second
	// queryInterval is the least time between two queries of one kind.
	queryInterval = 3 * roundInterval
)

// Nova is what a Watcher reads. *nova.Client implements it.
type Nova interface {
	RecentEvacuations(ctx context.Context, within time.Duration) ([]nova.Migration, error)
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	Skew() nova.Skew
}

// Site is what a supervisor knows without a query.
type Site struct {
	Records []record.Stored
	// Directory has Nova's last list of services. It is empty while Nova does not answer.
	Directory hostname.Directory
	// Census is nil without a cluster.
	Census *status.Census
	// Controllers are the full members that are no compute hosts. It is nil unless the cluster is known to have quorum.
	Controllers map[string]cluster.Node
	// Fencings are those that have cut the power of a controller.
	Fencings []history.ControllerFencing
	// Departures is valid once the census is no longer starting.
	Departures cluster.Departures
	// MismatchedBMCs is that of status.Warnings.
	MismatchedBMCs []string
	// Rank is the number of live supervisors that come before this one by name.
	Rank int
}

// Options are the settings and dependencies of a Watcher.
type Options struct {
	settings.Settings
	Nova Nova
	Site func() Site
	// Windows reads the maintenance windows.
	Windows func(context.Context) ([]record.Disarmed, error)
	// Notes has the operators' acknowledgements.
	Notes Notes
	// StateDir keeps the failures that were seen across a restart of the supervisor.
	StateDir string
	Now      func() time.Time
	Log      *logrus.Entry
}

// Findings is what a Watcher or a survey has found.
type Findings struct {
	// Unstable are the entries of the hosts that keep failing.
	Unstable []status.Host
	Warnings status.Warnings
	Unread   status.Unread
}

// Watcher keeps the Findings. Create one with New, and call Run once.
type Watcher struct {
	Options
	findings atomic.Pointer[Findings]

	evacuations      evacuations
	seen             seen
	outside          outside
	acknowledgements acknowledgements
	suspects         suspects
	held             held
}

// New returns a Watcher that is ready to Run.
func New(o Options) *Watcher {
	w := &Watcher{Options: o}
	w.evacuations = evacuations{nova: o.Nova, flappingTime: o.Flapping.Within, now: o.Now}
	w.seen, w.acknowledgements = newSeen(o), acknowledgements{notes: o.Notes, now: o.Now}
	w.outside = outside{nova: o.Nova, ignored: o.IgnoredOutsideHosts, now: o.Now}
	w.findings.Store(&Findings{Unread: status.Unread{status.SourceFailures, status.SourceOutside}})
	return w
}

// Findings returns the result of the last round. It does not block. The caller must not modify it.
func (w *Watcher) Findings() Findings { return *w.findings.Load() }

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	if err := w.seen.load(); err != nil {
		w.Log.Warnf("status may lack failures from before this start: %v", err)
	}
	var subscription sync.WaitGroup
	defer subscription.Wait()
	subscription.Go(func() { w.Notes.Subscribe(ctx, w.acknowledgements.onNotification) })
	var seenFails, noteFails, evacuationsFail, outsideFails loop.FailureLog
	for range loop.Every(ctx, roundInterval, loop.Immediately) {
		site := w.Site()
		seenErr := w.seen.observe(ctx, site)
		w.acknowledgements.renew(ctx)
		w.publish(site) // Nova may hang, as after the death of a controller
		w.evacuations.renew(ctx, site.Records)
		w.outside.renew(ctx, site)
		w.held = w.held.renew(ctx, w.Nova, site, w.Now)
		w.suspects = w.suspects.renew(ctx, w.Nova, w.Findings().Warnings.Series)
		if ctx.Err() != nil {
			return
		}
		seenFails.Observe(seenErr, w.Log, "note a failure for status")
		noteFails.Observe(w.acknowledgements.err, w.Log, "read which failures are acknowledged")
		evacuationsFail.Observe(w.evacuations.err, w.Log, "look for hosts that keep failing")
		outsideFails.Observe(w.outside.err, w.Log, "look for instances outside the cluster")
		w.publish(site)
	}
}

func (w *Watcher) publish(site Site) {
	past := w.seen.past()
	past.Acknowledged = w.acknowledgements.value
	found := w.evacuations.findings(site.Census, past)
	found.Warnings.DeadControllers, found.Warnings.OfflineControllers = w.seen.absentControllers(site.Controllers)
	found.Warnings.Outside, found.Warnings.MismatchedBMCs = w.outside.hosts(site.Census), site.MismatchedBMCs
	found.Unread = found.Unread.With(status.SourceOutside, site.Census != nil && !w.outside.isRead())
	found.Warnings.OnHeldHosts = w.held.instances()
	w.suspects.describe(&found.Warnings.Series)
	w.findings.Store(&found)
}

// Survey returns the failures of a census's hosts that Nova's records show.
func Survey(
	ctx context.Context, n Nova, notes Notes, census *status.Census, flappingTime time.Duration, now func() time.Time,
) Findings {
	a := acknowledgements{notes: notes, now: now}
	a.renew(ctx)
	e := evacuations{nova: n, flappingTime: flappingTime, now: now}
	e.renew(ctx, nil)
	return e.findings(census, status.Past{Acknowledged: a.value})
}

// period returns for how long a failure matters.
func period(flappingTime time.Duration) time.Duration { return max(flappingTime, status.FailedWithin) }
