package operator

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestDiskStakesAreOnlyTheDisksThatMayBeReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		localDisks                            string
		isShared, isKnown, isSilent, isWaived bool
		want                                  int
	}{
		"a peer finds the disk":                {isShared: true},
		"also with evacuate":                   {localDisks: rules.Evacuate, isShared: true},
		"the peer is silent":                   {isShared: true, isSilent: true},
		"it is silent, and known":              {localDisks: rules.Evacuate, isShared: true, isKnown: true, isSilent: true},
		"it is silent, and was never noted":    {localDisks: rules.Evacuate, isShared: true, isSilent: true, want: 1},
		"a local disk waits":                   {},
		"a local disk is evacuated":            {localDisks: rules.Evacuate, want: 1},
		"an operator gives up a known one too": {isShared: true, isKnown: true, isSilent: true, isWaived: true, want: 1},
	} {
		run(t, name, func(f *fixture) {
			_, err := f.cloud.AddInstances(novasim.Batch{Host: host, FromImage: true})
			f.must(err)
			if c.isShared {
				f.must(f.cloud.ChangeHost(host, novasim.HostChange{Storage: "nfs"}))
				f.must(f.cloud.ChangeHost(other, novasim.HostChange{Storage: "nfs"}))
			}
			if c.isSilent {
				f.must(f.cloud.ChangeHost(other, novasim.HostChange{Monitor: novasim.MonitorUnreachable}))
			}
			if c.isKnown {
				f.must(f.records.ReplaceSharing(f.Context(), "", disks.KnownOf([]string{host, other}).Encode()))
			}
			f.commands.Monitors, f.commands.AsksMonitors = f.cloud.Monitors(), true
			r, policy := record.NewlyFenced(host, "", record.Stamp{At: time.Now()}), settings.DefaultPolicy
			policy.Rules.LocalDisks, r.Waiver.Given = c.localDisks, c.isWaived
			got := 0
			for _, stake := range f.commands.DiskStakes(f.Context(), []record.Record{r}, policy, nil) {
				f.must(stake.Err)
				got += len(stake.Instances)
			}
			if got != c.want {
				f.Errorf("disks at stake: got %d, want %d", got, c.want)
			}
		})
	}
}
