package chaos

import (
	"flag"
	"fmt"
	"strings"
	"testing"
)

// ---- which failed schedules fail a run

var nightly = flag.Bool("nightly", false,
	"shrink each failure, and fail only for an intolerable one, or if more schedules fail than is usual")

// tell prints a schedule's failure, if it has one, and returns it. At night it shrinks it first, if replay is not nil.
func tell(t *testing.T, test string, seed uint64, config string, f failure, replay func([]string) failure) failure {
	if len(f.violations) == 0 {
		return f
	}
	text, flags := f.violations.String(), scheduleFlags()
	if all := len(f.struck); *nightly && replay != nil {
		f = shrink(f, replay)
		text = fmt.Sprintf("it needs %d of its %d faults\n%s", len(f.struck), all, f.story())
		flags += fmt.Sprintf(" -faults %q", strings.Join(f.faults(), ","))
	}
	t.Logf("seed %d (%s): %s\nreplay it: go test ./test/chaos -run '%s$' -v -seed %[1]d%[5]s",
		seed, config, text, test, flags)
	return f
}
