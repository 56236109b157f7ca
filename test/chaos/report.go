package chaos

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// ---- the report of a run of many schedules

// report sums up outcomes. Each figure is a number of schedules.
type report struct {
	schedules, crashes, failed int
	longest                    time.Duration // recovery
	longestSeed                uint64
	faults                     map[string]int
	// These have the seeds in which something occurred.
	byConfig  map[cell][]uint64
	byCause   map[harmLine][]uint64
	exempted  map[string][]uint64
	operators map[string][]uint64
}

// cell is a place in the table of configurations.
type cell struct{ row, config string }

// harmLine is a line in the table of harm.
type harmLine struct{ kind, origin, exemption, config string }

// The rows of the table of configurations that are no kinds of harm.
const (
	rowSchedules = "(schedules)"
	rowOperator  = "(operator needed)"
	rowTwoGuests = "(ends with two guests)"
)

func newReport() *report {
	return &report{faults: map[string]int{}, byConfig: map[cell][]uint64{}, byCause: map[harmLine][]uint64{},
		exempted: map[string][]uint64{}, operators: map[string][]uint64{}}
}

func addSeed[K comparable](seeds map[K][]uint64, key K, seed uint64) {
	if at, found := slices.BinarySearch(seeds[key], seed); !found {
		seeds[key] = slices.Insert(seeds[key], at, seed)
	}
}

func (r *report) add(seed uint64, o outcome) {
	r.schedules++
	r.crashes += o.crashes
	if len(o.violations) > 0 {
		r.failed++
	}
	if o.recovery > r.longest {
		r.longest, r.longestSeed = o.recovery, seed
	}
	for fault, n := range o.faults {
		r.faults[fault] += n
	}
	count := func(row string) {
		addSeed(r.byConfig, cell{row, o.config.String()}, seed)
		addSeed(r.byConfig, cell{row, "all"}, seed)
	}
	count(rowSchedules)
	if o.twoGuests {
		count(rowTwoGuests)
	}
	for _, what := range o.operator {
		count(rowOperator)
		addSeed(r.operators, what, seed)
	}
	for _, h := range o.harms {
		count(h.kind)
		line := harmLine{h.kind, h.origin(), "NONE", o.config.String()}
		if h.start.host != "" {
			line.config = h.start.config.String() // the host may be the second cluster's
		}
		if e := exemptionOf(h); e != nil {
			line.exemption = e.id
			addSeed(r.exempted, e.id, seed)
		}
		addSeed(r.byCause, line, seed)
	}
}

// exceeded returns a line for each exemption that was needed too often.
func (r *report) exceeded() (lines []string) {
	for _, e := range exemptions {
		if seeds := r.exempted[e.id]; len(seeds) > allowance(e.ceiling, r.schedules) {
			lines = append(lines, fmt.Sprintf("the exemption %s was needed in %d of %d schedules, and its ceiling allows %d: %s",
				e.id, len(seeds), r.schedules, allowance(e.ceiling, r.schedules), someSeeds(seeds)))
		}
	}
	return lines
}

func someSeeds(seeds []uint64) string {
	const most = 3
	text := strings.Trim(fmt.Sprint(seeds[:min(most, len(seeds))]), "[]")
	if len(seeds) > most {
		text += " ..."
	}
	return text
}

func (r *report) String() string {
	return fmt.Sprintf("%d schedules, %d failed; %d crashes of supervisors; the longest recovery took %v (seed %d)\n",
		r.schedules, r.failed, r.crashes, r.longest.Round(time.Second), r.longestSeed) +
		tables(r.writeConfigs, r.writeCauses, r.writeExemptions, r.writeOperators)
}

func (r *report) writeConfigs(w io.Writer) {
	rows, configs := map[string]bool{}, map[string]bool{}
	for c := range r.byConfig {
		rows[c.row], configs[c.config] = true, true
	}
	columns := slices.Sorted(maps.Keys(configs))
	fmt.Fprintf(w, "SCHEDULES WITH\t%s\n", strings.Join(columns, "\t"))
	delete(rows, rowSchedules)
	for _, row := range append([]string{rowSchedules}, slices.Sorted(maps.Keys(rows))...) {
		fmt.Fprint(w, row)
		for _, config := range columns {
			fmt.Fprintf(w, "\t%d", len(r.byConfig[cell{row, config}]))
		}
		fmt.Fprintln(w)
	}
}

func (r *report) writeCauses(w io.Writer) {
	fmt.Fprintln(w, "HARM\tCAUSE\tCONFIGURATION\tEXEMPTION\tSCHEDULES\tSEEDS")
	for _, l := range slices.SortedFunc(maps.Keys(r.byCause), func(a, b harmLine) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) }) {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%s\n", l.kind, l.origin, l.config, l.exemption, len(r.byCause[l]), someSeeds(r.byCause[l]))
	}
}

func (r *report) writeExemptions(w io.Writer) {
	fmt.Fprintln(w, "EXEMPTION\tSCHEDULES\tALLOWED\tCEILING PER 1,000")
	for _, e := range exemptions {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\n", e.id, len(r.exempted[e.id]), allowance(e.ceiling, r.schedules), e.ceiling)
	}
}

func (r *report) writeOperators(w io.Writer) {
	fmt.Fprintln(w, "AN OPERATOR HAD TO\tSCHEDULES\tSEEDS")
	for _, what := range slices.Sorted(maps.Keys(r.operators)) {
		fmt.Fprintf(w, "%s\t%d\t%s\n", what, len(r.operators[what]), someSeeds(r.operators[what]))
	}
}

// tables aligns the columns of each table, and puts an empty line before it.
func tables(writers ...func(io.Writer)) string {
	var b strings.Builder
	for _, write := range writers {
		table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table)
		write(table)
		table.Flush()
	}
	return b.String()
}

// allowance returns in how many of some runs something may happen whose ceiling is so many per 1,000. It adds three
// standard deviations, so that a short run does not fail by chance.
func allowance(ceiling, runs int) int {
	expected := float64(ceiling*runs) / 1000
	return int(math.Ceil(expected + 3*math.Sqrt(expected)))
}
