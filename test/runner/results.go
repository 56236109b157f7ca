package main

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/support/promise"
)

type outcome int

const (
	notStarted outcome = iota
	passed
	failed
	leftOut
)

func (o outcome) String() string {
	return [...]string{"not started", "passed", "FAILED", "left out"}[o]
}

// result is how a part has ended.
type result struct {
	part
	outcome      outcome
	reason       string
	took         time.Duration
	log, logPath string
}

func (r result) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%-11s %5.1f min  %s: %s", r.outcome, r.took.Minutes(), r.part, r.reason), ": ")
}

// excerpt returns the failed tests with their last lines, or else the end of the log.
func (r result) excerpt() string {
	if out, err := exec.Command("awk", "-f", "test/failures.awk", r.logPath).Output(); err == nil && len(out) > 0 {
		return string(out)
	}
	lines := strings.SplitAfter(r.log, "\n")
	return strings.Join(lines[max(0, len(lines)-20):], "")
}

func (r result) printFailure(w io.Writer) {
	for line := range strings.Lines(r.excerpt()) {
		fmt.Fprintf(w, "    %.300s\n", strings.TrimSuffix(line, "\n"))
	}
	fmt.Fprintf(w, "    The log is %s\n", r.logPath)
}

// summarize prints the promised times and the parts that have not passed. It reports whether the run has passed. If it
// has to be complete, a part that was left out counts as failed.
func summarize(w io.Writer, results []result, mustBeComplete bool) bool {
	for _, r := range results {
		for line := range strings.Lines(r.log) {
			if _, measured, found := strings.Cut(line, promise.Marker); found {
				fmt.Fprintf(w, "%s (%s)\n", strings.TrimSpace(measured), r.part)
			}
		}
	}
	count := map[outcome]int{}
	for _, r := range results {
		count[r.outcome]++
		if r.outcome != passed {
			fmt.Fprintln(w, r)
		}
		if r.outcome == failed {
			r.printFailure(w)
		}
	}
	failures, skipped := count[failed]+count[notStarted], count[leftOut]
	if mustBeComplete {
		failures, skipped = failures+skipped, 0
	}
	fmt.Fprintf(w, "%d passed, %d failed, %d skipped\n", count[passed], failures, skipped)
	return failures == 0
}
