// Package lifesign tells whether a silent host still writes its mark into the storage that it shares. A host whose mark
// advances is on, whatever an operator or a fence device says. A mark that has stopped proves nothing.
//
//	a neighbour's answers -> trail -> rules         may the host be evacuated?
//	                               -> LastWrites    which hosts without a record are on?
//
// Each supervisor reads for itself, and nothing is stored. One that has just started waits from its own first reading.
// Only reader.go does I/O.
//
// # Words
//
//	neighbour      another host of the group that is known to share the storage
//	reading        a neighbour's answer that has a mark of the host
//	advance        a reading whose mark is later than all before; the host's clock has given both
//	silent mark    one that the monitor has written because it is cut off, every few seconds
//	standstill     how long readings have to show no advance before a host that has written counts as stopped
package lifesign

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	// silentStandstill is the standstill of a silent mark. Those of an overloaded host have stalled for 40 s.
	silentStandstill = 1 * time.Minute
	// ordinaryStandstill is that of any other mark: its interval, a slow look, and a margin.
	ordinaryStandstill = instancemonitor.MarkInterval + instancemonitor.LookTimeout + 10*time.Second
	// provenStandstill takes their place after a proven BMC's cut. It is long enough for the next silent mark to be read:
	// the proof may be an hour old, and another machine may have taken the BMC's address since.
	provenStandstill = 15 * time.Second
	// answerTimeout is how long a storage that does not answer holds an evacuation.
	answerTimeout = 1 * time.Minute
	// maxStep is the most that one reading adds to a standstill. While the storage hangs, a living host cannot write.
	maxStep = 15 * time.Second
	// provingAdvances is how many advances prove life. The first may be a dead host's last mark, read late.
	provingAdvances = 2
)

// Claim is why a host counts as off.
type Claim int

// The claims.
const (
	// Fenced means that a fence device has reported success. It may have switched another machine.
	Fenced Claim = iota
	// Declared means that there is only somebody's word.
	Declared
	// CutByProvenBMC means that a BMC has switched the host off which is known to be the host's own.
	CutByProvenBMC
)

// ClaimOf returns the claim of a host's record. Only a record that has the power devices' own report is known to come
// from them. Any other may have been restored, or rest on a watchdog.
func ClaimOf(found record.PowerFound, hasProvenBMC bool) Claim {
	switch {
	case found == record.ConfirmedOff:
		return Declared
	case found != record.FoundUnknown && hasProvenBMC:
		return CutByProvenBMC
	}
	return Fenced
}

// Verdict is what a host's mark says against a Claim.
type Verdict int

// The verdicts. Each but the first holds the evacuation.
const (
	// NoObjection means that the mark shows no life, or that nobody can read it.
	NoObjection Verdict = iota
	// Unread means that the first reading since the claim is awaited.
	Unread
	// MayWrite means that the host has written in its silence, and its standstill is not over.
	MayWrite
	// Writes means that the claim is false.
	Writes
)

// rules is ordered: the first rule that holds decides. If none does, there is NoObjection.
var rules = []struct {
	holds   func(facts) bool
	verdict Verdict
}{
	{facts.refutesClaim, Writes}, // also while nobody answers: the claim is known to be false
	{facts.mayHaveOutlivedProvenCut, MayWrite},
	{facts.isCutByProvenBMC, NoObjection},
	{facts.isAnswerOverdue, NoObjection},
	{facts.mayStillWrite, MayWrite},
	{facts.awaitsReading, Unread},
}

// facts are the input of the rules.
type facts struct {
	trail
	claim Claim
	now   time.Time
}

func decide(f facts) Verdict {
	for _, rule := range rules {
		if rule.holds(f) {
			return rule.verdict
		}
	}
	return NoObjection
}

func (f facts) refutesClaim() bool {
	return f.sinceClaim.advances >= provingAdvances && !f.hasStopped()
}
func (f facts) isCutByProvenBMC() bool { return f.claim == CutByProvenBMC }
func (f facts) awaitsReading() bool    { return !f.sinceClaim.isRead && !f.sinceClaim.lacksNeighbours }

func (f facts) mayHaveOutlivedProvenCut() bool {
	isRecent := f.stillFor < provenStandstill && f.now.Sub(f.readAt) < provenStandstill
	return f.isCutByProvenBMC() && f.isSilent && isRecent
}

func (f facts) isAnswerOverdue() bool {
	return f.now.Sub(f.sinceClaim.began) >= answerTimeout && f.now.Sub(f.readAt) >= answerTimeout
}

func (f facts) mayStillWrite() bool {
	return (f.hasWrittenInSilence() || f.castsDoubtOnWord()) && !f.hasStopped()
}

// castsDoubtOnWord covers a monitor that writes no silent marks, as when no supervisor has been running. Its next mark
// may not be due yet. This compares two clocks, which can only add a wait. Few operators are faster than it.
func (f facts) castsDoubtOnWord() bool {
	isRecent := f.now.Sub(f.mark) < ordinaryStandstill
	return f.claim == Declared && (f.advances > 0 || isRecent)
}

// trail is what the readings have shown since a host fell silent. The zero value has none.
type trail struct {
	// mark is the latest, by the host's clock. The other times are by this machine's.
	mark     time.Time
	isSilent bool
	// advances counts all, and advancedAt is the time of the last.
	advances   int
	advancedAt time.Time
	// stillFor is how long readings have shown mark, and readAt is the time of the last.
	stillFor time.Duration
	readAt   time.Time

	sinceClaim sinceClaim
}

// sinceClaim is the part of a trail since the present evacuation began.
type sinceClaim struct {
	began time.Time
	// isRead is true after the first reading. That is no advance: it may show a mark from before the cut.
	isRead   bool
	advances int
	// lacksNeighbours is true if the last round has found nobody who could give a reading, even later.
	lacksNeighbours bool
}

// after returns the trail with a reading. An older mark is in a cache or a copy, and shows nothing.
func (t trail) after(reading instancemonitor.DiskAnswer, now time.Time) trail {
	switch {
	case reading.Mark.IsZero(), reading.Mark.Before(t.mark):
		return t
	case t.mark.IsZero():
		t.isSilent = reading.MarkInSilence
	case reading.Mark.Equal(t.mark):
		t.isSilent = t.isSilent || reading.MarkInSilence // a neighbour of 0.9.0 does not tell
		t.stillFor += min(now.Sub(t.readAt), maxStep)
	default:
		t.isSilent, t.stillFor = reading.MarkInSilence, 0
		t.advances, t.advancedAt = t.advances+1, now
		if t.sinceClaim.isRead {
			t.sinceClaim.advances++
		}
	}
	t.mark, t.readAt, t.sinceClaim.isRead = reading.Mark, now, true
	return t
}

func (t trail) hasWrittenInSilence() bool { return t.isSilent || t.advances >= provingAdvances }

func (t trail) hasStopped() bool {
	if t.isSilent {
		return t.stillFor >= silentStandstill
	}
	return t.stillFor >= ordinaryStandstill
}

// Write is the last advance of a host that has been seen to write in its silence. It is zero for any other host.
type Write struct {
	// At is when it was read, by this machine's clock.
	At time.Time
	// IsCurrent is true until the mark has stood still, or has not been read, for long enough.
	IsCurrent bool
}

func (t trail) lastWrite(now time.Time) Write {
	if !t.hasWrittenInSilence() || t.advances == 0 {
		return Write{}
	}
	return Write{At: t.advancedAt, IsCurrent: !t.hasStopped() && now.Sub(t.readAt) < answerTimeout}
}
