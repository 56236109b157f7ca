package chaos

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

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
