package history

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestARecordThatWasLostProvesNoMoment(t *testing.T) {
	seen := time.Date(2026, 3, 1, 3, 5, 0, 0, time.UTC)
	for by, proven := range map[string]bool{"ctl2": true, "": false} { // a record that is written again names no machine
		// The clock that has stamped the fencing is ahead.
		r := record.Record{Since: seen.Add(10 * time.Minute), StampedBy: by}
		fenced := Clock{}.RecordedFencing(r, record.NovaMarker{}, "ctl1", FirstSeen{After: seen, Before: seen.Add(time.Second)})
		if told := fenced.AddTo(record.NovaMarker{}); fenced.Proven() != proven || told.FencedAt.IsZero() == proven {
			t.Errorf("stamped by %q: proven %v, and Nova is told %v", by, fenced.Proven(), told.FencedAt)
		}
	}
}

func TestTheFirstEvacuationIsVerifiedAlthoughOneAPIsClockIsAhead(t *testing.T) {
	fenced := time.Date(2026, 3, 1, 3, 5, 0, 0, time.UTC)
	created := fenced.Add(time.Second) // by a clock that is right
	if since := (Clock{Ahead: 20 * time.Second}).LocalFencing(fenced).ArrivalsSince(); since.After(created) {
		t.Errorf("evacuations are verified from %v on", since)
	}
}
