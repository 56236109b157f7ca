package stored

import (
	"encoding/json"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// notInTimeline are the events that a report's timeline does not take from the journal, and why.
var notInTimeline = map[event.Name]string{
	event.Sent:  "Nova's own records show each request",
	event.Moved: "Nova's own records show each arrival",
}

func TestJournalsOpenWhole(t *testing.T) {
	inEach(t, "journals/*", func(t *testing.T, dir string) {
		events, malformed, err := event.ReadJournal(dir)
		must(t, err)
		stored := lines(t, filepath.Join(dir, "journal.jsonl"))
		if len(events) != len(stored) {
			t.Fatalf("events: got %d and %d malformed, want %d", len(events), malformed, len(stored))
		}
		for n, e := range events {
			written, err := json.Marshal(e)
			must(t, err)
			var got, want map[string]any
			must(t, json.Unmarshal(written, &got))
			must(t, json.Unmarshal([]byte(stored[n]), &want))
			if !reflect.DeepEqual(got, want) {
				t.Errorf("line %d:\n got %s\nwant %s", n+1, written, stored[n])
			}
			if notInTimeline[e.Name] == "" && !isReported(t, e, events) {
				t.Errorf("line %d is in no report: %s", n+1, stored[n])
			}
		}
	})
}

// isReported reports whether the report of an event's fencing has the event, when Nova has forgotten everything.
func isReported(t *testing.T, e event.Event, journal []event.Event) bool {
	t.Helper()
	ofHost := slices.DeleteFunc(slices.Clone(journal), func(other event.Event) bool { return other.Host != e.Host })
	fencing, err := report.SelectFencing(nil, ofHost, e.Gen, e.Machine)
	must(t, err)
	if e.IsVerification() {
		isUnderstood := e.Result().State != "" || e.Name == event.DiskReplaced
		return isUnderstood && slices.Contains(fencing.Verifications, e)
	}
	built := report.Build(report.Facts{Fencing: fencing, Service: nova.Service{Host: e.Host}, Now: e.Time.Add(time.Hour)})
	return slices.ContainsFunc(built.Events, func(entry report.TimelineEntry) bool { return shows(entry, e) })
}

// shows reports whether an entry of a timeline stands for an event.
func shows(entry report.TimelineEntry, e event.Event) bool {
	switch {
	case e.Name == event.Claimed:
		return (entry.Name == e.Name || entry.Name == report.Takeover) && strings.HasPrefix(entry.What, e.Owner)
	case entry.Name != e.Name:
		return false
	case e.Name == event.Held: // the label before the text names the kind of hold
		return strings.HasPrefix(entry.What, "held ") && strings.HasSuffix(entry.What, e.Why)
	case e.Instance != "": // events with one cause share an entry, which has the first one's text
		isExplained := strings.HasSuffix(entry.What, e.Why) || strings.Contains(entry.What, "for example")
		return isExplained && slices.Contains(entry.Instances, e.Instance)
	}
	return true
}
