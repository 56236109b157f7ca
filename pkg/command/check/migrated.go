package check

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// migrationSilence is how long the record of a live migration that is in progress may stay unchanged. Nova saves its
// progress every few seconds while it copies, but not while it cleans up afterwards.
const migrationSilence = 10 * time.Minute

// checkMigratedGuests names each instance whose guest may run on another host than Nova says. It omits live migrations
// that are making progress.
func (ck *checker) checkMigratedGuests(c *Cloud, now time.Time) {
	for _, host := range slices.Sorted(maps.Keys(c.Migrated.Value)) {
		for _, i := range c.Instances[host].Value {
			m, found := c.Migrated.Value[host][i.ID]
			if !found || m.Copying() && now.Sub(cmp.Or(m.Updated, m.Created)) < migrationSilence {
				continue
			}
			o := forecast.GuestElsewhere(m.Dest, i.ID)
			ck.add(Warning, Instances, o.ID,
				"Nova has instance "+record.QuoteName(cmp.Or(i.Name, i.ID))+" on "+host+", but "+o.Cause+
					". nova-evac would start it on no other host", o.Remedy)
		}
	}
}
