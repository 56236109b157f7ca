package reconnect

import "time"

// step is what a connection needs next.
type step int

const (
	// done: nothing. The connection is Pacemaker's business.
	done step = iota
	// observe: it is too early to tell.
	observe
	pause
	stayPaused
	// cleanUp comes before resume: Pacemaker would fence the host for a start that failed while it was blocked.
	cleanUp
	resume
)

// nextStep decides about the connection of a host that has lost its controller. age is that of
// the probe, and until is the latest end of a pause by this supervisor.
func nextStep(c connection, probe probeState, age time.Duration, until, now time.Time) step {
	if c.paused() {
		switch {
		case probe == unreachable, !now.Before(c.pausedUntil):
			return resume
		case probe != answered, c.starting:
			return stayPaused
		case len(c.failedOn) > 0:
			return cleanUp
		}
		return resume
	}
	switch {
	case c.running, c.dropped, probe == answered, probe == unreachable, !now.Before(until):
		return done
	case probe == connecting, age < blockedAfter:
		return observe
	}
	return pause
}
