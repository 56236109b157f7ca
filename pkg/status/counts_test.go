package status

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// midway returns a host of whose 24 instances 6 have moved, after a change.
func midway(change func(*Host)) []Host {
	h := Host{Host: "c1", Phase: record.Evacuating, Gen: 1, Owner: "ctl1", Since: now,
		Done: 6, Total: 24,
		Reason: record.ReasonInProgress, Urgency: record.NoAction, WaitingFor: "12 queued."}
	change(&h)
	return []Host{h}
}

func unchanged(*Host) {}

func TestAnOlderCountNeverReplacesANewerOne(t *testing.T) {
	for _, tt := range []struct {
		name        string
		shown, poll func(*Host)
		done, total int
	}{
		{"progress", unchanged, func(h *Host) { h.Done = 7 }, 7, 24},
		{"the record lags", unchanged, func(h *Host) { h.Done = 0 }, 6, 24},
		{"a takeover", unchanged, func(h *Host) { h.Done, h.Owner, h.Updated = 0, "ctl2", now }, 6, 24},
		{"a record without counts", unchanged, func(h *Host) { h.Counts = record.Counts{} }, 6, 24},
		{"a hold", unchanged, func(h *Host) { h.Done, h.Phase, h.Reason = 0, Held, record.ReasonStorm }, 6, 24},
		{"a problem is not hidden", unchanged, func(h *Host) {
			h.Done, h.Failed, h.Reason, h.WaitingFor = 5, 1, record.ReasonInstancesFailed, "No capacity."
		}, 6, 24},
		{"an evacuated instance is deleted", unchanged, func(h *Host) { h.Done, h.Total = 5, 23 }, 5, 23},
		{"another instance is found", unchanged, func(h *Host) { h.Total = 25 }, 6, 25},
		{"the next generation", unchanged, func(h *Host) { h.Done, h.Gen = 0, 2 }, 0, 24},
		{"the next outage", unchanged, func(h *Host) { h.Done, h.Since = 0, now.Add(time.Hour) }, 0, 24},
		{"another host", unchanged, func(h *Host) { h.Done, h.Host = 0, "c2" }, 0, 24},
		{"the final count", unchanged, func(h *Host) { h.Done, h.Phase = 5, record.Evacuated }, 5, 24},
		{"a reopened evacuation", func(h *Host) { h.Phase = record.Evacuated }, func(h *Host) { h.Done = 5 }, 5, 24},
	} {
		want := midway(tt.poll)
		want[0].Done, want[0].Total = tt.done, tt.total
		if diff := cmp.Diff(want, WithNewestCounts(midway(tt.shown), midway(tt.poll))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestTheTextOfTheProgressStaysWithItsCount(t *testing.T) {
	for _, m := range []record.Message{
		record.NoActionNeeded(record.ReasonInProgress, "18 queued.", ""),
		record.NoActionNeeded(record.ReasonStorm, "Evacuation starts unless more hosts fail.", ""),
		record.AsConfigured(record.ReasonDelay, "Evacuation starts in 3s.", ""),
	} {
		shown, older := midway(unchanged), midway(func(h *Host) { h.Done = 0 })
		older[0] = older[0].WithStatus(record.Join(m))
		if diff := cmp.Diff(shown, WithNewestCounts(shown, older)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", m.Reason, diff)
		}
	}
}
