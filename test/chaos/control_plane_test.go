package chaos

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

var conductors = []string{conductorOn("ctl1"), conductorOn("ctl2"), conductorOn("ctl3")}

// Status asks an operator, whose restart of the conductors ends the request.
func TestARequestThatALivingConductorHoldsIsNotRetried(t *testing.T) {
	o := run(t, cmp.Or(*seed, 2), guards{extraFaults: heldBeforeEvent, config: "recommended"}, *seed != 0)
	if len(o.violations)+len(o.harms) > 0 {
		t.Errorf("%v\nharm: %v", o.violations, o.harms)
	}
	if !strings.Contains(fmt.Sprint(o.trace), restartsNova) {
		t.Error("status has not asked an operator; -seed 2 -v prints the log")
	}
}

// docs/limits.md: nova-evac reports an error or a second guest until the failed host is back in service.
func TestTheHarmOfARequestAfterItsRetryIsReported(t *testing.T) {
	for _, name := range []string{lateAfterRetry, twiceAfterRetry} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			trace := fmt.Sprint(run(t, cmp.Or(*seed, 2), guards{extraFaults: name, config: "recommended"}, *seed != 0).trace)
			if !strings.Contains(trace, lateHarmReported) || strings.Contains(trace, lateHarmUnreported) {
				t.Error("no harm was done, or it was not reported; -seed 2 -v prints the log")
			}
		})
	}
}
