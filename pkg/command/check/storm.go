package check

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/guard"
)

// stormRemedy ends the hold of the next failure.
const stormRemedy = "return the hosts that are down to service, or disable them in Nova"

// checkNextFailure warns if the guard would take the failure of one more host for a storm.
func (ck *checker) checkNextFailure(f Facts, directory hostname.Directory) {
	now := facts.Snapshot{Directory: directory, Records: f.Records}
	if f.Cluster != nil {
		now.View = f.Cluster.View
	}
	var running []string
	for _, s := range directory.Services {
		if s.Up && !s.TakenOutOfUse() {
			running = append(running, s.Host)
		}
	}
	held, why := guard.HeldFailures(now, f.Supervisor.Guard, running, f.Now)
	if len(held) > 0 && len(running) > 1 { // the last host has no destination anyway, which other findings say
		ck.add(Warning, Storm, "", fmt.Sprintf("If one more host fails (%s), its evacuation is held: then %s",
			hostname.Few(held), why), stormRemedy)
	}
}

// HeldNotes returns a plan's note if the guard would hold the evacuation of a host, by its name in Nova.
func HeldNotes(now facts.Snapshot, limits settings.Guard, host string, at time.Time) []string {
	if held, why := guard.HeldFailures(now, limits, []string{host}, at); len(held) > 0 {
		return []string{"Its evacuation would be held as a mass failure: then " + why + " To prevent that, " +
			stormRemedy + "."}
	}
	return nil
}
