package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

var t0 = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

func day(n int) time.Time { return t0.AddDate(0, 0, n) }

func onDay(n int) Entry {
	return Entry{Host: "compute-1", Key: "a.1", From: day(n), To: day(n).Add(time.Hour)}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDir(t *testing.T) Dir { return Of(t.TempDir()) }

// contents returns what each of a history's outages decodes to.
func contents(t *testing.T, d Dir) string {
	t.Helper()
	entries, err := d.Entries()
	must(t, err)
	var all []string
	for _, e := range entries {
		var text string
		if d.Load(e, &text) != nil {
			text = "damaged"
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

func TestHistoryOfAStateDirSurvivesAReboot(t *testing.T) {
	for stateDir, want := range map[string]Dir{
		"/run/nova-evac": Lasting, "/var/run/other/": Lasting, "/srv/state": "/srv/state/history",
		"/runner": "/runner/history", "ctl1": "ctl1/history",
	} {
		if got := Of(stateDir); got != want {
			t.Errorf("%s: got %s, want %s", stateDir, got, want)
		}
	}
}

func TestFileNamesKeepAnyEntry(t *testing.T) {
	for want, e := range map[string]Entry{
		"20260301T030000Z_20260301T040000Z_a.1_compute-1.json.gz": onDay(0),
		"20260301T030000Z_open_a%5Fb.2_..%2Fmy_host.json.gz":      {Host: "../my_host", Key: "a_b.2", From: t0},
	} {
		if parsed, isEntry := parseEntry(want); e.fileName() != want || parsed != e || !isEntry {
			t.Errorf("got %s and %+v, want %s and %+v", e.fileName(), parsed, want, e)
		}
	}
}

func TestSaveReplacesEarlierVersionsAndIsPrivate(t *testing.T) {
	d, open := newDir(t), Entry{Host: "compute-1", Key: "a.1", From: t0}
	must(t, errors.Join(d.Save(open, "open"), d.Save(onDay(0), "first", open), d.Save(onDay(0), "second", onDay(0)),
		d.SaveWatch(Watch{})))
	copyJournal(t, d, journalWith(t, eventsOn(1)...))
	if got := contents(t, d); got != "second" {
		t.Errorf("got %q, want only the last version", got)
	}
	must(t, filepath.Walk(string(d), func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return err
	}))
}

func TestLoadFindsEveryTruncationAndChangedByte(t *testing.T) {
	const text = "down for 97 s"
	d := newDir(t)
	must(t, d.Save(onDay(0), text))
	path := d.path(outagesDir, onDay(0).fileName())
	whole, err := os.ReadFile(path)
	must(t, err)
	for n := range whole {
		changed := slices.Clone(whole)
		changed[n] ^= 1
		for _, damaged := range [][]byte{whole[:n], changed} {
			must(t, os.WriteFile(path, damaged, 0o600))
			if got := contents(t, d); got != "damaged" && (got != text || len(damaged) < len(whole)) {
				t.Errorf("damage at byte %d: got %q", n, got)
			}
		}
	}
}

func TestTornWriteLeavesThePreviousVersion(t *testing.T) {
	d := newDir(t)
	must(t, d.Save(onDay(0), "whole"))
	torn := d.path(outagesDir, "."+onDay(0).fileName()+".new")
	must(t, os.WriteFile(torn, []byte("\x1f\x8b\x00\x00"), 0o600))
	if got := contents(t, d); got != "whole" {
		t.Errorf("got %q, want the previous version", got)
	}
	_, err := d.Prune(MaxSize, t0)
	must(t, err)
	if _, err := os.Stat(torn); err == nil {
		t.Error("the remains of the write are kept")
	}
}

// The limit on a file's size applies to the whole process, so no test of this package is parallel.
func TestFullDiskLeavesThePreviousVersion(t *testing.T) {
	d, open := newDir(t), Entry{Host: "compute-1", Key: "a.1", From: t0}
	must(t, d.Save(open, "open"))
	var before syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before))
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 10, Max: before.Max}))
	rewriteErr, finishErr := d.Save(open, "later", open), d.Save(onDay(0), "finished", open)
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before))
	if got := contents(t, d); got != "open" || rewriteErr == nil || finishErr == nil {
		t.Errorf("got %q, %v and %v; want the previous version, and two errors", got, rewriteErr, finishErr)
	}
}

func TestPruneDeletesTheOldest(t *testing.T) {
	for _, c := range []struct {
		name    string
		days    []int
		maxSize int64
		want    string
		horizon time.Time
	}{
		{"400 days are kept", []int{0, 400}, MaxSize, "0 400", time.Time{}},
		{"401 are not", []int{0, 1, 2, 402}, MaxSize, "2 402", onDay(1).To},
		{"an outage in the future ages no other", []int{0, 400, 3000}, MaxSize, "0 400 3000", time.Time{}},
		{"the size is limited", []int{0, 1, 2}, 2 * blockSize, "1 2", onDay(0).To},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newDir(t)
			for _, n := range c.days {
				must(t, d.Save(onDay(n), fmt.Sprint(n)))
			}
			horizon, err := d.Prune(c.maxSize, day(1000))
			if got := contents(t, d); got != c.want || !horizon.Equal(c.horizon) || err != nil {
				t.Errorf("got %q until %v, %v; want %q until %v", got, horizon, err, c.want, c.horizon)
			}
		})
	}
}

func TestMissedIsWhatNoPeriodCovers(t *testing.T) {
	spans := func(days ...int) (all []Span) {
		for pair := range slices.Chunk(days, 2) {
			all = append(all, Span{day(pair[0]), day(pair[1])})
		}
		return all
	}
	for _, c := range []struct{ watched, want []Span }{
		{nil, spans(10, 20)}, {spans(0, 30), nil}, {spans(0, 5, 25, 30), spans(10, 20)},
		{spans(0, 12, 14, 18), spans(12, 14, 18, 20)}, {spans(15, 30, 0, 13, 11, 12), spans(13, 15)},
	} {
		if got := Missed(Span{day(10), day(20)}, c.watched); !slices.Equal(got, c.want) {
			t.Errorf("%v: got %v, want %v", c.watched, got, c.want)
		}
	}
}
