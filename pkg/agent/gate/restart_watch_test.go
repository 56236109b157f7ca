package gate

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

var inCluster = nodes("compute-1 compute-10")

// requesting returns a record that asks for the restart of this number.
func requesting(host string, number int) record.Record {
	now := time.Now()
	r := record.NewlyFenced(host, "", record.Stamp{At: now}).Returned("", now)
	r.Restart = record.Restart{Number: number, Needed: 1, At: now}
	return r
}

// watchOf returns the watch of compute-1, and whether it is announced.
func watchOf(t *testing.T, members view, stamp *Stamp, records ...record.Record) (RestartWatch, *bool) {
	recordStore, announced := &store.Memory{}, new(false)
	for _, r := range records {
		_, err := recordStore.Create(t.Context(), r)
		must(t, err)
	}
	return RestartWatch{
		Gate: Gate{Host: "compute-1.example.org", Records: recordStore, Members: members, PollInterval: time.Second, Notify: func(string) {},
			Node: func(context.Context) string { return "" }}, // Debian 13's remote nodes have no crm_node
		Announce: func(_ context.Context, runs bool) error { *announced = runs; return nil },
		Take:     stamp.TakeRestart,
	}, announced
}

func waitAMinute(t *testing.T, w RestartWatch) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return w.Wait(ctx)
}

func TestWhatEndsTheRestartWatch(t *testing.T) {
	own, waits := requesting("compute-1", 1), context.DeadlineExceeded
	byPlug := requesting("plug-7", 1)
	byPlug.Node = "compute-1"
	duplicate := record.NewlyFenced("compute-1.example.org", "compute-1", record.Stamp{At: time.Now()})
	for _, c := range []struct {
		name    string
		members view
		records []record.Record
		want    error
	}{
		{"a request", inCluster, []record.Record{own}, nil},
		{"one under the name of its plug", inCluster, []record.Record{byPlug}, nil},
		{"no node of its name", nodes("node-7"), []record.Record{own}, errNoNode},
		{"no record", inCluster, nil, ErrNotRecorded},
		{"another host's request", inCluster, []record.Record{requesting("compute-10", 1)}, ErrNotRecorded},
		{"a record without a request", inCluster, []record.Record{requesting("compute-1", 0)}, waits},
		{"a withdrawn request", inCluster, []record.Record{own.Returned("", time.Now())}, waits},
		{"a request without quorum", view{}, []record.Record{own}, waits},
		{"no record without quorum", view{}, nil, waits},
		{"a request while another record holds the gate", inCluster, []record.Record{own, duplicate}, waits},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, announced := watchOf(t, c.members, stampInFakeBoot(t), c.records...)
				if err := waitAMinute(t, w); !errors.Is(err, c.want) || *announced != (c.want == nil) {
					t.Errorf("got %v, want %v; announced: %v", err, c.want, *announced)
				}
			})
		})
	}
}

func TestEachRequestForARestartIsExecutedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stamp, r := stampInFakeBoot(t), requesting("compute-1", 1)
		for n, step := range []struct {
			number int
			want   error
		}{{1, nil}, {1, context.DeadlineExceeded}, {2, nil}} {
			r.Restart.Number = step.number
			w, _ := watchOf(t, inCluster, stamp, r)
			if err := waitAMinute(t, w); !errors.Is(err, step.want) {
				t.Errorf("step %d: got %v, want %v", n, err, step.want)
			}
		}
	})
}

func TestARestartThatCannotBeNotedIsLeftToAnOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stamp := stampInFakeBoot(t)
		must(t, os.WriteFile(filepath.Dir(stamp.path), nil, 0o600))
		w, announced := watchOf(t, inCluster, stamp, requesting("compute-1", 1))
		if err := waitAMinute(t, w); err == nil || errors.Is(err, context.DeadlineExceeded) || *announced {
			t.Errorf("got %v; announced: %v", err, *announced)
		}
	})
}
