// Package verifier runs the verification of started guests, which package verify defines. It has no owner: every
// supervisor follows every host, and merges its results with the stored ones. The first supervisor by name does the
// work. Each following one is half a minute later, and so finds nothing left to do unless those before it are dead or
// cut off. Only a guest that was started without an evacuation is verified by whoever has started it.
package verifier

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// roundInterval is the interval between rounds.
	roundInterval = 5 * time.Second
	// busyViewMaxAge is the maximum age of the cluster view while guests are starting, because no alert reports that the
	// first supervisor was stopped. idleViewMaxAge applies otherwise.
	busyViewMaxAge, idleViewMaxAge = 10 * time.Second, 5 * time.Minute
	// writeInterval is the minimum interval between writes of results that are not new findings. After maxWriteDelay they
	// are written even if Pacemaker's scheduler has not had its time.
	writeInterval, maxWriteDelay = 15 * time.Second, 90 * time.Second
	// linger is how long a finished verification stays in the store, so that every supervisor journals it.
	linger = 30 * time.Second
)

// State is what the verifier needs of the supervisor in which it runs.
type State interface {
	// CachedRecords returns the records as last read, and Reads how often they were read. A change of the CIB causes a
	// read.
	CachedRecords() []record.Stored
	Reads() int
	// View returns a view of the cluster that is no older than maxAge.
	View(ctx context.Context, maxAge time.Duration) (cluster.View, error)
	// Rank returns how many live supervisors come before this one.
	Rank(view cluster.View) int
	// EnsureQuorum returns an error unless this node may write.
	EnsureQuorum(ctx context.Context) error
	// ReserveWrite reports whether Pacemaker's scheduler has had its time since the last write. If so, it counts a write.
	ReserveWrite() bool
	// Directory returns the means to find a record's host among Nova's services.
	Directory(services []nova.Service) hostname.Directory
	// FencingTime returns when r's host, which has the given service, was fenced.
	FencingTime(r record.Record, service nova.Service) history.FencingTime
}

// Options are the dependencies of a Verifier.
type Options struct {
	State State
	Store store.Verifications
	// Services lists Nova's compute services, and Nova answers the queries about instances.
	Services func(ctx context.Context) ([]nova.Service, error)
	Nova     verify.Nova
	// Timeout is how long a started guest may show no sign of life. With zero, only the disks are judged.
	Timeout time.Duration
	// Rules say whether the operator has accepted that local disks are replaced.
	Rules rules.Set
	// Prover is the supervisor's, and StorageOf returns what it knows of the storage of a record's host.
	Prover    *verify.Prover
	StorageOf func(record.Record) record.Storage
	// Reset is as in verify.Tracker. host is the name of a record.
	Reset func(ctx context.Context, host, instance string) verify.ResetState
	// OnResults receives all verifications every few seconds. It must not block.
	OnResults func([]verify.Verification)
	// OnRestartWorks is verify.Restarts.OnWorking. It must not block.
	OnRestartWorks func(verify.Result)
	Now            func() time.Time
	Log            *logrus.Entry
}

// Verifier verifies the guests that nova-evac starts. Create one with New, and call Run once.
type Verifier struct {
	Options
	tracker verify.Tracker
	turns   loop.Turns
	hosts   map[string]*verifiedHost // by the names of their records
	// stored is the store's content by key, as of the record cache's read number reads. storedAt is when the verification
	// of an evacuation last changed there.
	stored   map[string]verify.Verification
	storedAt time.Time
	reads    int
	// unsavedSince is when a result was first found missing from the store; zero if none is.
	unsavedSince time.Time

	// starts are those that restarts has yet to get.
	startsMu        sync.Mutex
	starts          []start
	restarts        verify.Restarts
	restartTurns    loop.Turns
	restartsSavedAt time.Time
}

// verifiedHost is a host whose evacuated instances are being verified, or were while it still has a record.
type verifiedHost struct {
	// record is the last record that was seen; zero if only a stored verification was.
	record record.Record
	// stage is how far the evacuation is now, and listed how far it was when Nova's evacuations were last listed.
	stage, listed evacuationStage
	// active is true while the host is being evacuated. Rebuilds also continue during a hold.
	active bool
	// seen is when the host was first seen, or last had a record. polled is the time of its last poll.
	seen, polled time.Time
	// gaveUpDisks is true if any state of the record has had a waiver, which ends when the host is back.
	gaveUpDisks bool
	// storage is all that was known of it before the host could start again.
	storage record.Storage
}

// evacuationStage changes whenever instances may have arrived without an owner being at work any longer.
type evacuationStage struct {
	known, recorded bool
	phase           record.Phase
	claim           string
}

// New returns a verifier that is ready to Run.
func New(o Options) *Verifier {
	v := &Verifier{Options: o, hosts: map[string]*verifiedHost{}, reads: -1}
	v.tracker = verify.Tracker{Nova: o.Nova, Timeout: o.Timeout, Now: o.Now, Rules: o.Rules, Reset: o.Reset,
		GaveUpDisks: func(host string) bool { return v.host(host).gaveUpDisks },
		HasMarked:   func(host string) bool { return v.host(host).storage.HasMarked() },
		OnUnverified: func(host string, err error) {
			o.Log.WithField("host", host).Debugf("an instance is not verified: %v", err)
		}}
	v.restarts = verify.Restarts{Nova: o.Nova, Timeout: o.Timeout, Now: o.Now, OnJudged: v.logJudged,
		OnWorking: o.OnRestartWorks}
	return v
}

// Run verifies guests until ctx ends.
func (v *Verifier) Run(ctx context.Context) {
	var failures loop.FailureLog
	for range loop.Every(ctx, roundInterval, loop.AfterInterval) {
		err := v.round(ctx)
		if ctx.Err() != nil { // after a long round, the next one is due too
			return
		}
		failures.Observe(err, v.Log, "verify the instances")
	}
}

func (v *Verifier) round(ctx context.Context) error {
	if err := v.load(ctx); err != nil {
		return err
	}
	v.noteRecords()
	v.noteProofs()
	v.noteStarts()
	v.OnResults(v.all())
	if len(v.hosts) == 0 && v.restarts.IsIdle() {
		return nil
	}
	maxAge := idleViewMaxAge
	if slices.ContainsFunc(v.tracker.All(), func(one verify.Verification) bool { return one.Count(verify.Starting) > 0 }) {
		maxAge = busyViewMaxAge
	}
	view, err := v.State.View(ctx, maxAge)
	if err != nil || !view.Quorum {
		return err
	}
	v.turns.Rank = v.State.Rank(view)
	v.restartTurns.Rank = v.turns.Rank
	pollErr := v.poll(ctx)
	v.restarts.Poll(ctx, v.turns.Delay())
	if err := v.load(ctx); err != nil { // a poll takes seconds
		return err
	}
	v.OnResults(v.all())
	return errors.Join(pollErr, v.save(ctx), v.saveRestarts(ctx), v.deleteOne(ctx, v.finish()))
}

func (v *Verifier) host(name string) *verifiedHost {
	if v.hosts[name] == nil {
		v.hosts[name] = &verifiedHost{seen: v.Now(), stage: evacuationStage{known: true}}
	}
	return v.hosts[name]
}

// noteRecords updates the hosts from their records. No instance has left a host that was never claimed. The record of a
// later boot, which may be kept for months, has nothing to do with the host's evacuation.
func (v *Verifier) noteRecords() {
	for _, h := range v.hosts {
		h.stage, h.active = evacuationStage{known: true}, false
	}
	for _, r := range v.State.CachedRecords() {
		if r.Err == nil && (r.Claim != "" || v.hosts[r.Host] != nil && !r.IsReboot()) {
			h := v.host(r.Host)
			if r.ID != h.record.ID { // another outage
				h.gaveUpDisks, h.storage = false, record.Storage{}
			}
			if r.HoldsGate() || r.Storage.HasMarked() {
				h.storage = h.storage.With(v.StorageOf(r.Record))
			}
			h.gaveUpDisks = h.gaveUpDisks || r.Waiver.Given
			h.record, h.seen = r.Record, v.Now()
			h.stage, h.active = evacuationStage{true, true, r.Phase, r.Claim},
				r.Unfinished() && (r.Owner != "" || r.Total > 0)
		}
	}
}

// pollInterval returns how often the host is polled, or 0 if its results cannot change. expectsNews is true if
// an instance may change although its result is final, or it has none.
func (h *verifiedHost) pollInterval(results verify.Verification, expectsNews bool) time.Duration {
	switch {
	case h.active, h.stage != h.listed, results.Count(verify.Starting) > 0, results.HasUnjudgedDisks(),
		results.AwaitsProofs():
		return verify.PollInterval
	// Even a record without an owner or counts may have rebuilds in progress: those that an earlier owner has requested.
	case h.stage.recorded && (h.record.Unfinished() || expectsNews), results.Open():
		return verify.RecheckInterval
	case len(results.DiskWarnings()) > 0: // they expire
		return verify.RecheckInterval
	}
	return 0
}

// poll polls the hosts that are due.
func (v *Verifier) poll(ctx context.Context) error {
	delay := v.turns.Delay()
	var due []string
	for _, name := range slices.Sorted(maps.Keys(v.hosts)) {
		h := v.hosts[name]
		expectsNews := v.tracker.ExpectsLateRequests(name) || v.tracker.ExpectsErrors(name)
		interval := h.pollInterval(v.tracker.Get(name), expectsNews)
		// Rounds are not exactly roundInterval apart.
		if interval > 0 && v.Now().Sub(h.polled) >= interval+delay-roundInterval/2 {
			due, h.polled = append(due, name), v.Now()
		}
	}
	due, err := v.identify(ctx, due)
	failed := v.tracker.Poll(ctx, due, delay)
	for _, name := range due {
		if failed[name] == nil {
			failed[name] = v.prove(ctx, name)
		}
		v.Prover.NotePoll(v.tracker.Get(name), failed[name])
		if h := v.hosts[name]; failed[name] == nil {
			h.listed = h.stage
		}
		err = cmp.Or(err, failed[name])
	}
	v.noteProofs()
	return err
}

// prove seeks the proofs that a host's arrivals still lack.
func (v *Verifier) prove(ctx context.Context, name string) error {
	h, results := v.hosts[name], v.tracker.Get(name)
	if !results.NeedsProver(h.storage.HasMarked()) {
		return nil
	}
	subject := verify.Subject{
		Verification: results, Storage: h.storage,
		Rules: settings.Policy{Rules: v.Rules}.For(h.record).Rules,
	}
	subject.Rules.GivesUpDisks = h.gaveUpDisks
	_, err := v.Prover.Prove(ctx, subject)
	return err
}

// noteProofs takes over the proofs that any loop of this supervisor has found.
func (v *Verifier) noteProofs() {
	for _, found := range v.Prover.Found() {
		v.tracker.TrackProofs(found)
		v.host(found.Host)
	}
}

// identify begins to track those of the hosts that are new, and returns all that are tracked. Nothing is evacuated
// under a record that matches no single host in Nova.
func (v *Verifier) identify(ctx context.Context, hosts []string) ([]string, error) {
	untracked := func(name string) bool { return v.tracker.Get(name).Host == "" }
	if !slices.ContainsFunc(hosts, untracked) {
		return hosts, nil
	}
	services, err := v.Services(ctx)
	directory := v.State.Directory(services)
	for _, name := range hosts {
		if !untracked(name) {
			continue
		}
		if err != nil { // a supervisor may start during an outage of Nova
			v.Prover.NotePoll(verify.Verification{Host: name}, err)
			continue
		}
		h := v.hosts[name]
		m := directory.Of(h.record)
		if m.State != hostname.Unique {
			h.listed = h.stage
			continue
		}
		since := v.State.FencingTime(h.record, m.Service).ArrivalsSince()
		v.tracker.Track(verify.Verification{Host: name, Source: m.Service.Host, Since: since.UTC().Truncate(time.Second)})
	}
	return slices.DeleteFunc(hosts, untracked), err
}
