package event

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestEachCrashHasOneIDOnAllControllers(t *testing.T) {
	var sent []Notification
	observe := func(machine string, emit func(*Observer)) {
		var notifications Notifications
		emit(&Observer{Machine: machine, Now: time.Now, Sinks: []func(Event){func(e Event) {
			if n, wanted := notifications.Of(e); wanted {
				sent = append(sent, n)
			}
		}}})
	}
	first := status.Crash{Host: "compute-1", Node: "compute-1", Instance: "id", Name: "@here", Run: "1"}
	second, old := first, first
	second.Run, old.Preexisting = "2", true
	observe("ctl1", func(o *Observer) { o.OnCrash(first); o.OnRestart(first); o.OnCrash(second) })
	observe("ctl2", func(o *Observer) { o.OnCrash(first) })
	observe("ctl3", func(o *Observer) { o.OnCrash(old) })
	if len(sent) != 4 || sent[0].ID != sent[3].ID || sent[0].ID == sent[1].ID || sent[0].ID == sent[2].ID {
		t.Fatalf("the notifications are %+v", sent)
	}
	for _, n := range sent {
		if n.Urgency != record.NoAction || n.Instance != "id" || strings.Contains(n.Text, "@") || !strings.Contains(n.Text, "compute-1") {
			t.Errorf("the notification is %+v", n)
		}
	}
}

func TestHangIsNotifiedAndStaysOutOfTheJournal(t *testing.T) {
	var emitted Event
	observer := &Observer{Machine: "ctl1", Now: time.Now, Sinks: []func(Event){func(e Event) { emitted = e }}}
	observer.OnHang(status.Crash{Host: "compute-1", Node: "compute-1", Instance: "id", Name: "db", Run: "1/2/3"})
	n, wanted := new(Notifications).Of(emitted)
	if !wanted || n.localOnly || n.Instance != "id" || !strings.Contains(n.Text, "does not answer on compute-1") {
		t.Errorf("the notification is %+v, and is wanted: %t", n, wanted)
	}
	journal := Journal{Dir: t.TempDir()}
	if err := journal.Append(emitted); err != nil {
		t.Fatal(err)
	}
	if events, _, err := ReadJournal(journal.Dir); len(events) > 0 || err != nil {
		t.Errorf("the journal has %+v, %v", events, err)
	}
}
