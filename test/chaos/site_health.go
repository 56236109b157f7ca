package chaos

import "time"

// probe is a host's storage network and its agent. The site's mutex guards it.
type probe struct {
	// broken counts the faults that keep the probed address from the host, and stopped those of the agent. paused counts
	// the operators who have paused it, and pausedAt is when the first did.
	broken, stopped, paused int
	pausedAt                time.Time
	// value is the attribute, since a time; it is empty if that is missing. badAt and goodAt are when it last had these
	// values.
	value                string
	since, badAt, goodAt time.Time
	// fencedAt is when a supervisor last fenced the host for it, and doomedAt when one decided to.
	fencedAt, doomedAt time.Time
	// guestAt is when a user last created an instance on the host.
	guestAt time.Time
}
