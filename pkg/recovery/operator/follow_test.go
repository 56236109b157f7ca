package operator

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestAdmitWaitsForTheSupervisors(t *testing.T) {
	const (
		// The supervisors act this long after the request.
		delay = 100 * time.Second
		// stall is how long the fixture's commands wait for progress.
		stall = stallTimeout + time.Minute + followInterval
	)
	write := func(fields string) func(*fixture) { return func(f *fixture) { f.put(host, fields) } }
	report := func(reason record.Reason) func(*fixture) { return func(f *fixture) { f.setReason(host, reason) } }
	for _, tt := range []struct {
		name        string
		supervisors func(*fixture)
		wantAfter   time.Duration
		wantSuccess bool
		wantNotices int
	}{
		{"the record is deleted", func(f *fixture) { f.remove(host) }, delay, true, 0},
		{"in service, with instances that did not start", write("phase=returning failed=1"), delay, true, 1},
		{"the request is rejected", write("phase=returning"), delay, false, 0},
		{"rejected during failing evacuations", write("phase=evacuating failed=1"), delay, false, 0},
		{"fenced again", write("gen=2"), delay, false, 0},
		{"nothing happens", func(*fixture) {}, stall, false, 0},
		{"a new status is shown once, and is no progress", report(record.ReasonStorm), stall, false, 1},
		{"the wait for an owner is not shown", report(record.ReasonAwaitingOwner), stall, false, 0},
		{"a new phase is progress", write("wish=admit/1 phase=evacuating"), delay + stall, false, 0},
		{"a moved instance is progress", write("wish=admit/1 done=1"), delay + stall, false, 0},
		{"a power-on is progress", write("wish=admit/1 back=yes"), delay + stall, false, 0},
	} {
		run(t, tt.name, func(f *fixture) {
			f.put(host, "")
			f.setReason(host, record.ReasonMaintenance)
			var notices []string
			var results []error
			f.commands.Notice = func(_, text string) { notices = append(notices, text) }
			f.commands.Finished = func(_ string, err error) { results = append(results, err) }
			time.AfterFunc(delay-followInterval/2, func() { tt.supervisors(f) })
			start := time.Now()
			err := f.commands.Admit(f.Context(), host)
			if took := time.Since(start); took != tt.wantAfter || (err == nil) != tt.wantSuccess {
				f.Errorf("got %v after %v, want success=%t after %v", err, took, tt.wantSuccess, tt.wantAfter)
			}
			if len(results) != 1 || (results[0] == nil) != tt.wantSuccess || len(notices) != tt.wantNotices {
				f.Errorf("got the results %v and the notices %q", results, notices)
			}
		})
	}
}

func TestAdmitWaitsThroughTrouble(t *testing.T) {
	run(t, "a failed poll is not a deleted record", func(f *fixture) {
		f.put(host, "")
		f.records.beforeQuery = func(int) error {
			if f.record(host).Request != "" {
				return errOutage
			}
			return nil
		}
		start := time.Now()
		f.wantError(f.commands.Admit(f.Context(), host), errOutage)
		if took := time.Since(start); took < stallTimeout {
			f.Errorf("it gave up after %v", took)
		}
	})
	run(t, "without a status, it still says why it gives up", func(f *fixture) {
		f.put(host, "")
		const want = "was not carried out in time. The supervisors continue"
		if err := f.commands.Admit(f.Context(), host); err == nil || !strings.Contains(err.Error(), want) {
			f.Errorf("got %v, want: %s", err, want)
		}
	})
	run(t, "an interruption leaves the request", func(f *fixture) {
		f.put(host, "")
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		defer cancel()
		f.wantError(f.commands.Admit(ctx, host), context.DeadlineExceeded)
		f.wantRecord(host, "wish=admit/1")
	})
	run(t, "the return of one host is progress for the others", func(f *fixture) {
		f.put(host, "")
		f.put(other, "")
		time.AfterFunc(stallTimeout, func() { f.remove(host) })
		time.AfterFunc(2*stallTimeout, func() { f.remove(other) })
		f.must(f.commands.Admit(f.Context(), host, other))
	})
}
