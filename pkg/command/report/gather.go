package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Nova is the part of nova.Client that a report uses.
type Nova interface {
	Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error)
	Actions(ctx context.Context, id string) ([]nova.Action, error)
	IsGuestRunning(ctx context.Context, id string) (bool, error)
	Skew() nova.Skew
}

const (
	// maxEvacuationGap separates fencings that only Nova's records show: two evacuations that are further apart belong
	// to different fencings.
	maxEvacuationGap = time.Hour
	// refencingLookback is how far before a repeated fencing a report looks for evacuations that were still in progress
	// at that fencing.
	refencingLookback = time.Hour
	// maxConcurrentRequests keeps a report from loading nova-api.
	maxConcurrentRequests = 4
)

// Gather queries Nova for the facts of a fencing. service is the host's nova-compute.
func Gather(ctx context.Context, n Nova, service nova.Service, f Fencing, now func() time.Time) (Facts, error) {
	return gather(ctx, n, service, f, now, maxConcurrentRequests)
}

// gather is Gather with a limit for the concurrent requests.
func gather(
	ctx context.Context, n Nova, service nova.Service, f Fencing, now func() time.Time, limit int,
) (Facts, error) {
	facts := Facts{Fencing: f, Service: service, Skew: n.Skew(), Now: now(), Servers: map[string]nova.Server{},
		Actions: map[string][]nova.EvacuateAction{}, ActionLogs: map[string][]nova.Action{}, GuestOff: map[string]bool{}}
	later, err := facts.fetchEvacuations(ctx, n)
	if err != nil || facts.Fencing.Since.IsZero() && len(facts.Migrations) == 0 {
		return facts, err
	}
	onHost, err := n.Servers(ctx, service.Host)
	if err != nil {
		return facts, err
	}
	if err := facts.fetchInstances(ctx, n, onHost, later, limit); err != nil {
		return facts, err
	}
	facts.Now = now()
	return facts, nil
}

// window returns the period whose evacuations belong to the fencing, by Nova's clock. A zero time is no limit.
func (f Facts) window() (since, until time.Time) {
	if !f.Fencing.Since.IsZero() || len(f.Migrations) > 0 {
		at, _ := f.fencedAt()
		since = at.Add(-timing.ClockMargin)
	}
	if f.Fencing.Superseded {
		until = f.toNovaClock(f.Fencing.Until)
	}
	return since, until
}

// fetchEvacuations sets Migrations, and completes Fencing from Nova's records where the host has no record. It returns
// the evacuation records of later fencings.
func (f *Facts) fetchEvacuations(ctx context.Context, n Nova) (later []nova.Migration, err error) {
	since, _ := f.window()
	from := since
	if f.Fencing.Gen > 1 && !since.IsZero() {
		from = since.Add(-refencingLookback)
	}
	all, err := n.Evacuations(ctx, f.Service.Host, from) // newest first
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(m nova.Migration) bool {
		return m.Source != f.Service.Host || m.Created.Before(since) && endedBefore(m, since)
	})
	f.correctStaleJournal(all)
	if _, until := f.window(); !until.IsZero() {
		for len(all) > 0 && all[0].Created.After(until) {
			later, all = append(later, all[0]), all[1:]
		}
	}
	f.Migrations = all
	if f.Fencing.Since.IsZero() {
		var guessed bool
		if f.Migrations, guessed = lastOutage(all); guessed {
			f.Gaps = append(f.Gaps, fmt.Sprintf(gapOlderEvacuations, maxEvacuationGap))
		}
		f.useFencingHistory()
	}
	return later, nil
}

// correctStaleJournal handles a fencing that Nova shows and the journal lacks, because this machine's supervisor did not
// run then. The journal's last fencing is dropped, or marked as superseded if it was selected by its number.
func (f *Facts) correctStaleJournal(all []nova.Migration) {
	old := f.Fencing
	if old.Record != nil || old.Superseded || old.Since.IsZero() || len(all) == 0 {
		return
	}
	last, _ := lastOutage(all)
	next := last[len(last)-1].Created.Add(-clockOffset(f.Skew))
	stale := next.After(old.Until)
	if old.Until.IsZero() {
		stale = lastRestart(all).After(f.toNovaClock(old.Since))
	}
	switch {
	case stale && old.ByNumber:
		f.Fencing.Superseded, f.Fencing.Until = true, cmp.Or(old.Until, next.Add(-timing.ClockMargin))
	case stale:
		f.Fencing = Fencing{Here: old.Here, History: old.History, MayBeSpared: old.MayBeSpared,
			Verifications: old.Verifications, FencingFailed: old.FencingFailed}
	}
}

// lastOutage returns the evacuation records of the host's last outage, from records that are newest first. guessed is
// true if only maxEvacuationGap separates them from the older ones.
func lastOutage(all []nova.Migration) (last []nova.Migration, guessed bool) {
	restart := lastRestart(all)
	for n := 1; n < len(all); n++ {
		next := all[n-1].Created
		// A record that was completed after next proves that the host was still down then, as during a long hold.
		stillDown := func(m nova.Migration) bool { return m.Status == nova.StatusCompleted && m.Updated.After(next) }
		switch {
		case all[n].Created.Before(restart):
			return all[:n], false
		case next.Sub(all[n].Created) > maxEvacuationGap && !slices.ContainsFunc(all[n:], stillDown):
			return all[:n], true
		}
	}
	return all, false
}

// lastRestart returns when the host's nova-compute last started before the newest of the records, or zero if they do not
// show that. Each start marks the host's evacuation records as completed.
func lastRestart(all []nova.Migration) (at time.Time) {
	for _, m := range all {
		if m.Status == nova.StatusCompleted && m.Updated.Before(all[0].Created) && m.Updated.After(at) {
			at = m.Updated
		}
	}
	return at
}

// endedBefore reports whether an evacuation had ended before the time at.
func endedBefore(m nova.Migration, at time.Time) bool {
	return m.Status != nova.StatusAccepted && m.Status != nova.StatusPreMigrating && m.Updated.Before(at)
}

// useFencingHistory sets Fencing.Since to the last fencing in the cluster's history that shortly precedes the first
// evacuation. If no instance was evacuated, it takes the last fencing of all.
func (f *Facts) useFencingHistory() {
	if f.Fencing.MayBeSpared && len(f.Migrations) == 0 {
		return
	}
	for _, at := range f.Fencing.History {
		if n := len(f.Migrations); n > 0 {
			if before := f.Migrations[n-1].Created.Add(timing.ClockMargin).Sub(at); before < 0 || before >= maxEvacuationGap {
				continue
			}
		}
		if at.After(f.Fencing.Since) {
			f.Fencing.Since = at
		}
	}
}

// fetchInstances sets the facts of each instance that was on the host when it was fenced. The candidates are those in
// Migrations or in the journal, those that are on the host now, and those that a later fencing has evacuated.
func (f *Facts) fetchInstances(
	ctx context.Context, n Nova, onHost []nova.Server, later []nova.Migration, limit int,
) error {
	all := map[string]*candidate{}
	of := func(id string) *candidate {
		if all[id] == nil {
			all[id] = &candidate{id: id}
		}
		return all[id]
	}
	for _, s := range onHost {
		of(s.ID).server, of(s.ID).onHost = s, true
	}
	for _, m := range f.Migrations { // newest first, so the oldest is assigned last
		of(m.Instance).firstAttempt = m.Created
	}
	for _, m := range later {
		of(m.Instance).laterAttempt = m.Created
	}
	for _, e := range f.Fencing.Events {
		if e.Instance != "" {
			of(e.Instance).isJournaled = true
		}
	}
	for _, id := range f.Fencing.Instances {
		of(id).isJournaled = true
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for _, c := range all {
		group.Go(func() error { return c.fetch(ctx, n, *f) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		c := all[id]
		f.ActionsErr = cmp.Or(f.ActionsErr, c.actionsErr)
		switch {
		case c.deleted, c.arrivedLater:
			continue
		case c.onHost, c.firstAttempt.IsZero():
			f.OnHost = append(f.OnHost, c.server)
		default:
			f.Servers[id] = c.server
		}
		f.Actions[id], f.ActionLogs[id], f.GuestOff[id] = c.evacuations, c.log, c.guestOff
	}
	return nil
}

// candidate is an instance that may have been on the host when it was fenced.
type candidate struct {
	id     string
	onHost bool
	// isJournaled is true if the fencing's owner has seen it on the host, or a stored report has it.
	isJournaled bool
	// firstAttempt and laterAttempt are the starts of its first evacuation from the host after this fencing, and after
	// a later one. Each is zero if there was none.
	firstAttempt, laterAttempt time.Time

	server      nova.Server
	evacuations []nova.EvacuateAction
	log         []nova.Action
	actionsErr  error

	deleted, arrivedLater, guestOff bool
}

// fetch queries Nova for what the report needs of one instance.
func (c *candidate) fetch(ctx context.Context, n Nova, f Facts) error {
	if !c.onHost {
		err := withRetries(func() (err error) { c.server, err = n.Server(ctx, c.id); return err })
		if c.deleted = errors.Is(err, nova.ErrNotFound); c.deleted {
			return nil
		}
		if err != nil {
			return err
		}
	}
	switch err := c.fetchActions(ctx, n, f); {
	case errors.Is(err, nova.ErrRefused):
		c.actionsErr = err
	case err != nil && !errors.Is(err, nova.ErrNotFound):
		return err
	}
	if f.mayHaveNewInstances() && c.firstAttempt.IsZero() && !c.isJournaled {
		fenced, _ := f.fencedAt()
		c.arrivedLater = c.arrivedAfter(fenced.Add(timing.ClockMargin))
	}
	// Until its first power sync, Nova shows a guest as active that the fencing has powered off. The record is kept until
	// those guests run. Without an answer from the hypervisor, Nova's state counts.
	if state := c.server.VMState; f.Fencing.Record != nil && f.hostReturned() && c.onHost && !c.arrivedLater &&
		(state == "active" || state == "paused") {
		running, err := n.IsGuestRunning(ctx, c.id)
		c.guestOff = err == nil && !running
	}
	return nil
}

// fetchActions sets evacuations and log, each only if the report will use it.
func (c *candidate) fetchActions(ctx context.Context, n Nova, f Facts) error {
	attempted := !c.firstAttempt.IsZero()
	if attempted || !f.mayHaveNewInstances() {
		since, until := f.window()
		if attempted && c.firstAttempt.Before(since) {
			since = c.firstAttempt.Add(-timing.ClockMargin) // it was in progress when the host was fenced again
		}
		err := withRetries(func() (err error) { c.evacuations, err = n.EvacuateActions(ctx, c.id, since); return err })
		if err != nil {
			c.evacuations = nil
			return err
		}
		c.evacuations = slices.DeleteFunc(c.evacuations,
			func(a nova.EvacuateAction) bool { return !until.IsZero() && a.Started.After(until) })
	}
	evacuated := slices.ContainsFunc(c.evacuations, func(a nova.EvacuateAction) bool {
		return !a.Failed && !a.Finished.IsZero()
	})
	mayHaveBeenStopped := c.server.VMState == "stopped" || f.Fencing.Record == nil
	hasWaited := !evacuated && f.mayHaveNewInstances()
	if mayHaveBeenStopped || hasWaited || f.Fencing.Gen > 1 {
		return withRetries(func() (err error) { c.log, err = n.Actions(ctx, c.id); return err })
	}
	return nil
}

// placingActions are the actions that put an instance on a host.
var placingActions = []string{"create", "evacuate", "live-migration", "migrate", "resize", "unshelve"}

// arrivedAfter reports whether the instance came to the host after the time at. Nova does not record where an instance
// was, so one that remained and has since moved away and back counts, too.
func (c *candidate) arrivedAfter(at time.Time) bool {
	if c.actionsErr != nil {
		return c.onHost && c.server.Launched.After(at)
	}
	return slices.ContainsFunc(c.log, func(a nova.Action) bool {
		afterDeparture := !c.laterAttempt.IsZero() && a.Started.After(c.laterAttempt.Add(-timing.ClockMargin))
		return slices.Contains(placingActions, a.Name) && a.Started.After(at) && !afterDeparture
	})
}

// stoppedAfterArrival reports whether an instance was stopped only after its evacuation. actions are newest first.
// evacuations is how many of their evacuate actions belong to the report.
func stoppedAfterArrival(actions []nova.Action, evacuations int) bool {
	last, first := slices.IndexFunc(actions, func(a nova.Action) bool { return a.Name == "evacuate" }), -1
	for n, a := range actions {
		if a.Name == "evacuate" && evacuations > 0 {
			evacuations--
			first = n
		}
	}
	return last >= 0 && history.StoppedLast(actions[:last]) && !history.StoppedLast(actions[first+1:])
}

// withRetries makes a request up to three times while Nova is unreachable. Nova is busiest just after an evacuation,
// and one timeout among many requests must not fail the report.
func withRetries(request func() error) error {
	err := request()
	for range 2 {
		if !nova.IsUnreachable(err) {
			break
		}
		err = request()
	}
	return err
}
