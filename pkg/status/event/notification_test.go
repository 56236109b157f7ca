package event

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// notifications makes the Observer of one supervisor. told gives its notifications since the last call.
func notifications() (o *Observer, drain func() []Notification) {
	var all []Notification
	var notifications Notifications
	sink := func(e Event) {
		if n, wanted := notifications.Of(e); wanted {
			all = append(all, n)
		}
	}
	return &Observer{Machine: "ctl1", Now: func() time.Time { return t0 }, Sinks: []func(Event){sink}},
		func() []Notification {
			drain := all
			all = nil
			return drain
		}
}

func namesOf(notifications []Notification) string {
	var all []string
	for _, n := range notifications {
		all = append(all, strings.TrimSpace(string(n.Name)+" "+n.Instance))
	}
	return strings.Join(all, ", ")
}

// The journal is what older versions have written, and stays readable. Of the notifications, the keys, the
// events and the ids stay as they were, so that receivers understand each version. The texts are for people.
func TestTheJournalAndTheWebhookStayAsTheyWere(t *testing.T) {
	journal, err := os.ReadFile("testdata/journal.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	var written, sent strings.Builder
	var notifications Notifications
	for line := range strings.Lines(string(journal)) {
		var e Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatal(err)
		}
		if err := json.NewEncoder(&written).Encode(e); err != nil {
			t.Fatal(err)
		}
		e.Concern.Urgency = record.NoAction // the journal does not have it
		if n, wanted := notifications.Of(e); wanted {
			if err := json.NewEncoder(&sent).Encode(n); err != nil {
				t.Fatal(err)
			}
		}
	}
	golden.Compare(t, "testdata/journal.jsonl", written.String())
	golden.Compare(t, "testdata/webhook.jsonl", sent.String())
}

func TestNoControlCharacterOfAnInstanceIsTold(t *testing.T) {
	n, wanted := new(Notifications).Of(Event{Name: Failed, Host: "compute-1", Instance: "a",
		InstanceName: "データ\x1b]0;x\a",
		Why:          "qemu-img:\n\x1b[31merror\x1b[0m \u202eabc\u009b"})
	if drain := fmt.Sprintf("%+v", n); !wanted || strings.ContainsAny(drain, "\x1b\a\n\u202e\u009b") ||
		!strings.Contains(n.Text, "データ") || !strings.Contains(n.Reason, "[31merror") {
		t.Errorf("%q", drain)
	}
}

func TestWhatOperatorsHearOfAnEvacuation(t *testing.T) {
	fenced := record.NewlyFenced("compute-1", "", record.Stamp{At: t0, By: "ctl1"})
	claimed := fenced.Claimed("ctl1", false, t0)
	held := claimed.Held(record.HeldByGuard, record.LegacyStatus("half of the cloud"), t0)
	held.Owner = ""
	free := held.Held("", record.AwaitingOwner, t0)
	again := free.Claimed("ctl1", false, t0.Add(time.Second))
	other := again.Claimed("ctl2", false, t0.Add(time.Minute))
	other.Total = 2
	sees := func(first *Observer, records ...record.Record) {
		var all []record.Stored
		for _, r := range records {
			all = append(all, record.Stored{Record: r})
		}
		first.OnRecords(all)
	}
	one := func(state record.InstanceState, why string) evacuate.Progress {
		return evacuate.Progress{Instances: []evacuate.Verdict{{ID: "a", Name: "web", State: state}},
			Why: map[string]record.Message{"a": {Problem: why}}}
	}
	first, drain := notifications()
	second, drainSecond := notifications() // on another controller
	fails := func(why string) func() {
		return func() {
			first.OnProgress(again, one(record.InstanceSent, ""))
			first.OnProgress(again, one(record.InstanceFailed, why))
		}
	}
	sees(first)
	sees(second)
	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"it is fenced", func() { sees(first, fenced); sees(second, fenced) }, "fenced"},
		{"and held by the guard", func() { sees(first, claimed); sees(first, held); sees(second, held) }, "held"},
		{"which lets it go; the other one looks late",
			func() { sees(first, free); sees(first, again); sees(second, again) }, "resumed"},
		{"one is sent, and fails", fails("no room"), "begun, failed a"},
		{"and fails for the same reason", fails("no room"), ""},
		{"and for another one", fails("no disk"), "failed a"},
		{"its owner dies", func() { sees(first, other); sees(second, other) }, "taken_over"},
		{"and the next one goes on", func() { second.OnProgress(other, one(record.InstanceSent, "")) }, ""},
		{"it is evacuated", func() { sees(first, other.Finished(t0)); sees(second, other.Finished(t0)) }, "evacuated"},
		{"and let in", func() { sees(first); sees(second) }, "let_in"},
	} {
		step.do()
		events, too := drain(), drainSecond()
		if got := namesOf(events); got != step.want {
			t.Errorf("%s: %q, expected %q", step.name, got, step.want)
		}
		for _, e := range too { // both supervisors give a notification the same id and text
			if !slices.ContainsFunc(events, func(o Notification) bool { return o.ID == e.ID && o.Text == e.Text }) {
				t.Errorf("%s: the other one tells %+v", step.name, e)
			}
		}
	}
	first, drain = notifications()
	sees(first, held)
	if events := drain(); len(events) > 0 {
		t.Errorf("what was so before is told as new: %+v", events)
	}
}

func TestLetInHasItsCause(t *testing.T) {
	evacuating := record.NewlyFenced("compute-1", "", record.Stamp{At: t0}).Claimed("ctl1", false, t0)
	evacuated := evacuating.Finished(t0)
	booting, _ := evacuated.WithPowerSeen(record.PowerOn, t0)
	ids := map[status.Cause]string{}
	for _, c := range []struct {
		last record.Record
		want status.Cause
	}{
		{evacuated.Returned("ctl1", t0), Returned},
		{evacuated.WithRequest(record.RequestForget, t0), Forgotten},
		{evacuating.WithRequest(record.RequestForget, t0), Forgotten},
		{evacuating, RecordLost},
		{evacuated, status.Unknown},
		{booting, status.Unknown},
	} {
		o, drain := notifications()
		o.OnRecords([]record.Stored{{Record: c.last}})
		o.OnRecords(nil)
		n := drain()[0]
		if n.Name != ReturnedToService || n.Cause != c.want ||
			strings.Contains(n.Text, "back in service") != (c.want == Returned) {
			t.Errorf("want %s: %+v", c.want, n)
		}
		ids[n.Cause] = n.ID
	}
	if ids[RecordLost] == ids[Returned] || ids[status.Unknown] == ids[Returned] {
		t.Error("after a record was lost and restored, a receiver would drop the host's return")
	}
}

func TestStandingHoldKeepsItsID(t *testing.T) {
	held := record.NewlyFenced("compute-1", "", record.Stamp{At: t0}).Held(record.HeldBySource, record.Status{}, t0)
	o, drain := notifications()
	o.OnRecords(nil)
	o.OnRecords([]record.Stored{{Record: held}})
	sent := drain()
	o.OnRecords([]record.Stored{{Record: held.Claimed("ctl2", false, t0)}})
	if standing := o.Standing(); namesOf(standing) != "fenced, held" || standing[1].ID != sent[1].ID {
		t.Errorf("sent %+v, and now %+v", sent, standing)
	}
}

func TestATakeoverNamesItsCause(t *testing.T) {
	for previous, want := range map[string]string{"ctl1": "its supervisor has restarted", "ctl2": "ctl2 is gone"} {
		n, _ := notificationOf(Event{Name: Claimed, Host: "compute-1", Owner: "ctl1", PreviousOwner: previous})
		if n.Name != TakenOver || n.Reason != want {
			t.Errorf("from %s: %+v", previous, n)
		}
	}
}
