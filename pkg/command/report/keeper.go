package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// keepInterval is how often a Keeper looks whether it has something to write. That takes no query.
	keepInterval = 5 * time.Second
	// watchInterval is how often it writes down that it is watching. A power cut makes up to so much more count as missed.
	watchInterval = time.Minute
	// passInterval is the least time between two passes over the outages, so that a series of events costs one report.
	passInterval = 20 * time.Second
	// scanInterval is the most. Such a pass finds the evacuations of other tools.
	scanInterval = time.Hour
	// maxYield is for how long after a fencing its evacuation has Nova to itself. One that waits for an operator must
	// not keep the other outages out of the history.
	maxYield = 30 * time.Minute
)

// Keeper writes a controller's history. Nothing waits for it, and it asks Nova about one instance at a time. It begins
// no report during an evacuation's first half hour.
type Keeper struct {
	Dir archive.Dir
	// StateDir has the journal.
	StateDir string
	// Controller is the name of this machine.
	Controller string
	// Snapshot returns the supervisor's state, and ProjectNames the names that it knows, by ID. Neither makes a query.
	Snapshot     func() status.Snapshot
	ProjectNames func() map[string]string
	// Sources reads what a report needs. The Keeper sets their Archives.
	Sources func(context.Context) (Sources, error)
	Log     *logrus.Entry

	// isUncopied and isUnkept are set by an event, until the journal's copy and the outages have it.
	isUncopied, isUnkept atomic.Bool
	// watchErr and outagesErr are the errors of the last writes of each kind.
	watchErr, outagesErr atomic.Pointer[error]

	// mu guards the rest, and the files other than the outages.
	mu    sync.Mutex
	watch archive.Watch
	// current is the period in which the supervisor has been watching until now. It is zero while it does not.
	current archive.Span
	// isLoaded is true once watch is read. written is when it was last stored.
	isLoaded bool
	written  time.Time
}

// OnJournaled tells that the journal has a new event. It never blocks.
func (k *Keeper) OnJournaled(e event.Event) {
	k.isUncopied.Store(true)
	if e.Gen > 0 || e.IsVerification() {
		k.isUnkept.Store(true)
	}
}

// Trouble returns why the history cannot be written, or nil. It never blocks.
func (k *Keeper) Trouble() error {
	for _, err := range []*error{k.outagesErr.Load(), k.watchErr.Load()} {
		if err != nil && *err != nil {
			return *err
		}
	}
	return nil
}

// Run writes the history until ctx ends. Call Flush afterwards.
func (k *Keeper) Run(ctx context.Context) {
	k.load()
	var passes sync.WaitGroup
	defer passes.Wait()
	passes.Go(func() { k.keepOutages(ctx) })
	var failures loop.FailureLog
	for range loop.Every(ctx, keepInterval, loop.Immediately) {
		failures.Observe(k.keepWatch(watchInterval), k.Log, "the history cannot be written")
	}
}

// Flush stores the journal and the watched periods up to now. It blocks for as long as the disk does.
func (k *Keeper) Flush() { _ = k.keepWatch(0) }

// load reads what earlier supervisors have watched. The first one takes over the journal, which may be of 0.9.0.
func (k *Keeper) load() {
	k.mu.Lock()
	defer k.mu.Unlock()
	var err error
	if k.watch, err = k.Dir.Watch(); err != nil {
		k.Log.Warnf("reports will count the time until now as missed: %v", err)
	}
	k.watch.Controller, k.isLoaded = k.Controller, true
	k.isUncopied.Store(true)
	if k.watch.Kept != (archive.Span{}) {
		k.isUnkept.Store(true) // for what has happened while no supervisor ran here
		return
	}
	begin := time.Now().UTC()
	events, _, _ := k.Dir.Journal(k.StateDir) // keepWatch reports any error
	if len(events) > 0 {
		begin = timing.Earlier(begin, events[0].Time)
		k.isUnkept.Store(true)
	}
	k.watch.Kept = archive.Span{From: begin, To: begin}
}

// keepWatch copies the journal if it has changed. It stores the watched periods if that was not done within maxAge.
func (k *Keeper) keepWatch(maxAge time.Duration) (err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.isLoaded {
		return nil
	}
	now := time.Now()
	hasBegun := k.noteWatching(now.UTC())
	if k.isUncopied.Swap(false) {
		saveErr, readErr := k.Dir.CopyJournal(k.StateDir)
		k.isUncopied.CompareAndSwap(false, saveErr != nil)
		err = cmp.Or(saveErr, readErr)
	} else if !hasBegun && now.Sub(k.written) < maxAge {
		return k.Trouble()
	}
	if err == nil { // otherwise a reboot would lose events of a time that counts as watched
		w := k.watch
		if k.current != (archive.Span{}) {
			w.Periods = append(slices.Clone(w.Periods), k.current)
		}
		err = k.Dir.SaveWatch(w)
	}
	k.written = now
	k.watchErr.Store(&err)
	return err
}

// noteWatching extends the current period, ends it, or begins one. It returns true for the last.
func (k *Keeper) noteWatching(now time.Time) (hasBegun bool) {
	s := k.Snapshot()
	isWatching := !s.NoQuorum && !s.Unread.Has(status.SourceRecords, status.SourceCluster)
	hasStalled := now.Sub(k.current.To).Abs() > watchInterval // or its clock was set
	if k.current != (archive.Span{}) && (!isWatching || hasStalled) {
		k.watch.Periods, k.current = append(k.watch.Periods, k.current), archive.Span{}
	}
	if !isWatching {
		return false
	}
	hasBegun = k.current == archive.Span{}
	k.current = archive.Span{From: cmp.Or(k.current.From, now), To: now}
	return hasBegun
}

// isEvacuating reports whether an evacuation needs Nova.
func (k *Keeper) isEvacuating() bool {
	return slices.ContainsFunc(k.Snapshot().Hosts, func(h status.Host) bool {
		isUnderWay := h.Phase == record.Fenced || h.Phase == record.Evacuating
		return isUnderWay && time.Since(h.Since) < maxYield
	})
}

// errYielded ends a pass because an evacuation has begun.
var errYielded = errors.New("an evacuation is in progress")

// keepOutages makes a pass whenever one is due, until ctx ends.
func (k *Keeper) keepOutages(ctx context.Context) {
	var failures loop.FailureLog
	earliest, next := time.Now(), time.Now().Add(scanInterval)
	for range loop.Every(ctx, keepInterval, loop.AfterInterval) {
		isDue := k.isUnkept.Load() && !time.Now().Before(earliest) || !time.Now().Before(next)
		if !isDue || k.isEvacuating() {
			continue
		}
		k.isUnkept.Store(false)
		wait, err := k.pass(ctx)
		earliest, next = time.Now().Add(passInterval), time.Now().Add(wait)
		if ctx.Err() == nil && !errors.Is(err, errYielded) {
			failures.Observe(err, k.Log, "the history lacks an outage")
		}
	}
}

// refreshDelay returns how long after its report an open outage needs another one, even without an event. The delay
// grows with the outage, so that one of a day costs about 30 reports.
func refreshDelay(r Report) time.Duration {
	return max(watchInterval, r.Generated.Sub(r.Fenced)/4)
}

// pass stores each outage that the history lacks, or that has changed. It returns when the next pass is due.
func (k *Keeper) pass(ctx context.Context) (wait time.Duration, err error) {
	k.mu.Lock()
	kept := k.watch.Kept
	k.mu.Unlock()
	began := time.Now().UTC()
	from, err := k.Sources(ctx)
	if err != nil {
		return watchInterval, err
	}
	from.Archives, from.Gaps = []archive.Dir{k.Dir}, nil
	from.Cloud = keepersCloud{from.Cloud, k}
	s, err := NewSite(ctx, from, "")
	if err != nil {
		return watchInterval, err
	}
	s.concurrency, s.watches = 1, []archive.Watch{{Kept: kept}}
	unkept, err := s.unkeptEvacuations(ctx, span{from: kept.To})
	if err != nil {
		return watchInterval, err
	}
	wait = scanInterval
	remaining := func(o Report) time.Duration { return refreshDelay(o) - s.toNovaClock(s.Now()).Sub(o.Generated) }
	within := span{from: s.toNovaClock(kept.To).Add(-restartWindow)}
	var askErr, saveErr error
	for _, host := range s.hostsIn(within, unkept) {
		service, isClear := s.serviceOf(host)
		if !isClear {
			continue
		}
		all, err := s.outagesIn(ctx, service, within, unkept[service.Host], isRefreshDue(remaining))
		if err != nil {
			askErr = cmp.Or(askErr, fmt.Errorf("host %s: %w", host, err))
		}
		for _, o := range all {
			if o.isNew || len(o.files) > 1 {
				saveErr = cmp.Or(saveErr, o.save(k.Dir))
			}
			if !o.Finished && o.Report.isGrowing() {
				wait = min(wait, max(remaining(o.Report), passInterval))
			}
		}
		if ctx.Err() != nil || errors.Is(err, errYielded) {
			break
		}
	}
	for _, gap := range s.Gaps {
		k.Log.Warnf("reports will lack %s", gap)
	}
	horizon, pruneErr := k.Dir.Prune(archive.MaxSize, time.Now())
	saveErr = cmp.Or(saveErr, pruneErr)
	k.outagesErr.Store(&saveErr)
	if err = cmp.Or(saveErr, askErr); err != nil {
		began, wait = kept.To, watchInterval
	}
	k.noteKept(horizon, began)
	return wait, err
}

// isRefreshDue returns whether a Keeper asks Nova about an open outage of which the journal has no news. A host that is
// only kept off changes nothing.
func isRefreshDue(remaining func(Report) time.Duration) func(kept) bool {
	return func(o kept) bool { return o.Report.isGrowing() && remaining(o.Report) <= 0 }
}

// noteKept notes that the history has all outages until a time, except those up to horizon, which it has deleted.
func (k *Keeper) noteKept(horizon, until time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.watch.Kept = archive.Span{From: timing.Later(k.watch.Kept.From, horizon), To: until}
	k.watch.Periods = slices.DeleteFunc(k.watch.Periods, func(p archive.Span) bool { return p.To.Before(horizon) })
	for n, p := range k.watch.Periods {
		k.watch.Periods[n].From = timing.Later(p.From, horizon)
	}
	if k.current != (archive.Span{}) {
		k.current.From = timing.Later(k.current.From, horizon)
	}
	k.written = time.Time{}
}

// keepersCloud is the cloud as a Keeper uses it.
type keepersCloud struct {
	Cloud
	keeper *Keeper
}

// Evacuations is the request with which each report begins. It fails while an evacuation is in progress.
func (c keepersCloud) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	if c.keeper.isEvacuating() {
		return nil, errYielded
	}
	return c.Cloud.Evacuations(ctx, host, since)
}

// ProjectNames does not ask Keystone again.
func (c keepersCloud) ProjectNames(context.Context) (map[string]string, error) {
	return c.keeper.ProjectNames(), nil
}
