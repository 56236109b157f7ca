package chaos

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
)

// ---- which failed schedules fail a run

var nightly = flag.Bool("nightly", false,
	"fail only for a grave violation in the recommended configuration, or if more schedules fail than is usual")

// The usual numbers of failures in 1,000 schedules of the default mix. From -first 11710000001, 0 of 300, 1 of 500 and
// 0 of 200 have failed. The samples are small, so each rate assumes one more failure.
const chaosFailures, outageFailures, healthFailures = 4, 4, 5

// recommendedFailures is that number for each test in the recommended configuration, where only broken rules may fail a
// schedule.
const recommendedFailures = 2

// tally counts the failed schedules of a run. It is not safe for concurrent use.
type tally struct {
	schedules, failed int
	// grave counts the grave failures in the recommended configuration.
	grave   int
	byClass map[class][]uint64
}

func newTally() *tally { return &tally{byClass: map[class][]uint64{}} }

func (r *tally) add(seed uint64, recommended bool, found violations) {
	r.schedules++
	r.failed += min(len(found), 1)
	if recommended && found.areGrave() {
		r.grave++
	}
	for _, v := range found {
		addSeed(r.byClass, v.class, seed)
	}
}

// verdict returns an error if the run fails. allowed is how many schedules may fail without grave harm.
func (r *tally) verdict(allowed int) error {
	switch {
	case r.grave > 0:
		return fmt.Errorf("%d schedules have a grave violation in the recommended configuration", r.grave)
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
	if *nightly {
		allowed = allowedAtNight(scheduleFlags(), usual, r.schedules)
	}
	if err := r.verdict(allowed); err != nil {
		t.Error(err)
	}
}

// allowedAtNight returns how many schedules of a run with some scheduleFlags may fail without grave harm. Only the two
// nightly jobs have measured rates, so no schedule of another run may fail.
func allowedAtNight(flags string, usual, schedules int) int {
	return allowance(map[string]int{"": usual, " -config recommended": recommendedFailures}[flags], schedules)
}

func TestEachNightlyRunHasACeiling(t *testing.T) {
	for flags, want := range map[string]int{"": 28, " -config recommended": 10, " -troubles 3": 0} {
		if got := allowedAtNight(flags, 8, 2000); got != want {
			t.Errorf("with the flags %q, %d of 2,000 schedules may fail, want %d", flags, got, want)
		}
	}
}

// logFailure prints the violations of a schedule, if it has any.
func logFailure(t *testing.T, test string, seed uint64, config string, found violations) {
	if len(found) > 0 {
		t.Logf("seed %d (%s): %v\nreplay it: go test ./test/chaos -run '%s$' -v -seed %d%s",
			seed, config, found, test, seed, scheduleFlags())
	}
}

func TestWhichFailuresFailANight(t *testing.T) {
	const schedules, usual = 2000, 8 // 16 are expected, with a standard deviation of 4
	for _, c := range []struct {
		class       class
		recommended bool
		failures    int
		fails       bool
	}{
		{lostDisk, true, 1, true},
		{splitBrain, true, 1, true},
		{lostPower, true, 1, true},
		{downUnsaid, true, 1, true},
		{brokenRule, true, 28, false},
		{brokenRule, true, 29, true},
		{lostDisk, false, 28, false},
		{lostDisk, false, 29, true},
	} {
		r := newTally()
		for n := range c.failures {
			r.add(uint64(n), c.recommended, violations{{class: brokenRule}, {class: c.class}})
		}
		if err := r.verdict(allowance(usual, schedules)); (err != nil) != c.fails {
			t.Errorf("%d schedules with a %s (recommended: %t) have the verdict %v", c.failures, c.class, c.recommended, err)
		}
	}
}
