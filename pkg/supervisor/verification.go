package supervisor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/loop"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/verify"
)

// This file runs the verification of evacuated instances. It has no owner: every supervisor follows every host, and
// merges its results with the stored ones. The first supervisor by name does the work. Each following one is half a
// minute later, and so finds nothing left to do unless those before it are dead, cut off or of an older version.

const (
	// verificationWriteInterval is the minimum interval between writes of results that are not new findings.
	verificationWriteInterval = 15 * time.Second
	// verificationLinger is how long a finished verification stays in the store, so that every supervisor journals it.
	verificationLinger = 30 * time.Second
)

// verifier is the state of the verification loop.
type verifier struct {
	s       *Supervisor
	tracker verify.Tracker
	turns   loop.Turns
	hosts   map[string]*verifiedHost // by the names of their records
	// stored is the store's content as of the record cache's read number reads, and storedAt is when it last changed.
	stored   map[string]verify.Verification
	storedAt time.Time
	reads    int
	// unsavedSince is when a result was first found missing from the store; zero if none is.
	unsavedSince time.Time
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
}

// evacuationStage changes whenever instances may have arrived without an owner being at work any longer.
type evacuationStage struct {
	known, recorded bool
	phase           record.Phase
	claim           string
}

// verifyArrivals verifies evacuated instances until ctx ends.
func (s *Supervisor) verifyArrivals(ctx context.Context) {
	v := &verifier{s: s, hosts: map[string]*verifiedHost{}, reads: -1}
	v.tracker = verify.Tracker{Nova: s.VerificationCloud, Timeout: s.VerifyTimeout, Now: s.Now,
		OnUnverified: func(host string, err error) {
			s.Log.WithField("host", host).Debugf("an instance is not verified: %v", err)
		}}
	var failures loop.FailureLog
	for range loop.Every(ctx, watchInterval, loop.AfterInterval) {
		err := v.round(ctx)
		if ctx.Err() != nil { // after a long round, the next one is due too
			return
		}
		failures.Observe(err, s.Log, "verify the evacuated instances")
	}
}

func (v *verifier) round(ctx context.Context) error {
	if err := v.load(ctx); err != nil {
		return err
	}
	if v.s.VerifyTimeout == 0 { // nobody would recheck or delete what an earlier configuration has left
		return v.deleteOne(ctx, slices.Sorted(maps.Keys(v.stored)))
	}
	v.noteRecords()
	v.publish()
	if len(v.hosts) == 0 {
		return nil
	}
	maxAge := idlePollInterval
	if slices.ContainsFunc(v.tracker.All(), func(one verify.Verification) bool { return one.Count(verify.Starting) > 0 }) {
		maxAge = busyPollInterval // no alert reports that the first supervisor was stopped
	}
	view, err := v.s.view(ctx, maxAge)
	if err != nil || !view.Quorum {
		return err
	}
	v.turns.Rank = supervisorsBefore(v.s.Owner, view)
	pollErr := v.poll(ctx)
	if err := v.load(ctx); err != nil { // a poll takes seconds
		return err
	}
	v.publish()
	return errors.Join(pollErr, v.save(ctx), v.deleteOne(ctx, v.finish()))
}

// load rereads the store if the CIB has changed, and merges what has changed there.
func (v *verifier) load(ctx context.Context) error {
	_, reads := v.s.cache.lastRead()
	if reads == v.reads {
		return nil
	}
	all, err := v.s.Verifications.Verifications(ctx)
	if err != nil {
		return err
	}
	stored := map[string]verify.Verification{}
	for _, one := range all {
		stored[one.Host] = one
		if before, known := v.stored[one.Host]; !known || before.Encode() != one.Encode() {
			v.storedAt = v.s.Now()
			v.tracker.Track(one)
			v.host(one.Host)
		}
	}
	v.stored, v.reads = stored, reads
	return nil
}

// isCurrent rereads the store, and reports whether it was as last read. A supervisor that has missed the notifications of
// some changes would otherwise overwrite another one's findings.
func (v *verifier) isCurrent(ctx context.Context) (bool, error) {
	before := v.stored
	v.reads = -1
	if err := v.load(ctx); err != nil {
		return false, err
	}
	return maps.EqualFunc(before, v.stored, func(a, b verify.Verification) bool { return a.Encode() == b.Encode() }), nil
}

func (v *verifier) host(name string) *verifiedHost {
	if v.hosts[name] == nil {
		v.hosts[name] = &verifiedHost{seen: v.s.Now(), stage: evacuationStage{known: true}}
	}
	return v.hosts[name]
}

// noteRecords updates the hosts from their records. No instance has left a host that was never claimed.
func (v *verifier) noteRecords() {
	for _, h := range v.hosts {
		h.stage, h.active = evacuationStage{known: true}, false
	}
	for _, r := range v.s.cache.all() {
		if r.Err == nil && (r.Claim != "" || v.hosts[r.Host] != nil) {
			h := v.host(r.Host)
			h.record, h.seen = r.Record, v.s.Now()
			h.stage, h.active = evacuationStage{true, true, r.Phase, r.Claim}, r.Unfinished() && (r.Owner != "" || r.Total > 0)
		}
	}
}

// pollInterval returns how often the host is polled, or 0 if its results cannot change.
func (h *verifiedHost) pollInterval(results verify.Verification) time.Duration {
	switch {
	case h.active, h.stage != h.listed, results.Count(verify.Starting) > 0:
		return verify.PollInterval
	// Even a record without an owner or counts may have rebuilds under way: those that an earlier owner has requested.
	case h.stage.recorded && h.record.Unfinished(), results.Open():
		return verify.RecheckInterval
	}
	return 0
}

// poll polls the hosts that are due.
func (v *verifier) poll(ctx context.Context) error {
	delay := v.turns.Delay()
	var due []string
	for _, name := range slices.Sorted(maps.Keys(v.hosts)) {
		h := v.hosts[name]
		interval := h.pollInterval(v.tracker.Get(name))
		if interval > 0 && v.s.Now().Sub(h.polled) >= interval+delay-watchInterval/2 { // rounds are not exactly watchInterval apart
			due, h.polled = append(due, name), v.s.Now()
		}
	}
	due, err := v.identify(ctx, due)
	failed := v.tracker.Poll(ctx, due, delay)
	for _, name := range due {
		if h := v.hosts[name]; failed[name] == nil {
			h.listed = h.stage
		}
		err = cmp.Or(err, failed[name])
	}
	return err
}

// identify begins to track those of the hosts that are new, and returns all that are tracked. Nothing is evacuated
// under a record that matches no single host in Nova.
func (v *verifier) identify(ctx context.Context, hosts []string) ([]string, error) {
	untracked := func(name string) bool { return v.tracker.Get(name).Host == "" }
	if !slices.ContainsFunc(hosts, untracked) {
		return hosts, nil
	}
	services, err := v.s.Nova.Services(ctx)
	cloud := v.s.cloud(services)
	for _, name := range hosts {
		if err != nil || !untracked(name) {
			continue
		}
		h := v.hosts[name]
		m := cloud.Of(h.record)
		if m.State != hostname.Unique {
			h.listed = h.stage
			continue
		}
		since := v.s.serviceFencingTime(h.record, m.Service).ArrivalsSince()
		v.tracker.Track(verify.Verification{Host: name, Source: m.Service.Host, Since: since.UTC().Truncate(time.Second)})
	}
	return slices.DeleteFunc(hosts, untracked), err
}

// publish makes the results available to status and to the observer.
func (v *verifier) publish() {
	all := v.tracker.All()
	v.s.verifications.Store(&all)
	if v.s.Observer != nil {
		v.s.Observer.OnVerifications(all)
	}
}

// save stores the verifications that have changed. Only new findings are written at once: like an evacuation's progress,
// the other results yield to Pacemaker's scheduler.
func (v *verifier) save(ctx context.Context) error {
	var changed []verify.Verification
	urgent, now := false, v.s.Now()
	for _, ours := range v.tracker.All() {
		theirs, isStored := v.stored[ours.Host]
		needed := isStored || ours.Open() || len(ours.Results) > 0 && v.hosts[ours.Host].stage.recorded
		if needed && ours.Encode() != theirs.Encode() && v.turns.IsOurTurn(ours.Host, theirs.Encode(), now) {
			changed = append(changed, ours)
			urgent = urgent || ours.Count(verify.NeedsLook) > theirs.Count(verify.NeedsLook)
		}
	}
	if len(changed) == 0 {
		v.unsavedSince = time.Time{}
		return nil
	}
	v.unsavedSince = cmp.Or(v.unsavedSince, now)
	if !urgent && now.Sub(v.unsavedSince) < maxProgressDelay &&
		(now.Sub(v.storedAt) < verificationWriteInterval || !v.s.cache.reserveWrite(now)) {
		return nil
	}
	if err := v.s.ensureQuorum(ctx); err != nil {
		return err
	}
	if current, err := v.isCurrent(ctx); !current {
		return err // the next round writes the merged results
	}
	v.reads, v.unsavedSince = -1, time.Time{}
	if err := v.s.Verifications.PutVerifications(ctx, changed); err != nil {
		return err
	}
	return v.load(ctx) // before the next poll, whose results the stored ones must not replace
}

// finish forgets the hosts that have returned to service and have no open result. It returns those of them whose
// verification this supervisor has to delete first.
func (v *verifier) finish() (stored []string) {
	now := v.s.Now()
	for _, name := range slices.Sorted(maps.Keys(v.hosts)) {
		h := v.hosts[name]
		unlisted := h.stage != h.listed && now.Sub(h.seen) < verify.Retention
		if h.stage.recorded || unlisted || v.tracker.Get(name).Open() {
			continue
		}
		theirs, isStored := v.stored[name]
		switch {
		case !isStored:
			v.tracker.Forget(name)
			delete(v.hosts, name)
			v.turns.Forget(name)
		case !theirs.Open() && now.Sub(v.storedAt) >= verificationLinger+v.turns.Delay():
			stored = append(stored, name)
		}
	}
	return stored
}

// deleteOne deletes the verification of the first of the hosts, if the scheduler has had its time.
func (v *verifier) deleteOne(ctx context.Context, hosts []string) error {
	if len(hosts) == 0 || !v.s.cache.reserveWrite(v.s.Now()) {
		return nil
	}
	if err := v.s.ensureQuorum(ctx); err != nil {
		return err
	}
	v.reads = -1
	return v.s.Verifications.DeleteVerification(ctx, hosts[0])
}
