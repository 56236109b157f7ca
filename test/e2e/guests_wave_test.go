package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestGuestsMoveInOneWave has real libvirt and OVN rebuild as many guests at once as the defaults allow for two
// destinations. Each has to write to its old disk and to answer ping.
func TestGuestsMoveInOneWave(t *testing.T) {
	const host, batches, perBatch = "compute-1", 4, 5
	c := startRecommendedLab(t, lab.Options{Guests: lab.SharedDisks, OVN: true})
	var guests []guest
	for range batches { // a boot has five minutes
		var names []string
		for n := range perBatch {
			names = append(names, fmt.Sprint("wave-", len(guests)+n))
		}
		guests = append(guests, c.bootGuests(host, names...)...)
	}
	cut := time.Now()
	c.cutPower(host)
	api, mostAtOnce := c.nova(), 0
	c.must(lab.Wait(c.Context(), 10*time.Minute, "all evacuations to end", func(context.Context) error {
		var records struct {
			Migrations []struct{ Status nova.Status }
		}
		api.get(c, "/os-migrations?migration_type=evacuation", &records)
		count := map[nova.Status]int{}
		for _, m := range records.Migrations {
			count[m.Status]++
		}
		mostAtOnce = max(mostAtOnce, count[nova.StatusPreMigrating])
		if count[nova.StatusDone]+count[nova.StatusCompleted] < len(guests) {
			return fmt.Errorf("their records are %v", count)
		}
		return nil
	}))
	c.awaitReturnOnNova(host) // a returning host deletes the disks that it takes for its own
	c.requireRunningAgain(guests, "compute-2", "compute-3")
	c.requireReportedAsWorking(host, guests)
	c.Logf("%d rebuilds ran at once, and the last guest wrote %v after the power cut", mostAtOnce,
		c.lastBoot(guests).Sub(cut).Round(time.Second))
	if mostAtOnce <= evacuate.Burst {
		c.Errorf("%d rebuilds ran at once, want more than %d", mostAtOnce, evacuate.Burst)
	}
}
