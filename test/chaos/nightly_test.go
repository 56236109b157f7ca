package chaos

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// The usual numbers of failures in 1,000 schedules of the default mix. From -first 11710000001, 0 of 300, 1 of 500 and
// 0 of 200 have failed. The samples are small, so each rate assumes one more failure.
const chaosFailures, outageFailures, healthFailures = 4, 4, 5

const (
	// recommendedFailures is that number for each test in the recommended configuration, as previousRelease had it.
	recommendedFailures = 4
	previousRelease     = "0.8.0"
	// fewFaults is the number of faults, the first host's death included, after which nothing may go wrong.
	fewFaults = 2
)

// isIntolerable reports whether a failure in the recommended configuration fails a night, however rare it is.
func (f failure) isIntolerable() bool {
	isCostly := f.worst() != downUnsaid && f.worst() != brokenRule
	return f.worst() != "" && (isCostly || len(f.struck) <= fewFaults)
}

// tally counts the failed schedules of a run. It is not safe for concurrent use.
type tally struct {
	schedules, failed int
	intolerable       []uint64
	byClass           map[class][]uint64
}

func newTally() *tally { return &tally{byClass: map[class][]uint64{}} }

func (r *tally) add(seed uint64, recommended bool, f failure) {
	r.schedules++
	r.failed += min(len(f.violations), 1)
	if recommended && f.isIntolerable() {
		r.intolerable = append(r.intolerable, seed)
	}
	for _, v := range f.violations {
		addSeed(r.byClass, v.class, seed)
	}
}

// verdict returns an error if the run fails. allowed is how many schedules may fail tolerably.
func (r *tally) verdict(allowed int) error {
	switch {
	case len(r.intolerable) > 0:
		return fmt.Errorf("in the recommended configuration, these seeds fail gravely, or after at most %d faults: %v",
			fewFaults, r.intolerable)
	case r.failed > allowed:
		return fmt.Errorf("%d of %d schedules have failed, and %d may", r.failed, r.schedules, allowed)
	}
	return nil
}

// judge prints the totals, and fails the test if the run fails. usual is its number of failures in 1,000 schedules.
func (r *tally) judge(t *testing.T, usual int) {
	t.Logf("%d of %d schedules have failed", r.failed, r.schedules)
	for _, c := range slices.Sorted(maps.Keys(r.byClass)) {
		t.Logf("%s: %v", c, r.byClass[c])
	}
	allowed := 0
	if rate := rateAtNight(scheduleFlags(), usual); *nightly && rate > 0 {
		allowed = allowance(rate, r.schedules)
		t.Logf("that is %.1f in 1,000, and %s had %d", 1000*float64(r.failed)/float64(r.schedules), previousRelease, rate)
	}
	if err := r.verdict(allowed); err != nil {
		t.Error(err)
	}
}

// rateAtNight returns how many of 1,000 schedules with some scheduleFlags usually fail. Only the two nightly jobs have
// measured rates, so no schedule of another run may fail.
func rateAtNight(flags string, usual int) int {
	return map[string]int{"": usual, " -config recommended": recommendedFailures}[flags]
}

func TestEachNightlyRunHasACeiling(t *testing.T) {
	for flags, want := range map[string]int{"": 28, " -config recommended": 17, " -troubles 3": 0} {
		if got := allowance(rateAtNight(flags, 8), 2000); got != want {
			t.Errorf("with the flags %q, %d of 2,000 schedules may fail, want %d", flags, got, want)
		}
	}
}

func TestWhichFailuresFailANight(t *testing.T) {
	const schedules, usual = 2000, 8 // 16 are expected, with a standard deviation of 4
	for _, c := range []struct {
		class            class
		recommended      bool
		faults, failures int
		fails            bool
	}{
		{lostDisk, true, 9, 1, true},
		{splitBrain, true, 9, 1, true},
		{lostPower, true, 9, 1, true},
		{wrongPowerOn, true, 9, 1, true},
		{endedGuest, true, 9, 1, true},
		{downUnsaid, true, 2, 1, true},
		{downUnsaid, true, 3, 1, false},
		{brokenRule, true, 2, 1, true},
		{brokenRule, true, 3, 28, false},
		{brokenRule, true, 3, 29, true},
		{lostDisk, false, 1, 28, false},
		{lostDisk, false, 1, 29, true},
	} {
		r := newTally()
		for n := range c.failures {
			f := failure{violations: violations{{class: brokenRule}, {class: c.class}}, struck: make([]strike, c.faults)}
			r.add(uint64(n), c.recommended, f)
		}
		if err := r.verdict(allowance(usual, schedules)); (err != nil) != c.fails {
			t.Errorf("%+v: got the verdict %v", c, err)
		}
	}
}
