package history

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Nova makes a disk anew from its image if the disk counts as
// lost. So a disk that still exists must never count as lost.
func TestADiskIsLostOnlyWhereNovaComputeHasDestroyedIt(t *testing.T) {
	at := func(clock string) time.Time {
		day, err := time.Parse(time.TimeOnly, clock)
		if err != nil {
			t.Fatal(err)
		}
		return time.Date(2026, 3, 2, day.Hour(), day.Minute(), 0, 0, time.UTC)
	}
	fencing := func(by string) FencingTime {
		return Clock{}.RecordedFencing(record.Record{Since: at("03:00:00"), StampedBy: by}, record.NovaMarker{}, "here", FirstSeen{Before: at("03:10:00")})
	}
	for _, c := range []struct {
		name             string
		created, updated string
		status           nova.Status
		dest, by         string
		lost, inDoubt    bool
	}{
		{"it is on its way", "03:01:00", "03:01:00", nova.StatusPreMigrating, "d1", "here", true, true},
		{"it was on its way when its host was started", "03:01:00", "03:05:00", nova.StatusCompleted, "d1", "here", true, true},
		{"it has come back since, and the host was fenced after that", "01:00:00", "02:00:00", nova.StatusCompleted, "d1", "here", false, false},
		{"it was sent before this fencing, and the host was started after it", "02:59:00", "03:05:00", nova.StatusCompleted, "d1", "here", true, true},
		{"the same, and nobody knows when the fencing was by Nova's clock", "02:50:00", "03:05:00", nova.StatusCompleted, "d1", "elsewhere", false, true},
		{"the host was started during an outage that this record does not cover", "02:50:00", "02:55:00", nova.StatusCompleted, "d1", "here", false, true},
		{"its rebuild has failed", "03:01:00", "03:02:00", nova.StatusFailed, "d1", "here", false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := Read(Snapshot{Host: "src", Fenced: fencing(c.by), Began: at("03:20:00"), Now: at("03:20:00"),
				Services: []nova.Service{{Host: "src", ForcedDown: true}, {Host: "d1", Up: true, Enabled: true}},
				Servers:  []nova.Server{{ID: "a", VMState: "active", Host: "src"}},
				Evacuations: []nova.Migration{{ID: 1, Instance: "a", Source: "src", Dest: c.dest, Status: c.status,
					Created: at(c.created), Updated: at(c.updated)}}})
			if lost := h.Instances[0].DiskLost(); lost != c.lost || h.Instances[0].DiskMayBeLost() != c.inDoubt {
				t.Errorf("%v: %+v", lost, h.Instances[0].Evacuations)
			}
		})
	}
}
