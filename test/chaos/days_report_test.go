package chaos

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

// ---- how often such a day needs an operator, and how often it pages one

var dayNames = flag.String("days", "",
	"the kinds of days that TestOrdinaryDays runs for each seed, with commas, or all (by default all, for two seeds)")

// The ceilings, in percent: of the days with two failures that need an operator, and of all days that page without need.
const maxNeedingOperator, maxPagedWithoutNeed = 7, 2

// TestOrdinaryDays fails for a day with harm that no exemption covers, with a need that status does not report, or with
// a late page for a lasting outage. It also fails if the days exceed a ceiling.
func TestOrdinaryDays(t *testing.T) {
	kinds := selectedDays(t)
	var mu sync.Mutex
	days, harm := daysReport{}, newReport()
	runDays := func(t *testing.T, seed uint64, verbose bool) {
		for _, kind := range kinds {
			// With one seed for all kinds, a user's unlucky request would recur on each of them.
			o := run(t, 100*seed+uint64(dayKindNamed(kind)), guards{extraFaults: dayPrefix + kind, config: "recommended"}, verbose)
			if len(o.day.damaged) > 0 && len(o.day.listed) == 0 && len(o.harms) == 0 {
				o.violations.add(downUnsaid, "status lists nothing, and: %v", o.day.damaged)
			}
			for _, late := range o.day.lateness() {
				o.violations.add(downUnsaid, "%s", late)
			}
			for _, text := range o.day.unhealed() {
				o.violations.add(brokenRule, "%s", text)
			}
			if len(o.violations) > 0 {
				t.Errorf("%s\nreplay it: go test ./test/chaos -run TestOrdinaryDays -v -days %s -seed %d",
					o.violations, kind, seed)
			}
			mu.Lock()
			if o.day.failed {
				days = append(days, seededDay{seed, o.day})
				harm.add(seed, o)
			}
			mu.Unlock()
		}
	}
	switch {
	case *seed != 0:
		runDays(t, *seed, true)
	case *dayNames == "":
		eachSeedFrom(t, 1, 2, func(t *testing.T, seed uint64) { runDays(t, seed, false) })
	default:
		eachSeed(t, func(t *testing.T, seed uint64) { runDays(t, seed, false) })
	}
	fmt.Print(days, tables(harm.writeCauses))
	if len(kinds) == len(dayKinds) {
		for _, line := range days.exceeded() {
			t.Error(line)
		}
	}
}

// selectedDays returns the names of the kinds of days that -days selects.
func selectedDays(t *testing.T) (names []string) {
	for _, k := range dayKinds {
		names = append(names, k.name)
	}
	if *dayNames == "" || *dayNames == "all" {
		return names
	}
	selected := strings.Split(*dayNames, ",")
	for _, name := range selected {
		if !slices.Contains(names, name) {
			t.Fatalf("there is no day %q; the kinds are %s", name, strings.Join(names, ", "))
		}
	}
	return selected
}

// exceeded returns a line for each ceiling that the days exceed.
func (r daysReport) exceeded() (lines []string) {
	check := func(what string, among daysReport, is func(*day) bool, percent int) {
		if n, allowed := len(among.where(is)), allowance(10*percent, len(among)); n > allowed {
			lines = append(lines, fmt.Sprintf("%d of %d %s, and the ceiling of %d%% allows %d",
				n, len(among), what, percent, allowed))
		}
	}
	check("days with two failures need an operator", r.where((*day).hasTwoFailures), (*day).needsOperator,
		maxNeedingOperator)
	check("days page without need", r.where((*day).isOrdinary), (*day).pagedWithoutNeed, maxPagedWithoutNeed)
	return lines
}
