package operator

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// hangRebuilds leaves the rebuild of the first instance overdue. That of the second has only just begun.
func (f *fixture) hangRebuilds() {
	f.die()
	f.forceDown()
	f.put(host, "phase=evacuating owner=ctl2")
	time.Sleep(10 * time.Second)
	f.evacuate(f.instances[0])
	time.Sleep(time.Hour)
	f.evacuate(f.instances[1])
	time.Sleep(10 * time.Second)
}

// wantReset checks which instances are in error.
func (f *fixture) wantReset(ids ...string) {
	f.Helper()
	for _, id := range f.instances {
		if state := f.cloud.Instance(id).VMState; (state == "error") != slices.Contains(ids, id) {
			f.Errorf("instance %s is %s; want only %v in error", id, state, ids)
		}
	}
}

// collidedNova shows that two destinations have begun the request for one instance.
type collidedNova struct {
	Nova
	instance string
}

func (n collidedNova) RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error) {
	events, err := n.Nova.RebuildEvents(ctx, id, created)
	if id == n.instance {
		events.Started, events.Rebuilds = created, 2
	}
	return events, err
}

func TestRetry(t *testing.T) {
	run(t, "ends the wait after a collision only for what is named", func(f *fixture) {
		f.hangRebuilds()
		f.evacuate(f.instances[0])
		f.evacuate(f.instances[1])
		time.Sleep(time.Hour)
		f.must(f.commands.Nova.Reset(f.Context(), f.instances[0], "error"))
		f.commands.Nova = collidedNova{f.commands.Nova, f.instances[0]}
		_ = f.wantRefusal(func() error { return f.commands.Retry(f.Context(), host, f.instances[1:]) })
		f.must(f.commands.Retry(f.Context(), host, f.instances))
		f.wantRecord(host, "abandoned=4")
	})
	run(t, "resets only what is overdue", func(f *fixture) {
		f.hangRebuilds()
		f.must(f.commands.Retry(f.Context(), "compute-1", nil))
		f.wantReset(f.instances[0])
		f.wantRecord(host, "abandoned=1 owner=ctl2")
	})
	run(t, "resets only what is named", func(f *fixture) {
		f.hangRebuilds()
		time.Sleep(time.Hour)
		f.must(f.commands.Retry(f.Context(), host, f.instances[1:]))
		f.wantReset(f.instances[1])
		f.wantRecord(host, "abandoned=2")
	})
	run(t, "keeps an earlier declaration", func(f *fixture) {
		f.hangRebuilds()
		time.Sleep(time.Hour)
		f.must(f.commands.Retry(f.Context(), host, f.instances[1:]))
		f.must(f.commands.Retry(f.Context(), host, f.instances[:1]))
		f.wantRecord(host, "abandoned=2")
	})
	run(t, "accepts what the owner waits for on a destination that is forced down", func(f *fixture) {
		f.hangRebuilds()
		f.must(f.cloud.ChangeHost(other, novasim.HostChange{Power: "off"}))
		f.must(f.cloud.SetService(other, nova.Down("fenced")))
		f.must(f.cloud.ResetState(f.instances[0], "active", ""))
		_ = f.wantRefusal(func() error { return f.commands.Retry(f.Context(), host, nil) })
		f.setReason(host, record.ReasonRebuildOverdue)
		f.must(f.commands.Retry(f.Context(), host, nil))
		f.wantReset(f.instances[0])
	})
	run(t, "ignores an instance that was just deleted", func(f *fixture) {
		f.hangRebuilds()
		f.failNova("Reset", nova.ErrNotFound)
		f.must(f.commands.Retry(f.Context(), host, nil))
	})
	run(t, "reports a failed reset", func(f *fixture) {
		f.hangRebuilds()
		f.failNova("Reset", errOutage)
		f.wantError(f.commands.Retry(f.Context(), host, nil), errOutage)
	})
}

func TestRetryOfARequestBehindAnotherRebuild(t *testing.T) {
	const overdue = history.MinOverdue + time.Minute
	for _, tt := range []struct {
		name string
		// The rebuild ahead began age ago, and the waiting request is overdue.
		age             time.Duration
		source          string
		both, isRefused bool
	}{
		{name: "one from another host", source: twinX, age: time.Minute, isRefused: true},
		{name: "an overdue one from another host", source: twinX, age: overdue},
		{name: "an overdue one that is left alone", source: host, age: overdue, isRefused: true},
		{name: "an overdue one that is retried too", source: host, age: overdue, both: true},
		{name: "one that is older than any slow one", source: host, age: history.MaxOverdue + time.Minute},
	} {
		runWithLimit(t, tt.name, 1, func(f *fixture) {
			ahead := f.instances[1]
			if tt.source != host {
				ids, err := f.cloud.AddInstances(novasim.Batch{Host: tt.source, Count: 1})
				f.must(err)
				f.must(f.cloud.ChangeHost(tt.source, novasim.HostChange{Power: "off"}))
				f.must(f.cloud.SetService(tt.source, nova.Down("fenced")))
				ahead = ids[0]
			}
			f.die()
			f.forceDown()
			f.put(host, "phase=evacuating owner=ctl2")
			time.Sleep(10 * time.Second)
			f.evacuate(ahead)
			time.Sleep(10 * time.Second)
			f.evacuate(f.instances[0])
			time.Sleep(max(tt.age, overdue))
			f.commands.Nova = lateNova{f.commands.Nova, ahead, time.Now().Add(-tt.age)}

			ids := f.instances[:1]
			if tt.both {
				ids = f.instances
			}
			retry := func() error { return f.commands.Retry(f.Context(), host, ids) }
			if tt.isRefused {
				f.wantError(f.wantRefusal(retry), errInLine)
				return
			}
			f.must(retry())
			f.wantReset(ids...)
		})
	}
}

// lateNova shows that a destination has begun the rebuild of one instance at a given time.
type lateNova struct {
	Nova
	instance string
	began    time.Time
}

func (n lateNova) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	records, err := n.Nova.Evacuations(ctx, host, since)
	for k := range records {
		if records[k].Instance == n.instance {
			records[k].Updated = n.began
		}
	}
	return records, err
}

func TestRetryRefusals(t *testing.T) {
	const sinceTheFencing = " since=2000-01-01T00:02:00Z"
	for _, tt := range []struct {
		name    string
		arrange func(*fixture)
		both    bool
		want    error
	}{
		{name: "one of the instances is not overdue", arrange: func(*fixture) {}, both: true},
		{name: "no record", arrange: func(f *fixture) { f.remove(host) }, want: ErrNoRecord},
		{name: "evacuated", arrange: func(f *fixture) { f.put(host, "phase=evacuated"+sinceTheFencing) }},
		{name: "malformed record", arrange: func(f *fixture) { f.put(host, "done=x"+sinceTheFencing) }},
		{name: "unavailable services", arrange: func(f *fixture) { f.failNova("Services", errOutage) },
			want: errOutage},
		{name: "unavailable evacuations", arrange: func(f *fixture) { f.failNova("Evacuations", errOutage) },
			want: errOutage},
		{name: "unknown IDs of the evacuations", arrange: func(f *fixture) { f.failNova("EvacuationsOf", errOutage) },
			want: errOutage},
		{name: "the record cannot be written", arrange: func(f *fixture) { f.failQuery(3) }, want: errOutage},
	} {
		run(t, tt.name, func(f *fixture) {
			f.hangRebuilds()
			tt.arrange(f)
			var ids []string
			if tt.both {
				ids = f.instances
			}
			err := f.wantRefusal(func() error { return f.commands.Retry(f.Context(), host, ids) })
			if tt.want != nil {
				f.wantError(err, tt.want)
			}
			f.wantReset()
		})
	}
	run(t, "no rebuild is overdue", func(f *fixture) {
		f.put(host, "phase=evacuating")
		_ = f.wantRefusal(func() error { return f.commands.Retry(f.Context(), host, nil) })
	})
}
