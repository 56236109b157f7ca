package chaos

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestRareSequences(t *testing.T) {
	for _, c := range []struct{ scenario, config, wantInLog string }{
		{unprobedHostStaysOff, "off,gate,broker,poweron,autoreturn,noprobes", "asks an operator to check an overdue host"},
		{crashAfterLostShelve, "recommended", " restarts "},
		{guestInSecondCluster, "recommended", "status names the second guest: true"},
		{guestOnDestination, "recommended", "an operator makes "},
		{bootWithoutRecord, "recommended", "was lost; it was restored"},
	} {
		t.Run(c.scenario, func(t *testing.T) {
			t.Parallel()
			o := run(t, 1, guards{extraFaults: c.scenario, config: c.config}, *seed == 1)
			for _, v := range o.violations {
				t.Error(v)
			}
			if !slices.ContainsFunc(o.trace, func(e event) bool { return strings.Contains(fmt.Sprint(e), c.wantInLog) }) {
				t.Errorf("the log lacks %q; -seed 1 -v prints it", c.wantInLog)
			}
		})
	}
}
