package chaos

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"
)

// ---- which of a schedule's faults a violation needs

// onlyFaults is the value of -faults.
var onlyFaults []string

func init() {
	flag.Func("faults", "with -seed: inject only these of its faults, with commas", func(text string) error {
		onlyFaults = strings.Split(text, ",")
		return nil
	})
}

func TestShrinkingKeepsTheFaultsThatTheWorstViolationNeeds(t *testing.T) {
	all := strings.Fields("a b c d e f g h i")
	replay := func(only []string) (f failure) {
		has := func(name string) bool { return slices.Contains(only, name) }
		for n, name := range only {
			f.struck = append(f.struck, strike{name, time.Duration(n) * time.Second})
		}
		if has("b") && has("h") && (has("i") || !has("e")) { // e is harmful only without i
			f.violations.add(splitBrain, "two guests")
		}
		if has("a") {
			f.violations.add(brokenRule, "a rule")
		}
		f.trace = []event{{time.Second, "the host dies"}}
		return f
	}
	const want = "    0.000  b\n    1.000  h: the host dies\n[split brain] two guests"
	if got := shrink(replay(all), replay).story(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestShrinkingKeepsToTheRuleThatWasBroken(t *testing.T) {
	replay := func(only []string) (f failure) {
		for _, name := range only {
			f.struck = append(f.struck, strike{about: name})
		}
		if slices.Contains(only, "a") && slices.Contains(only, "b") {
			f.violations.add(brokenRule, "a rule")
		} else {
			f.violations.add(brokenRule, "another rule")
		}
		return f
	}
	if got := shrink(replay([]string{"a", "b", "c"}), replay).faults(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("got the faults %v, want a and b", got)
	}
}

func TestAScheduleInjectsOnlyTheNamedFaults(t *testing.T) {
	for name, replay := range map[string]func(only ...string) failure{
		"TestChaos":        func(only ...string) failure { return run(t, 2, guards{}, false, only...).failure },
		"TestChaosOutages": func(only ...string) failure { return runOutages(t, 1, false, only...).failure },
	} {
		whole := replay()
		if same := replay(whole.faults()...); digest(same.trace) != digest(whole.trace) {
			t.Errorf("%s: with all of its faults named, the schedule is another", name)
		}
		first := whole.faults()[:1]
		if part := replay(first...); !slices.Equal(part.faults(), first) || len(part.trace) >= len(whole.trace) {
			t.Errorf("%s: with only %v, it has %v, and %d of %d lines", name, first, part.faults(), len(part.trace),
				len(whole.trace))
		}
	}
}
