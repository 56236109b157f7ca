package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// facts are what a waiting gate knows after a poll.
type facts struct {
	// isKnown is true if the records or Nova have answered, and isHeld if the answer keeps the gate closed.
	isKnown, isHeld bool
	// wasInterrupted is true if the wait has ended during this poll, and an earlier poll has a result.
	wasInterrupted  bool
	needsBootRecord bool
	// trustsStamp is true if nothing suggests a fencing, and hasStamp if the gate has opened in this boot.
	trustsStamp, hasStamp bool
	// isUnknownTooLong is true if Gate.OpenIfUnknown has expired.
	isUnknownTooLong bool
	lacksMount       bool
}

// step is what a gate does after a poll.
type step int

const (
	awaitAnswer step = iota
	hold
	awaitBootRecord
	awaitMount
	giveUp
	openAsReleased
	openByStamp
	openByTimeout
)

func (s step) opens() bool { return s == openAsReleased || s == openByStamp || s == openByTimeout }

// decide does no I/O. A mount is the last step, so that a host without it still attests, and has its boot recorded.
func (f facts) decide() step {
	s := f.decideByFencing()
	if s.opens() && f.lacksMount {
		return awaitMount
	}
	return s
}

// decideByFencing ignores the mounts. The first case that applies wins.
func (f facts) decideByFencing() step {
	switch {
	case f.isKnown && f.isHeld:
		return hold
	case f.isKnown && f.needsBootRecord:
		return awaitBootRecord
	case f.isKnown:
		return openAsReleased
	case f.wasInterrupted: // the poll's error means nothing
		return giveUp
	case f.trustsStamp && f.hasStamp:
		return openByStamp
	case f.isUnknownTooLong:
		return openByTimeout
	}
	return awaitAnswer
}

// wait is what Gate.Wait carries from one poll to the next.
type wait struct {
	Gate
	guestsMayRun         bool
	unrecordedBoot       string         // the boot's name, while the gate has to wait for its record
	heldBy               *record.Stored // the record that last held the gate, at heldAt
	heldAt, unknownSince time.Time
	lastRecordHolds      bool  // no records with quorum have opened the gate since one has held it
	stampRevoked         bool  // the stamp should be gone, but could not be removed
	result               error // what Wait returns if it ends now

	missing             missingMount // as of the last poll
	hasStoppedAttesting bool         // since the gate last held

	lastMessage, lastAttestFailure string
}

// Wait blocks until nova-compute may start, and then returns nil. If ctx ends first, it returns an error that wraps
// ErrHeld, ErrUnknown or ErrNotMounted.
func (g Gate) Wait(ctx context.Context) error {
	ticker := time.NewTicker(g.PollInterval)
	defer ticker.Stop()
	g.joinDeadline, g.lastCheck = time.Now().Add(joinTimeout), new(startCheck)
	w := wait{Gate: g, unknownSince: time.Now(), guestsMayRun: g.Stamp.guestsMayRun()}
	w.lastRecordHolds = g.Stamp != nil && g.Stamp.held().isCurrent()
	if g.Boot != nil && !w.guestsMayRun {
		w.unrecordedBoot = g.Stamp.bootName()
		defer g.Boot.end(ctx)
	}
	defer g.Mounts.withdraw(ctx)
	for {
		f, state, err := w.observe(ctx)
		switch f.decide() {
		case giveUp:
			return w.result
		case openAsReleased:
			g.open(ctx, true)
			return nil
		case openByStamp:
			g.Notify(fmt.Sprintf("%v: the gate opens anyway, because it has already opened since this host booted", err))
			g.open(ctx, false)
			return nil
		case openByTimeout:
			g.Notify(fmt.Sprintf("%v: the gate opens anyway, because --open-if-unknown has expired", err))
			g.open(ctx, f.trustsStamp)
			return nil
		case awaitBootRecord:
			waits, notice := g.Boot.Poll(ctx, w.unrecordedBoot, state.view)
			w.notify(ctx, notice)
			if !waits {
				w.unrecordedBoot = ""
				continue // a supervisor may have restored a record that holds the gate
			}
			w.result, w.unknownSince = fmt.Errorf("%w: its boot has no record yet", ErrHeld), time.Now()
		case awaitMount:
			w.awaitMount(ctx, f.isKnown)
		case hold:
			w.hold(ctx, state)
		case awaitAnswer:
			w.explain(ctx, fmt.Errorf("%w: %w", ErrUnknown, err), state)
		}
		select {
		case <-ctx.Done():
			return w.result
		case <-ticker.C:
		}
	}
}

// observe polls, and removes the stamp at any sign of a fencing. The facts are valid despite an error.
func (w *wait) observe(ctx context.Context) (facts, gateState, error) {
	state, err := w.pollAndRecall(ctx)
	mayBeFenced := state.reason != "" || errors.As(err, new(suspectedFencing))
	if mayBeFenced && !w.stampRevoked {
		w.stampRevoked = !w.removeStamp()
	}
	w.missing = w.Mounts.findMissing()
	hasEnded := ctx.Err() != nil // such a poll may have missed a record
	return facts{
		isKnown: err == nil, isHeld: state.reason != "", wasInterrupted: hasEnded && w.result != nil,
		needsBootRecord:  w.unrecordedBoot != "" && w.heldBy == nil && state.bootIsUnrecorded,
		trustsStamp:      !mayBeFenced && !w.stampRevoked && !hasEnded,
		hasStamp:         w.Stamp != nil && w.Stamp.isCurrent(),
		isUnknownTooLong: w.OpenIfUnknown > 0 && time.Since(w.unknownSince) >= w.OpenIfUnknown,
		lacksMount:       w.missing.path != "",
	}, state, err
}

// pollAndRecall is poll, corrected by the records that the gate has read before.
func (w *wait) pollAndRecall(ctx context.Context) (gateState, error) {
	state, err := w.poll(ctx)
	if state.record != nil {
		w.heldBy, w.heldAt = state.record, time.Now()
	}
	if state.record != nil || state.hasStaleRecord {
		w.setLastRecordHolds(true)
	}
	areRecordsOpen := err == nil && state.isFromRecords
	wasJustHeld := w.heldBy != nil && time.Since(w.heldAt) < lostRecordDelay(w.heldBy)
	switch {
	case state.reason != "":
	case areRecordsOpen && wasJustHeld && recordLost(state.records, w.heldBy):
		state.reason = fmt.Sprintf("its record has disappeared, and may be restored within %v", lostRecordDelay(w.heldBy))
	case areRecordsOpen:
		w.setLastRecordHolds(false)
	case w.lastRecordHolds:
		return gateState{}, suspectedFencing{fmt.Errorf("the last record that the gate has read keeps it closed, "+
			"until it reads otherwise: %w", cmp.Or(err, state.recordsErr))}
	}
	return state, err
}

// setLastRecordHolds also tells later runs of the gate in this boot.
func (w *wait) setLastRecordHolds(holds bool) {
	hasChanged := holds != w.lastRecordHolds
	w.lastRecordHolds = holds
	switch {
	case !hasChanged, w.Stamp == nil:
	case holds:
		if err := w.Stamp.held().write(); err != nil {
			w.Notify(fmt.Sprintf("warning: cannot record that the gate is closed: %v", err))
		}
	default:
		_ = w.Stamp.held().remove() // the opening repeats this, and warns
	}
}

// hold tells the cluster and the operator that the gate is closed.
func (w *wait) hold(ctx context.Context, state gateState) {
	w.hasStoppedAttesting = false
	w.Mounts.withdraw(ctx)
	if w.guestsMayRun {
		state.reason += "; " + notRebooted
	}
	if failure := w.attest(ctx, !w.guestsMayRun); failure != w.lastAttestFailure && ctx.Err() == nil {
		w.lastAttestFailure = failure
		if failure != "" {
			w.Notify(failure)
		}
	}
	w.unknownSince = time.Now()
	w.explain(ctx, fmt.Errorf("%w: %s", ErrHeld, state.reason), state)
}

// awaitMount tells the cluster and the operator that only a mount is missing. The gate goes on polling, because the host
// may get a record meanwhile.
func (w *wait) awaitMount(ctx context.Context, isKnown bool) {
	w.result = fmt.Errorf("%w: %s", ErrNotMounted, w.missing.reason)
	w.notify(ctx, fmt.Sprintf("%v. nova-compute waits until it is mounted for writing. "+
		"If the storage has changed for good, run '%s'.", w.result, cluster.ForgetMountsCommand))
	if !w.hasStoppedAttesting {
		w.hasStoppedAttesting = w.attest(ctx, false) == "" // the gate may open at any moment
	}
	w.Mounts.await(ctx, w.missing.path)
	if isKnown {
		w.unknownSince = time.Now()
	}
}

func (w *wait) explain(ctx context.Context, why error, state gateState) {
	w.result = why
	w.notify(ctx, strings.TrimSuffix(why.Error(), ".")+". "+w.advice(why, w.heldBy, state))
}

func (w *wait) notify(ctx context.Context, message string) {
	if message != w.lastMessage && message != "" && ctx.Err() == nil {
		w.lastMessage = message
		w.Notify(message)
	}
}
