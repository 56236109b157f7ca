package rehearsal

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

func TestARehearsalMovesTheDisksThatMonitorsHaveFound(t *testing.T) {
	for lag, want := range map[time.Duration]int{time.Minute: 1, 2 * disks.MarkLifetime: 0} {
		f := cloudOf(1)
		server := &f.Instances["compute-1"][0]
		server.FromImage = true
		lastMark := f.Now.Add(-9 * time.Hour) // by the host's own clock
		f.Looks = map[string]rules.Looks{"compute-1": {LastMark: lastMark, HasMarked: true, By: map[string]rules.Look{
			"compute-3": {Kind: instancemonitor.Files, Mark: lastMark.Add(-lag),
				Found: map[string]bool{server.ID: true}},
		}}}
		if r := rehearse(t, f)[0]; r.Counts.Back != want || want > 0 && r.Instances[0].DiskMayBeReplaced {
			t.Errorf("with a mark that lags by %v: got %+v, want %d back with their disks", lag, r.Instances, want)
		}
	}
}

func TestARehearsalGivesUpNoDiskThatIsKnownToBeShared(t *testing.T) {
	for want, known := range [][]string{{"compute-1", "compute-3"}, nil} {
		f := cloudOf(1)
		f.Instances["compute-1"][0].FromImage = true
		f.Policy.Rules.LocalDisks = rules.Evacuate
		f.Looks = map[string]rules.Looks{"compute-1": {KnownGroup: known}}
		if r := rehearse(t, f)[0]; r.Counts.Back != want {
			t.Errorf("with the known group %v: got %+v, want %d back", known, r.Instances, want)
		}
	}
}
