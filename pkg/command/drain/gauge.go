package drain

import (
	"math"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file judges a migration by its bytes.
//
// QEMU copies memory in passes. Each pass sends what the guest has changed during the one before, so the remaining
// bytes fall and jump, and a new low says nothing. A migration converges if the peaks fall. The gauge compares them by
// rounds, each of which is long enough to contain the beginning of a pass.

// Stall is why a migration would not end. Its values are stable.
type Stall string

// The stalls.
const (
	NotConverging      Stall = "not_converging"       // the guest changes its memory as fast as that is copied
	DisksNotConverging Stall = "disks_not_converging" // the same for its disks
	Silent             Stall = "silent"               // the migration sends nothing
)

const (
	// minRound is how long a round lasts at least.
	minRound = 3 * pollsPerListing * PollInterval
	// minGain is the share by which a round's peak has to be below all earlier ones.
	minGain = 0.1
	// maxFutileRounds is how many rounds in a row lack that gain if a migration does not converge.
	maxFutileRounds = 3
	// throttlePasses is how many passes auto-converge may need. QEMU slows the guest down at every second one, by 20%
	// at first and then in steps of 10 (migration/ram.c, migration_trigger_throttle). The passes stay equally large
	// until that suffices. The API does not show whether Nova permits it.
	throttlePasses = 20
	// maxSilence is how long the bytes may stand still. They also do while the source cannot reach a conductor.
	maxSilence = maxOutage
)

// gauge follows the disks of one migration, and then its memory. The zero value has seen no bytes.
type gauge struct {
	isOfMemory bool
	// bytes are those of readAt, which were first seen at changedAt.
	bytes             nova.Bytes
	readAt, changedAt time.Time

	round        round
	lowestPeak   int64
	futileRounds int
	// futilePasses is how many passes all rounds without gain have sent at least.
	futilePasses float64
}

// round is a part of a migration. peak is the size of its largest pass.
type round struct {
	began            time.Time
	sentBefore, peak int64
}

// with returns the gauge after a sample that has bytes.
func (g gauge) with(p nova.MigrationProgress, now time.Time) gauge {
	// Once the disks are in step, each write of the guest counts as sent, even if no memory gets through.
	bytes, isOfMemory := p.Disks, p.Memory.Total > 0
	if isOfMemory {
		bytes = p.Memory
	}
	next := round{began: now, sentBefore: bytes.Sent, peak: bytes.Remaining}
	if g.readAt.IsZero() || isOfMemory != g.isOfMemory {
		return gauge{isOfMemory: isOfMemory, bytes: bytes, readAt: now, changedAt: now, round: next,
			lowestPeak: math.MaxInt64}
	}
	g.readAt = now
	if bytes == g.bytes {
		return g
	}
	// No sample has the very beginning of a pass, but the work that the pass has added is exact. Passes that are shorter
	// than the time between two samples add up. If those converge, they end before maxFutileRounds.
	added := bytes.Sent + bytes.Remaining - g.bytes.Sent - g.bytes.Remaining
	g.bytes, g.changedAt, g.round.peak = bytes, now, max(g.round.peak, bytes.Remaining, added)
	hasSentAPass := bytes.Sent-g.round.sentBefore >= g.round.peak
	if !hasSentAPass || now.Sub(g.round.began) < minRound {
		return g
	}
	if float64(g.round.peak) < (1-minGain)*float64(g.lowestPeak) {
		g.lowestPeak, g.futileRounds = g.round.peak, 0
	} else {
		g.futileRounds++
		g.futilePasses += float64(bytes.Sent-g.round.sentBefore) / float64(max(g.round.peak, 1))
	}
	g.round = next
	return g
}

// stall returns "" for a migration that advances, or has not been watched for long enough.
func (g gauge) stall() Stall {
	switch {
	case g.readAt.Sub(g.changedAt) >= maxSilence:
		return Silent
	case g.futileRounds < maxFutileRounds:
		return ""
	case !g.isOfMemory: // QEMU slows no guest down for its disks
		return DisksNotConverging
	case g.futilePasses < throttlePasses:
		return ""
	}
	return NotConverging
}

// isSending reports whether the last sample had new bytes.
func (g gauge) isSending() bool { return g.changedAt.Equal(g.readAt) }
