package chaos

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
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

type seededDay struct {
	seed uint64
	*day
}

// daysReport sums up days.
type daysReport []seededDay

func (r daysReport) where(is func(*day) bool) daysReport {
	return slices.DeleteFunc(slices.Clone(r), func(d seededDay) bool { return !is(d.day) })
}

func (d *day) isOrdinary() bool { return d.kind.lasting == nil }

func (d *day) hasTwoFailures() bool { return d.kind.second != nil }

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

func (r daysReport) String() string {
	return tables(r.where((*day).isOrdinary).writeKinds, r.writeLasting, r.writePages)
}

func (r daysReport) writeKinds(w io.Writer) {
	fmt.Fprintln(w, "DAY\tDAYS\tNEED AN OPERATOR\tFIRST PAGE\tLASTING PAGE\tPAGE WITHOUT NEED\tONLY LISTED")
	for _, k := range dayKinds {
		r.where(func(d *day) bool { return d.kind.name == k.name }).writeRow(w, k.name)
	}
	r.where(func(d *day) bool { return !d.hasTwoFailures() }).writeRow(w, "(one failure)")
	r.where((*day).hasTwoFailures).writeRow(w, "(two failures)")
	r.writeRow(w, "(all)")
}

// writeRow gives the times of the pages only for the days that need an operator.
func (r daysReport) writeRow(w io.Writer, name string) {
	if len(r) == 0 {
		return
	}
	share := func(part daysReport) string {
		return fmt.Sprintf("%d (%.1f%%)", len(part), 100*float64(len(part))/float64(len(r)))
	}
	needy := r.where((*day).needsOperator)
	first, lasting := needy.pageTimes()
	listed := r.where(func(d *day) bool { return len(d.listed) > 0 && !d.needsOperator() })
	fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\t%d\n", name, len(r), share(needy), medianAndMost(first),
		medianAndMost(lasting), share(r.where((*day).pagedWithoutNeed)), len(listed))
}

// pageTimes returns the times of the first page and of the one that lasts, for the days that page at their end.
func (r daysReport) pageTimes() (first, lasting []time.Duration) {
	for _, d := range r {
		if d.pagingSince > 0 {
			first, lasting = append(first, d.pages[0].at), append(lasting, d.pagingSince)
		}
	}
	return first, lasting
}

func medianAndMost(times []time.Duration) string {
	if len(times) == 0 {
		return "-"
	}
	slices.Sort(times)
	return fmt.Sprintf("%.0f s, at most %.0f", times[len(times)/2].Seconds(), times[len(times)-1].Seconds())
}

// writePages lists the days with each reason for a page, and those that need an operator and do not page at their end.
func (r daysReport) writePages(w io.Writer) {
	seeds, times := map[string][]uint64{}, map[string][]time.Duration{}
	for _, d := range r {
		for _, p := range d.pages {
			line := fmt.Sprintf("%s\t%s\t%t", p.reason, d.kind.name, d.needsOperator())
			addSeed(seeds, line, d.seed)
			times[line] = append(times[line], p.at)
		}
		if d.needsOperator() && d.pagingSince == 0 {
			addSeed(seeds, "(none at the end)\t"+d.kind.name+"\ttrue", d.seed)
		}
	}
	fmt.Fprintln(w, "PAGE\tDAY\tNEEDS AN OPERATOR\tDAYS\tAFTER\tSEEDS")
	for _, line := range slices.Sorted(maps.Keys(seeds)) {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", line, len(seeds[line]), medianAndMost(times[line]), someSeeds(seeds[line]))
	}
}
