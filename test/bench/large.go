package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// largeRebuild is the time of a rebuild on a real site.
const largeRebuild = time.Minute

// rowPrefix begins a line of a test's output that has a result's last three fields, separated by tabs.
const rowPrefix = "row\t"

// largeHostOnNovasim compares the evacuation of a large host with a plain loop, on a simulated clock. Only a test can have
// such a clock, so this part runs the tests of large_test.go, and reads their output.
func largeHostOnNovasim(ctx context.Context) error {
	const test = "^TestALargeHost"
	out, err := exec.CommandContext(ctx, "go", "test", "-count=1", "-v", "-run", test, "./test/bench").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", test, err, out)
	}
	for line := range strings.Lines(string(out)) {
		if _, row, found := strings.Cut(strings.TrimSuffix(line, "\n"), rowPrefix); found {
			fields := strings.Split(row, "\t")
			tell("large", fields[0], fields[1], fields[2])
		}
	}
	return nil
}

func compareTimes(ours, loop time.Duration) string {
	return fmt.Sprintf("%.0f s, %.2f × the plain loop's %.0f s", ours.Seconds(), ours.Seconds()/loop.Seconds(), loop.Seconds())
}
