package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// page has the last result of each measurement. `make bench UPDATE=yes` writes into it what it has measured.
const page = "docs/reference/benchmarks.md"

// result is a row of the page.
type result struct{ part, what, measured, goal string }

// results are those of this run.
var results []result

// tell prints a result, and keeps it for the page. goal is empty if there is none.
func tell(part, what, measured, goal string) {
	results = append(results, result{part, what, measured, goal})
	if goal != "" {
		measured += " (goal " + goal + ")"
	}
	fmt.Printf("%-48s %s\n", what, measured)
}

// updatePage writes results into the page.
func updatePage(results []result) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	return os.WriteFile(page, []byte(updated(string(text), results)), 0o644)
}

// updated replaces the rows of a page that have the parts and the names of results. The row of a new
// result follows the last row of its part, or the last row of all. A new result without a goal gets none.
func updated(text string, results []result) string {
	lines := strings.Split(text, "\n")
	for _, r := range results {
		begin := fmt.Sprintf("| `%s` | %s |", r.part, r.what)
		row := fmt.Sprintf("%s %s | %s |", begin, r.measured, r.goal)
		last := 0
		for n, line := range lines {
			if strings.HasPrefix(line, "| `"+r.part+"` |") || last == 0 && strings.HasPrefix(line, "| `") &&
				!strings.HasPrefix(lines[n+1], "|") {
				last = n
			}
		}
		if n := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, begin) }); n >= 0 {
			lines[n] = row
		} else if r.goal != "" {
			lines = slices.Insert(lines, last+1, row)
		}
	}
	return strings.Join(lines, "\n")
}
