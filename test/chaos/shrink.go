package chaos

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// strike is a fault that a run has injected.
type strike struct {
	about string
	at    time.Duration // since the run began
}

// strikes reports whether a fault that the seed has drawn is injected, and notes it then.
func (w *world) strikes(about string) bool {
	w = w.first()
	if w.leavesOut(about) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.ContainsFunc(w.struck, func(s strike) bool { return s.about == about }) {
		w.struck = append(w.struck, strike{about, time.Since(w.began)})
	}
	return true
}

// leavesOut reports whether a replay omits a fault.
func (w *world) leavesOut(about string) bool {
	only := w.first().only
	return only != nil && !slices.Contains(only, about)
}

// hasFault draws a fault that a share of the worlds has, and that no schedule times.
func (w *world) hasFault(name string, share float64) bool {
	return w.chance("any "+name) < share && w.strikes(name)
}

// failure is what shrinking needs of a run.
type failure struct {
	violations violations
	struck     []strike
	trace      []event
}

// worst returns the class of the violation that costs most, or "" if there is none.
func (f failure) worst() class {
	for _, c := range []class{lostDisk, splitBrain, endedGuest, lostPower, wrongPowerOn, downUnsaid, brokenRule} {
		if slices.ContainsFunc(f.violations, func(v violation) bool { return v.class == c }) {
			return c
		}
	}
	return ""
}

// recursIn reports whether another run has a violation like f's worst. Broken rules have little in common, so that has
// to be one of the same rules.
func (f failure) recursIn(other failure) bool {
	isBroken := func(v violation) bool {
		return slices.ContainsFunc(f.violations, func(ours violation) bool { return ours.rule == v.rule })
	}
	return other.worst() == f.worst() && (f.worst() != brokenRule || slices.ContainsFunc(other.violations, isBroken))
}

func (f failure) faults() (names []string) {
	for _, s := range f.struck {
		names = append(names, s.about)
	}
	return names
}

// shrink returns a run in which a failure recurs, and from which no single fault can be left out. replay runs the same
// seed with only some of its faults.
func shrink(f failure, replay func(only []string) failure) failure {
	var leaveOut func(some []string)
	leaveOut = func(some []string) {
		if rest := slices.DeleteFunc(f.faults(), func(n string) bool { return slices.Contains(some, n) }); len(rest) > 0 {
			if smaller := replay(rest); f.recursIn(smaller) {
				f = smaller
				return
			}
		}
		if len(some) > 1 {
			leaveOut(some[:len(some)/2])
			leaveOut(some[len(some)/2:])
		}
	}
	for before := 0; before != len(f.struck); { // a fault may have been needed only beside one that is gone now
		before = len(f.struck)
		leaveOut(f.faults())
	}
	return f
}

// story tells each fault with what the trace has at its moment, and then the violations.
func (f failure) story() string {
	const linesPerFault = 2
	var lines []string
	for _, s := range f.struck {
		told := []string{s.about}
		for _, e := range f.trace {
			if e.at == s.at && len(told) <= linesPerFault {
				told = append(told, fmt.Sprintf("%.120s", e.what))
			}
		}
		lines = append(lines, event{s.at, strings.Join(told, ": ")}.String())
	}
	return strings.Join(append(lines, f.violations.String()), "\n")
}
