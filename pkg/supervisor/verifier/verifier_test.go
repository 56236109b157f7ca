package verifier

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

func TestHostIsPolledWhileItsResultsCanChange(t *testing.T) {
	recorded := func(phase record.Phase, active bool) verifiedHost {
		stage := evacuationStage{known: true, recorded: true, phase: phase}
		return verifiedHost{record: record.Record{Phase: phase}, stage: stage, listed: stage, active: active}
	}
	for _, c := range []struct {
		name   string
		host   verifiedHost
		result verify.State
		want   time.Duration
	}{
		{"an owner evacuates it", recorded(record.Evacuating, true), verify.Working, verify.PollInterval},
		{"its phase has changed", verifiedHost{stage: evacuationStage{phase: record.Evacuated}}, verify.Working, verify.PollInterval},
		{"an instance is starting", verifiedHost{}, verify.Starting, verify.PollInterval},
		{"an instance is faulty", verifiedHost{}, verify.NeedsLook, verify.RecheckInterval},
		{"it is held, and an earlier owner's rebuilds may end", recorded(record.Evacuating, false), verify.Working, verify.RecheckInterval},
		{"it is evacuated, and its instances work", recorded(record.Evacuated, false), verify.Working, 0},
		{"its unfinished record was deleted", verifiedHost{record: record.Record{Phase: record.Evacuating}}, verify.Working, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			results := verify.Verification{Results: []verify.Result{{State: c.result}}}
			if got := c.host.pollInterval(results, false); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
			if got := c.host.pollInterval(results, true); (got > 0) != (c.want > 0 || c.host.stage.recorded) {
				t.Errorf("while a late request may arrive: got %v", got)
			}
		})
	}
}

// recordsState is a State that has only records.
type recordsState struct {
	State
	records []record.Stored
}

func (s recordsState) CachedRecords() []record.Stored { return s.records }

func TestOnlyTheRecordOfAFencingKeepsAFinishedVerification(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		record  record.Record
		deleted bool
	}{
		"a fencing": {record.Record{Host: "compute-1", Phase: record.Fenced, Gen: 1}, false},
		"a later boot": {record.NewlyRebooted("compute-1", "", record.Outage{From: now, To: now}, 1,
			record.Stamp{At: now}), true},
	} {
		t.Run(name, func(t *testing.T) {
			v := New(Options{State: recordsState{records: []record.Stored{{Record: c.record}}},
				StorageOf: func(r record.Record) record.Storage { return r.Storage },
				Now:       func() time.Time { return now }})
			v.stored = map[string]verify.Verification{"compute-1": {Host: "compute-1"}}
			h := v.host("compute-1")
			v.noteRecords()
			h.listed = h.stage
			if due := v.finish(); len(due) > 0 != c.deleted {
				t.Errorf("it deletes %v", due)
			}
		})
	}
}
