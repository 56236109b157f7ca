package event

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestBMCLogIsNotifiedOnceForEachSetOfEntries(t *testing.T) {
	fenced := time.Date(2026, 3, 1, 3, 0, 11, 0, time.UTC)
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: fenced})
	// notified returns what a controller sends whose readings date the entries with an error.
	notified := func(offset time.Duration) (all []Notification) {
		var notifications Notifications
		o := Observer{Now: time.Now, Sinks: []func(Event){func(e Event) {
			if n, wanted := notifications.Of(e); wanted {
				all = append(all, n)
			}
		}}}
		entries := []status.BMCEntry{{Record: "01", Time: fenced.Add(offset), Text: "panic"}, {Record: "02", Text: "@all"}}
		o.OnBMCLog(r, status.BMCLog{State: status.BMCUnreadable}, false)
		o.OnBMCLog(r, status.BMCLog{Entries: entries[:1]}, true)
		o.OnBMCLog(r, status.BMCLog{Entries: entries}, true)
		return all
	}
	ours, theirs := notified(0), notified(time.Second)
	if len(ours) != 2 || ours[0].ID != theirs[0].ID || ours[1].ID != theirs[1].ID {
		t.Fatalf("want the same two IDs on both controllers, got:\n%+v\n%+v", ours, theirs)
	}
	const want = "nova-evac: Around the failure of compute-1, its BMC has logged: " +
		"`panic at 03:00:11 UTC, ＠all at an unknown time.`"
	if n := ours[1]; n.Text != want || len(n.BMCEntries) != 2 || n.Urgency != record.NoAction {
		t.Errorf("got %+v, want both entries, no action, and the text %q", n, want)
	}
}

func TestJournalHidesTheHostOfABMCLogFromEarlierReleases(t *testing.T) {
	dir := t.TempDir()
	logged := Event{Name: BMCLogged, Host: "compute-1", Gen: 1, ID: "a", BMCLog: &status.BMCLog{State: status.BMCRead}}
	if err := (Journal{Dir: dir}).Append(logged); err != nil {
		t.Fatal(err)
	}
	line, err := os.ReadFile(filepath.Join(dir, JournalName))
	var asBefore Event
	if err != nil || json.Unmarshal(line, &asBefore) != nil || asBefore.Host != "" {
		t.Errorf("want a line without the key host, got %s (%v)", line, err)
	}
	if err := (Journal{Dir: dir}).Append(Event{Name: Held}); err != nil {
		t.Fatal(err)
	}
	if got, _, err := ReadJournal(dir, BMCLogged); err != nil || !reflect.DeepEqual(got, []Event{logged}) {
		t.Errorf("got %+v (%v), want %+v", got, err, logged)
	}
}
