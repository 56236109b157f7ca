package losthosts

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestColdStartOfAHostWithAnEarlierRecord(t *testing.T) {
	started := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	earlier, atStart := record.Stamp{At: started.Add(-time.Hour)}, record.Stamp{At: started.Add(time.Minute)}
	inService := record.NewlyRebooted("compute-1", "", record.Outage{From: earlier.At.Add(-time.Minute), To: earlier.At}, 1, earlier)
	failed := record.NewlyFenced("compute-1", "", earlier)
	for name, c := range map[string]struct {
		record record.Record
		late   bool
	}{
		"it had none":                         {record.NewlyFenced("compute-1", "", atStart), true},
		"it was in service":                   {inService.NextGeneration("", atStart), true},
		"it was in service, and fenced twice": {inService.NextGeneration("", atStart).NextGeneration("", atStart), true},
		"it had failed before the blackout":   {failed.NextGeneration("", atStart), false},
	} {
		stored, err := record.Parse("compute-1", c.record.Encode())
		coldStart := ColdStart{started: started, awaited: map[string]bool{"compute-1": true}}
		if err != nil || coldStart.HasFenced(stored) != c.late {
			t.Errorf("%s: %s, %v: want late=%t", name, c.record.Encode(), err, c.late)
		}
	}
}
