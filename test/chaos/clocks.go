package chaos

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// novaClock is the name of Nova's clock; a controller's is that of its node.
const novaClock = "nova"

// maxClockOffset is how far from the true time a clock may be.
const maxClockOffset = 10 * time.Minute

// clock is the clock of a controller, or Nova's. In some clouds all are right; in the others
// each is off by minutes, and drifts.
func (w *world) clock(name string) func() time.Time {
	w = w.first()
	off, drift := time.Duration(0), 0.0
	if w.hasClockSkew() {
		off = time.Duration((w.chance("clock "+name)*2 - 1) * float64(maxClockOffset))
		drift = (w.chance("drift "+name)*2 - 1) * 1e-3
	}
	return func() time.Time {
		now := time.Now()
		return now.Add(off + time.Duration(float64(now.Sub(w.began))*drift))
	}
}

// hasClockSkew reports whether the clocks of this cloud are apart: in half of the clouds, and in the scenarios about that.
func (w *world) hasClockSkew() bool {
	faults := w.guards.requiredFaults()
	return faults == stoppedAtBoot || faults == earlierRecord || w.chance("clocks apart") < 0.5
}

// hasAPIClockSkew reports whether Nova's APIs have clocks that are apart, as in some clouds.
func (w *world) hasAPIClockSkew() bool { return w.chance("APIs apart") < 0.3 }

// maxAPIClockOffset is how far the clocks of two of Nova's APIs may be from the clock that stamps Nova's rows.
const maxAPIClockOffset = 20 * time.Second

// skew returns how far Nova's clock is ahead of another one, by Date headers. These have whole seconds, and in some
// clouds two APIs have clocks of their own. A client has seen both after a while.
func (w *world) skew(name string, long time.Duration) nova.Skew {
	w = w.first()
	one := w.clock(novaClock)().Truncate(time.Second).Add(time.Second / 2).Sub(w.clock(name)())
	two := one
	if w.hasAPIClockSkew() {
		one += time.Duration(w.chance("API 1") * float64(maxAPIClockOffset))
		two -= time.Duration(w.chance("API 2") * float64(maxAPIClockOffset))
	}
	if long < 3*time.Second {
		two = one
	}
	return nova.Skew{Min: min(one, two), Max: max(one, two)}
}

// stampName is the name under which a controller stamps what it records.
func (w *world) stampName(controller string) string {
	if w.guards.oneClock {
		return "all"
	}
	return controller
}

// randomController is one of the controllers, by chance.
func (w *world) randomController(about string) string {
	names := w.nodeNames()
	return names[int(w.chance("controller "+about)*float64(len(names)))]
}
