package facts

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// cacheAt returns an empty cache, and a function that has it read a single record and reports whether that counts.
func cacheAt(now time.Time) (k *RecordCache, counts func(record.Record) bool) {
	k = newRecordCache()
	return k, func(r record.Record) bool { return len(k.Update([]record.Stored{{Record: r}}, now, now)) == 1 }
}

func TestAFencingCountsThatTheHookAddsToARecordFromAnOlderCIB(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	k, counts := cacheAt(now)
	first := record.NewlyFenced("compute-1", "", record.Stamp{At: now})
	counts(first)
	counts(first.NextGeneration("", record.Stamp{At: now.Add(time.Minute)}).Finished(now))
	k.Update(nil, now, now) // the host has returned
	if counts(first) {
		t.Error("the old record counts")
	}
	if !counts(first.NextGeneration("", record.Stamp{At: now.Add(time.Hour)})) {
		t.Error("the new fencing does not count")
	}
}

// The host returns and fails again between two reads, so the cache never sees it without a record.
func TestARecordThatTheNextOutageHasReplacedDoesNotCountAgain(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	_, counts := cacheAt(now)
	first := record.NewlyFenced("compute-1", "", record.Stamp{At: now})
	counts(first)
	counts(first.Finished(now))
	if !counts(record.NewlyFenced("compute-1", "", record.Stamp{At: now.Add(time.Hour)})) {
		t.Error("the new record does not count")
	}
	if counts(first) {
		t.Error("the old record counts")
	}
}
