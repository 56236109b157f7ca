package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// run is what one evacuation of the host took: the time until all guests were back, and Nova's effort.
type run struct {
	took time.Duration
	// untilBack is how many of the requests Nova had answered by then.
	untilBack int
	effort
}

func (r run) print(name string) {
	fmt.Printf("    %s: all back after %.1f s; %d requests; work %d, in nova-api %d; %.1f s of CPU\n", name,
		r.took.Seconds(), len(r.requests), r.work, r.apiWork, r.cpu.Seconds())
	fmt.Printf("      until all were back: %s\n      afterwards: %s\n",
		countByKind(r.requests[:r.untilBack]), countByKind(r.requests[r.untilBack:]))
}

// compareRuns returns the rows for two runs each of the loop, of the engine alone, and of nova-evac with its
// verification. The base of each ratio is the cheaper run of the loop, so that the measure's error cannot favour
// nova-evac.
func compareRuns(loop, engine, ours [2]run) []result {
	both := func(runs [2]run, format string, of func(run) float64) string {
		return fmt.Sprintf(format+" and "+format, of(runs[0]), of(runs[1]))
	}
	describe := func(runs [2]run) string {
		return fmt.Sprintf("work %s million; %s requests; %s s of CPU; all back after %s s",
			both(runs, "%.2f", func(r run) float64 { return float64(r.work) / 1e6 }),
			both(runs, "%.0f", func(r run) float64 { return float64(len(r.requests)) }),
			both(runs, "%.1f", func(r run) float64 { return r.cpu.Seconds() }),
			both(runs, "%.1f", func(r run) float64 { return r.took.Seconds() }))
	}
	cheaper, dearer := loop[0], loop[1]
	if dearer.work < cheaper.work {
		cheaper, dearer = dearer, cheaper
	}
	leastInAPI := min(cheaper.apiWork, dearer.apiWork)
	percent := func(work int64) float64 { return 100 * float64(work) / float64(cheaper.work) }
	added := func(runs [2]run) string {
		return fmt.Sprintf("%s; in nova-api alone %s of the loop's whole work",
			both(runs, "%.1f%%", func(r run) float64 { return percent(r.work - cheaper.work) }),
			both(runs, "%.1f%%", func(r run) float64 { return percent(r.apiWork - leastInAPI) }))
	}
	return []result{
		{"nova", "a plain loop of requests, two runs", describe(loop), ""},
		{"nova", "the difference in work between those runs", fmt.Sprintf("%.1f%%", percent(dearer.work-cheaper.work)), "3%"},
		{"nova", "nova-evac, two runs", describe(ours), ""},
		{"nova", "the work that nova-evac adds to the loop's", added(ours), "12%"},
		{"nova", "nova-evac without its verification, two runs", describe(engine), ""},
		{"nova", "the work that it adds without its verification", added(engine), ""},
	}
}

var anyID = regexp.MustCompile(`[0-9a-f-]{32,36}`)

// countByKind says how many of the requests have each method and path. It ignores IDs and queries.
func countByKind(requests []string) string {
	counts := map[string]int{}
	for _, request := range requests {
		kind, _, _ := strings.Cut(request, "?")
		counts[anyID.ReplaceAllString(kind, "ID")]++
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[kind], kind))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// effort is what the real Nova has spent. work is as in lab.Lab.Work, and does not depend on the machine's speed.
type effort struct {
	work, apiWork int64 // of all services, and of nova-api alone
	cpu           time.Duration
	requests      []string // as in lab.Lab.Requests
}

func (e effort) since(before effort) effort {
	return effort{e.work - before.work, e.apiWork - before.apiWork, e.cpu - before.cpu,
		e.requests[len(before.requests):]}
}

// effort returns what Nova has spent so far.
func (b novaBench) effort() (effort, error) {
	byProcess, err := b.lab.Work()
	e := effort{apiWork: byProcess["nova-api"], cpu: cloudCPU(b.lab), requests: b.lab.Requests()}
	for _, work := range byProcess {
		e.work += work
	}
	return e, err
}

// idleWork is more than the work of an idle Nova in most seconds, and a small part of one evacuation's.
const idleWork = 20_000

// settledEffort waits until Nova is idle, and returns its effort. An evacuation goes on after its guest has started.
func (b novaBench) settledEffort() (last effort, err error) {
	err = await(time.Second, func() (bool, error) {
		now, err := b.effort()
		idle := now.since(last).work < idleWork
		last = now
		return idle, err
	})
	return last, err
}

// cloudCPU returns the CPU time so far of the running processes of the lab's real Nova, with its database, its
// broker and the other services.
func cloudCPU(l *lab.Lab) (sum time.Duration) {
	sessions := l.NovaSessions()
	processes, _ := os.ReadDir("/proc")
	for _, p := range processes {
		pid, err := strconv.Atoi(p.Name())
		if err != nil {
			continue
		}
		if used, err := usageOf(pid)(); err == nil && slices.Contains(sessions, used.session) {
			sum += used.cpu
		}
	}
	return sum
}
