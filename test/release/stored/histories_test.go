package stored

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// forgetful is a cloud whose instances have all been deleted. Any other request panics.
type forgetful struct{ report.Cloud }

func (forgetful) Skew() nova.Skew                                         { return nova.Skew{} }
func (forgetful) ProjectNames(context.Context) (map[string]string, error) { return nil, nil }
func (forgetful) Servers(context.Context, string) ([]nova.Server, error)  { return nil, nil }

func (forgetful) Server(context.Context, string) (nova.Server, error) {
	return nova.Server{}, nova.ErrNotFound
}

func (forgetful) Evacuations(context.Context, string, time.Time) ([]nova.Migration, error) {
	return nil, nil
}

func (forgetful) RecentEvacuations(context.Context, time.Duration) ([]nova.Migration, error) {
	return nil, nil
}

// everything returns all outages of a history, without a journal.
func everything(t *testing.T, dir archive.Dir) report.Period {
	t.Helper()
	site, err := report.NewSite(t.Context(), report.Sources{Cloud: forgetful{}, Now: time.Now, Archives: []archive.Dir{dir}}, "")
	must(t, err)
	p, err := site.Between(t.Context(), "", time.Unix(0, 0), time.Time{})
	must(t, err)
	return p
}

// lacking returns the path of a value of want that got lacks, or "". Both are decoded JSON, and got may have more keys.
func lacking(got, want any) string {
	switch want := want.(type) {
	case map[string]any:
		object, _ := got.(map[string]any)
		for key, value := range want {
			if path := lacking(object[key], value); path != "" {
				return "." + key + path
			}
		}
	case []any:
		list, _ := got.([]any)
		if len(list) != len(want) {
			return "[]"
		}
		for n, value := range want {
			if path := lacking(list[n], value); path != "" {
				return "[]" + path
			}
		}
	default:
		if got != want {
			return "="
		}
	}
	return ""
}

func TestHistoriesOpenWhole(t *testing.T) {
	dirs, _ := filepath.Glob("histories/*")
	if len(dirs) == 0 {
		t.Fatal("there is no history")
	}
	for _, path := range dirs {
		dir := archive.Dir(path)
		p := everything(t, dir)
		entries, entriesErr := dir.Entries()
		files, filesErr := os.ReadDir(filepath.Join(path, "outages"))
		watch, watchErr := dir.Watch()
		must(t, errors.Join(entriesErr, filesErr, watchErr))
		if len(p.Outages) != len(files) || p.Total.Downtime.Min == 0 {
			t.Fatalf("%s: got %d outages of %d, with the sums %+v", path, len(p.Outages), len(files), p.Total)
		}
		if watch.Kept.To.IsZero() || len(watch.Periods) == 0 || watch.Periods[0].To.IsZero() || watch.Controller == "" {
			t.Errorf("%s: its watched periods: got %+v", path, watch)
		}
		for n, e := range entries {
			var want struct {
				Report any `json:"report"`
			}
			var got any
			shown, err := json.Marshal(p.Outages[n])
			must(t, errors.Join(err, json.Unmarshal(shown, &got), dir.Load(e, &want)))
			if key := lacking(got, want.Report); key != "" {
				t.Errorf("%s: the report of %+v has lost %s", path, e, key)
			}
		}
	}
}

func TestJournalOfTheLastReleaseIsTakenOver(t *testing.T) {
	journal := read(t, "testdata/0.9.0-26a62409/journals/morning/journal.jsonl")
	synctest.Test(t, func(t *testing.T) {
		stateDir := t.TempDir()
		dir := archive.Of(stateDir)
		must(t, os.WriteFile(filepath.Join(stateDir, event.JournalName), []byte(journal), 0o600))
		events, _, err := dir.Journal(stateDir)
		must(t, err)
		time.Sleep(time.Until(events[len(events)-1].Time) + time.Hour)
		keeper := report.Keeper{Dir: dir, StateDir: stateDir, Log: logrus.NewEntry(logrus.New()),
			Snapshot:     func() status.Snapshot { return status.Snapshot{} },
			ProjectNames: func() map[string]string { return nil },
			Sources: func(context.Context) (report.Sources, error) {
				return report.Sources{Cloud: forgetful{}, Journal: events, Here: "ctl1", Now: time.Now}, nil
			}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		keeper.Run(ctx)
		var sums strings.Builder
		must(t, everything(t, dir).ProjectsCSV(&sums))
		if want := ",shop,1,1,0,41,132\n"; !strings.Contains(sums.String(), want) {
			t.Errorf("got\n%swant %q", &sums, want)
		}
	})
}
