package gate

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestGateWaitsForTheRecordOfItsBoot(t *testing.T) {
	const pending, absent, settled = cluster.BootPending, cluster.NoSupervisorYet, cluster.BootSettled
	// until returns one progress until a time after the gate's start, and then another.
	until := func(change time.Duration, before, after cluster.BootProgress) func(time.Duration) cluster.BootProgress {
		return func(elapsed time.Duration) cluster.BootProgress {
			if elapsed < change {
				return before
			}
			return after
		}
	}
	fenced := record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()})
	for name, c := range map[string]struct {
		progress    func(time.Duration) cluster.BootProgress
		err         error
		hasOpened   bool
		record      record.Record
		opensAfter  time.Duration
		lastMessage string
	}{
		"a supervisor answers": {progress: until(6*time.Second, pending, settled), opensAfter: 6 * time.Second,
			lastMessage: "waits until a supervisor has recorded this boot"},
		"no record can come": {progress: until(0, pending, settled)},
		"Nova is down": {progress: until(0, pending, pending), opensAfter: 10 * time.Minute,
			lastMessage: "because no supervisor has written one in 10 minutes"},
		"no supervisor starts": {progress: until(0, absent, absent), opensAfter: 2 * time.Minute,
			lastMessage: "because no supervisor runs"},
		"one starts late": {progress: until(time.Minute, absent, pending), opensAfter: 10 * time.Minute,
			lastMessage: "has written one"},
		"the supervisors stop": {progress: until(time.Minute+time.Second, pending, absent), opensAfter: 3 * time.Minute,
			lastMessage: "because no supervisor runs"},
		"the report fails": {progress: until(0, absent, absent), err: errors.New("refused"), opensAfter: 2 * time.Minute,
			lastMessage: "report it to the cluster: refused"},
		"nova-compute is restarted":       {hasOpened: true},
		"the host returns from a fencing": {record: released(fenced, time.Now())},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, reported, message, records := time.Now(), false, "", &store.Memory{}
				g := Gate{Host: "compute-1", Records: records, Members: joined, PollInterval: 2 * time.Second,
					Stamp: NewStamp(t.TempDir(), "compute-1"), Notify: func(text string) { message = text }}
				g.Boot = &BootWait{
					Report: func(context.Context, string, cluster.View) (cluster.BootProgress, error) {
						reported = true
						return c.progress(time.Since(began)), c.err
					},
					Withdraw: func(context.Context) error { reported = false; return nil },
				}
				var err error
				if c.hasOpened {
					err = g.Stamp.write()
				} else if c.record.Gen > 0 {
					_, err = records.Create(t.Context(), c.record)
				}
				err = errors.Join(err, g.Wait(t.Context()))
				if took := time.Since(began); err != nil || took != c.opensAfter || reported ||
					!strings.Contains(message, c.lastMessage) {
					t.Errorf("after %v: %v; the boot is still reported: %t; last message: %s", took, err, reported, message)
				}
			})
		})
	}
}

// A supervisor answers after it has restored the record of a fencing, which the gate's last poll has not seen yet.
func TestAnswerDoesNotOpenAGateThatARecordHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := &store.Memory{}
		g := Gate{Host: "compute-1", Records: records, Members: joined, PollInterval: 2 * time.Second,
			Stamp: NewStamp(t.TempDir(), "compute-1"), Notify: func(string) {}}
		g.Boot = &BootWait{
			Report: func(ctx context.Context, _ string, _ cluster.View) (cluster.BootProgress, error) {
				_, err := records.Create(ctx, record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}))
				return cluster.BootSettled, err
			},
			Withdraw: func(context.Context) error { return nil },
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := g.Wait(ctx); !errors.Is(err, ErrHeld) {
			t.Errorf("got %v", err)
		}
	})
}
