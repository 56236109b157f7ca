package report

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

func TestReportSaysWhyItHasNoEntriesOfTheBMC(t *testing.T) {
	const hostile = "<script>\x1b[2J"
	for want, log := range map[string]status.BMCLog{
		"has no entry around the failure, as of 03:00:18Z.": {State: status.BMCRead, ReadAt: after(7)},
		"It is full": {State: status.BMCRead, ReadAt: after(7), IsFull: true},
		"could not be read from this machine (no": {State: status.BMCUnreadable, Error: "no answer" + hostile},
		"was not read (no IPMI)":                  {State: status.BMCUnsupported, Error: "no IPMI"},
		"A later reading has failed (no answer).": {State: status.BMCUnreadable, Error: "no answer", ReadAt: after(7),
			Entries: []status.BMCEntry{{Text: hostile}}},
	} {
		facts := eventful()
		facts.Fencing.BMCLog = &log
		r := Build(facts)
		var page strings.Builder
		if err := r.HTML(&page); err != nil {
			t.Fatal(err)
		}
		for _, got := range []string{r.Text(screen.Terminal{}), page.String()} {
			if !strings.Contains(got, want) || strings.Contains(got, "\x1b") {
				t.Errorf("want %q and no escape character in:\n%s", want, got)
			}
		}
		if strings.Contains(page.String(), "<script>") {
			t.Errorf("%s: the page has a script", want)
		}
	}
}

func TestReportHasTheLastReadingOfItsFencingAfterTheRecordIsGone(t *testing.T) {
	o := newOutage()
	first, second := status.BMCEntry{Time: after(-3), Text: "panic"}, status.BMCEntry{Time: after(200), Text: "boot"}
	o.log(7, event.Event{Name: event.BMCLogged, BMCLog: &status.BMCLog{Entries: []status.BMCEntry{first}}})
	late := o.journal[len(o.journal)-1]
	late.Time, late.BMCLog = after(330), &status.BMCLog{Entries: []status.BMCEntry{first, second}}
	other := late
	other.ID, other.BMCLog = "another", &status.BMCLog{}
	o.finish()
	o.returnHost()
	o.deleteRecord()

	r := o.report(t, append(o.journal, late, other), 0)
	if r.BMCLog == nil || len(r.BMCLog.Entries) != 2 {
		t.Errorf("the log: got %+v, want both entries", r.BMCLog)
	}
	if last := r.Events[len(r.Events)-1]; last.Name != event.RecordDeleted {
		t.Errorf("the timeline ends with %+v, want the record's deletion", last)
	}
}

func TestEntriesOfTheBMCAreOnNovasClock(t *testing.T) {
	facts := eventful()
	facts.Skew = nova.Skew{Min: time.Minute, Max: time.Minute}
	entries := Build(facts).BMCLog.Entries
	if !entries[1].Time.Equal(after(51)) || !entries[2].Time.IsZero() {
		t.Errorf("got %+v, want the second entry at %v, and the third without a time", entries, after(51))
	}
}
