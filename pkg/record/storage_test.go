package record_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

var lastMarkTime = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

func TestStorageKeepsTheBestTime(t *testing.T) {
	earlier, later := lastMarkTime, lastMarkTime.Add(time.Hour)
	reported := func(at time.Time) record.Storage {
		return record.Storage{LastMark: at, IsReported: true, Kind: "files"}
	}
	for name, c := range map[string]struct{ a, b, want record.Storage }{
		"the later report":          {reported(earlier), reported(later), reported(later)},
		"a report, even an old one": {reported(earlier), record.Storage{LastMark: later}, reported(earlier)},
		"the earlier sign of life": {record.Storage{LastMark: earlier}, record.Storage{LastMark: later},
			record.Storage{LastMark: earlier}},
		"a mark that a peer has seen": {record.Storage{LastMark: later}, record.Storage{Kind: "ceph", IsShared: true},
			record.Storage{LastMark: later, Kind: "ceph", IsShared: true}},
	} {
		if one, other := c.a.With(c.b), c.b.With(c.a); one != c.want || other != c.want {
			t.Errorf("%s: got %+v and %+v, want %+v", name, one, other, c.want)
		}
	}
}

func TestStorageLastsUntilTheHostRunsAgain(t *testing.T) {
	now := record.Stamp{At: lastMarkTime.Add(24 * time.Hour)}
	known := record.Storage{LastMark: lastMarkTime, IsReported: true, Kind: "files", IsShared: true}
	r := record.NewlyFenced("compute-1", "", now)
	r.Storage = known
	on, _ := r.Finished(now.At).WithPowerSeen(record.PowerOn, now.At)
	running, _ := r.WithPowerSeen(record.ComputeRunning, now.At)
	for name, c := range map[string]struct {
		before record.Record
		want   record.Storage
	}{
		"off": {r, known}, "on": {on, known}, "running": {running, record.Storage{}},
		"returned": {on.Returned("", now.At), record.Storage{}},
	} {
		got, err := record.Parse(r.Host, c.before.NextGeneration("", now).Encode())
		if err != nil || got.Storage != c.want {
			t.Errorf("a host that is %s is fenced again: got %+v (%v), want %+v", name, got.Storage, err, c.want)
		}
	}
	// Release 0.8.0 keeps the key as it is, whether or not the host has run.
	got, err := record.Parse(r.Host, strings.Replace(r.Encode(), "gen=1", "gen=2", 1))
	if want := (record.Storage{Kind: "files", IsShared: true}); err != nil || got.Storage != want {
		t.Errorf("after a fencing by 0.8.0: got %+v (%v), want %+v", got.Storage, err, want)
	}
}
