package chaos

import (
	"testing"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// A fault that hides a guest starts no second one if the monitor of the rebuild's host reports that guest.
func TestAMonitorRevealsAGuestThatAFaultHides(t *testing.T) {
	blind := guards{noCutOff: true, noGuestReports: true, config: "recommended"}
	seed := findViolation(t, blind, novasim.SplitBrain, 87)
	t.Logf("found with seed %d", seed)
	blind.noGuestReports = false
	if o := run(t, seed, blind, false); o.shows(novasim.SplitBrain, blind) {
		t.Errorf("seed %d has split brain although the monitors report their guests:\n%v", seed, o.violations)
	}
}
