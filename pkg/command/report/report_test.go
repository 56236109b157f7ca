package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

var t0 = time.Date(2026, 3, 1, 3, 0, 11, 0, time.UTC)

func after(seconds int) time.Time { return t0.Add(time.Duration(seconds) * time.Second) }

// eventful returns the facts of an evacuation with every kind of event.
func eventful() Facts {
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: t0, By: "ctl1"}).Claimed("ctl2", true, after(70))
	r.ID, r.Total, r.Done = "dgr3yvgc6io0", 7, 4
	host := func(seconds int, e event.Event) event.Event {
		e.Time, e.Machine, e.Host, e.Gen, e.ID = after(seconds), "ctl2", "compute-1", 1, r.ID
		return e
	}
	events := []event.Event{
		host(1, event.Event{Name: event.Fenced, Since: t0, By: "ctl1"}),
		host(2, event.Event{Name: event.Claimed, Owner: "ctl1", Claim: "ctl1/a/20"}),
		host(20, event.Event{Name: event.Held, Hold: record.HeldByOperator, Why: "an operator's 'nova-evac resume compute-1': the disks are looked at"}),
		host(35, event.Event{Name: event.Resumed}),
		host(41, event.Event{Name: event.Failed, Instance: "id-5", InstanceName: "mail-1",
			Why: "HTTP 403: Policy doesn't allow os_compute_api:os-evacuate to be performed."}),
		host(70, event.Event{Name: event.Claimed, Owner: "ctl2", Claim: "ctl2/b/20", PreviousOwner: "ctl1"}),
		host(71, event.Event{Name: event.Unconfirmed, Instance: "id-3", InstanceName: "web-3", Why: "the owner before may have sent it"}),
		host(71, event.Event{Name: event.Unconfirmed, Instance: "id-5", InstanceName: "mail-1", Why: "the owner before may have sent it"}),
		host(72, event.Event{Name: event.Claimed, Owner: "ctl2", Claim: "ctl2/b/20"}), // seen again after a restart
		host(80, event.Event{Name: event.Skipped, Instance: "id-6", InstanceName: "build<script>alert(1)</script>-6",
			Why: "Nova does not evacuate an instance that is suspended"}),
	}
	bmcLog := &status.BMCLog{State: status.BMCRead, ReadAt: after(7),
		Entries: []status.BMCEntry{
			{Record: "0100020ca2a3692000040c106f01ffff", Time: after(-140), Text: "memory: uncorrectable error (sensor 0x10)"},
			{Record: "0200028fa2a369410003204b6fa16572", Time: after(-9), IsFatal: true,
				Text: "operating system: critical stop (kernel panic)"},
			{Record: "0300f020004b65726e656c2070616e69", Text: "vendor's record of type 0xf0"},
		}}
	record := func(id int, instance, dest string, status nova.Status, began, ended int) nova.Migration {
		return nova.Migration{ID: id, Instance: instance, Source: "compute-1", Dest: dest, Status: status, Created: after(began), Updated: after(ended)}
	}
	action := func(request string, began int, dest string, ended int, err string) nova.EvacuateAction {
		a := nova.EvacuateAction{Request: request, Started: after(began), Dest: dest, Failed: err != "", Err: err}
		if ended > 0 {
			a.Finished = after(ended)
		}
		return a
	}
	server := func(id, name, host, state string) nova.Server {
		return nova.Server{ID: id, Name: name, Host: host, VMState: state, Project: "p" + id[len(id)-1:]}
	}
	launched := func(seconds int, s nova.Server) nova.Server { s.Launched = after(seconds); return s }
	return Facts{
		Fencing: Fencing{Gen: 1, ID: r.ID, Since: t0, By: "ctl1", Here: "ctl2", Seen: after(1), Record: &r, BMCLog: bmcLog,
			Events: events, Failure: timedOut,
			Verifications: []event.Event{{Time: after(41), Name: event.Working, Evacuation: 1}}},
		ProjectNames: map[string]string{"p1": "shop", "p2": "shop", "p4": "=billing"},
		Now:          after(130), Service: nova.Service{Host: "compute-1.example.org"},
		Migrations: []nova.Migration{
			record(9, "id-7", "compute-4", nova.StatusPreMigrating, 110, 112),
			record(8, "id-4", "compute-3", nova.StatusDone, 80, 126), record(7, "id-8", "compute-2", nova.StatusDone, 62, 70),
			record(6, "id-3", "compute-2", nova.StatusDone, 75, 103), record(5, "id-4", "compute-2", nova.StatusFailed, 40, 52),
			record(4, "id-3", "compute-4", nova.StatusPreMigrating, 8, 9), record(2, "id-2", "compute-3", nova.StatusDone, 5, 33),
			record(1, "id-1", "compute-2", nova.StatusDone, 4, 18), record(3, "id-9", "compute-2", nova.StatusDone, 5, 19),
		},
		OnHost: []nova.Server{server("id-5", "mail-1", "compute-1.example.org", "active"),
			server("id-6", "build<script>alert(1)</script>-6", "compute-1.example.org", "suspended"),
			server("id-7", "データベース-7", "compute-1.example.org", "active")},
		Servers: map[string]nova.Server{"id-1": launched(16, server("id-1", "web-1", "compute-2", "active")),
			"id-2": launched(33, server("id-2", "web-2", "compute-3", "active")),
			"id-3": launched(500, server("id-3", "web-3", "compute-2", "active")), "id-4": launched(126, server("id-4", "db-4", "compute-3", "active")),
			"id-8": launched(70, server("id-8", "idle-8", "compute-2", "stopped"))},
		Actions: map[string][]nova.EvacuateAction{
			"id-1": {action("req-1", 4, "compute-2", 18, "")}, "id-2": {action("req-2", 5, "compute-3", 33, "")},
			"id-3": {action("req-3", 8, "compute-4", 0, ""), action("req-4", 75, "compute-2", 103, "")},
			"id-4": {action("req-5", 40, "compute-2", 52,
				"libvirtError: internal error: qemu unexpectedly closed the monitor\x1b[2J"),
				action("req-6", 80, "compute-3", 126, "")},
			"id-5": {}, "id-6": {}, "id-7": {action("req-7", 110, "compute-4", 0, "")}, "id-8": {action("req-8", 62, "compute-2", 70, "")},
			"id-9": {action("req-9", 5, "compute-2", 19, "")},
		},
		Verifications: map[string]verify.Result{
			"id-1": {State: verify.Working, SilentAt: after(30), AliveAt: after(41)},
			"id-2": {State: verify.NeedsLook, Cause: verify.PortUnbound, Subject: "port-2", DownAt: after(130),
				SilentAt: after(50), AliveAt: after(61)},
			"id-3": {State: verify.Unverified, Cause: verify.NoDiagnostics}, "id-4": {State: verify.Starting},
			"id-8": {State: verify.Exempt, Cause: verify.Inactive}, "id-9": {State: verify.Exempt, Cause: verify.Gone},
		},
		Gaps: []string{"3 events that the local journal has lost, possibly of other hosts"},
	}
}

func TestTheReportTellsWhatHasHappened(t *testing.T) {
	r := Build(eventful())
	var page bytes.Buffer
	if err := r.HTML(&page); err != nil {
		t.Fatal(err)
	}
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	for name, got := range map[string]string{
		"eventful-80.txt": r.Text(screen.Terminal{Width: 80}), "eventful.txt": r.Text(screen.Terminal{}),
		"eventful.json": string(data) + "\n", "eventful.html": page.String(),
	} {
		golden.Compare(t, filepath.Join("testdata", name), got)
	}
	if text := page.String() + r.Text(screen.Terminal{}); strings.Contains(text, "\x1b") || strings.Contains(page.String(), "<script>alert") {
		t.Error("a text from outside steers the terminal or the page")
	}
	for _, asset := range []string{"src=", "href=", "url(", "@import", "http:", "https:"} {
		if strings.Contains(page.String(), asset) {
			t.Errorf("the page needs something from outside: %s", asset)
		}
	}
}

func TestDowntimesCountFromTheFencingToTheStartOfTheGuest(t *testing.T) {
	instances := map[string]Instance{}
	for _, i := range Build(eventful()).Instances {
		instances[i.Name] = i
	}
	for _, c := range []struct {
		name    string
		state   InstanceState
		down    int
		results []AttemptResult
	}{
		{"web-1", Back, 16, []AttemptResult{AttemptSucceeded}},                   // Nova closed its evacuation at 18
		{"web-3", Back, 103, []AttemptResult{AttemptNoResult, AttemptSucceeded}}, // it was rebuilt once more, long after
		{"db-4", Back, 126, []AttemptResult{AttemptFailed, AttemptSucceeded}},
		{"mail-1", Waiting, 130, nil},
		{"データベース-7", Rebuilding, 130, []AttemptResult{AttemptInProgress}},
		{"", Deleted, 0, []AttemptResult{AttemptSucceeded}},
	} {
		t.Run(c.name+" "+string(c.state), func(t *testing.T) {
			i := instances[c.name]
			var results []AttemptResult
			for _, a := range i.Attempts {
				results = append(results, a.Result)
			}
			if got := time.Duration(i.Downtime).Round(time.Second); c.state != Deleted &&
				(i.State != c.state || got != time.Duration(c.down)*time.Second) || fmt.Sprint(results) != fmt.Sprint(c.results) {
				t.Errorf("%s, down %v, %v", i.State, got, results)
			}
		})
	}
}

func TestTheMomentOfTheFencingIsByNovasClock(t *testing.T) {
	skewed := nova.Skew{Min: 59 * time.Second, Max: 61 * time.Second}
	marked := func(gen int, at time.Time) nova.Service {
		r := record.NewlyFenced("compute-1", "", record.Stamp{At: t0, By: "ctl1"})
		r.Gen, r.ID = gen, "id"
		w := r.NovaMarker()
		w.FencedAt, w.Uncertainty = at, time.Second
		return nova.Service{ForcedDown: true, DisabledReason: w.DisabledReason()}
	}
	here := Fencing{Gen: 1, ID: "id", Since: t0, By: "ctl1", Here: "ctl1"}
	there := Fencing{Gen: 1, ID: "id", Since: t0, By: "ctl1", Here: "ctl2"}
	seen := func(at time.Time) Fencing { f := there; f.Seen = at; return f }
	for _, c := range []struct {
		name string
		f    Facts
		want time.Time
		gaps string
	}{
		{"stamped here, and the clocks agree", Facts{Fencing: here, Skew: nova.Skew{Min: -time.Second, Max: time.Second}}, t0.Add(halfSecond), ""},
		{"stamped here, a minute behind Nova", Facts{Fencing: here, Skew: skewed}, t0.Add(time.Minute + halfSecond), ""},
		{"stamped elsewhere, and Nova was told by somebody who agrees", Facts{Fencing: there, Service: marked(1, t0)}, t0.Add(halfSecond), ""},
		{"stamped elsewhere, and Nova was told by somebody who is a minute behind",
			Facts{Fencing: there, Service: marked(1, t0.Add(time.Minute))}, t0.Add(time.Minute + time.Second), ""},
		{"Nova was told of another fencing", Facts{Fencing: there, Service: marked(2, t0.Add(time.Minute))}, t0.Add(halfSecond), "the clock skew between Nova and ctl1"},
		{"stamped elsewhere, and seen here at once", Facts{Fencing: seen(after(1))}, t0.Add(halfSecond), ""},
		{"stamped elsewhere, by a clock that is wrong", Facts{Fencing: seen(after(300))}, after(300), "the exact time of the fencing"},
		{"nobody knows, but Nova shows evacuations",
			Facts{Migrations: []nova.Migration{{Created: after(9)}, {Created: after(5)}}}, after(5).Add(halfSecond),
			"the time of the fencing"},
		{"nobody knows anything", Facts{Now: after(9)}, after(9), "neither this machine nor Nova"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, gaps := c.f.fencedAt()
			if !got.Equal(c.want) || strings.Join(gaps, "") == "" != (c.gaps == "") || !strings.Contains(strings.Join(gaps, ""), c.gaps) {
				t.Errorf("%v, %q", got, gaps)
			}
		})
	}
}

func TestTheFencingIsChosen(t *testing.T) {
	seen := func(seconds int, id string, gen int, name event.Name) event.Event {
		e := event.Event{Time: after(seconds), Name: name, Host: "compute-1", ID: id, Gen: gen}
		if name == event.Fenced {
			e.Since, e.By = after(seconds), "ctl1"
		}
		return e
	}
	// The host is fenced twice, let in, and fenced again under another id.
	events := []event.Event{
		seen(0, "a", 1, event.Fenced), seen(10, "a", 1, event.Claimed), seen(60, "a", 2, event.Fenced), seen(70, "a", 2, event.Evacuated),
		seen(100, "a", 2, event.RecordDeleted), seen(500, "b", 1, event.Fenced),
	}
	now := record.NewlyFenced("compute-1", "", record.Stamp{At: after(500), By: "ctl1"})
	now.ID = "b"
	for _, c := range []struct {
		name   string
		r      *record.Record
		events []event.Event
		gen    int
		since  int // -1: nobody knows
		until  int // 0: it is not over
		err    string
	}{
		{"the record's", &now, events, 0, 500, 0, ""},
		{"the record's, without a journal", &now, nil, 0, 500, 0, ""},
		{"the last one of the journal", nil, events[:5], 0, 60, 100, ""},
		{"the first one, until the host was fenced again", nil, events[:5], 1, 0, 60, ""},
		{"of two lives the later one", &now, events, 1, 500, 0, ""},
		{"one of the life before", &now, events, 2, 60, 100, ""},
		{"the record was lost, and written again", nil, append(events[:5:5], seen(110, "a", 2, event.Claimed)), 0, 60, 0, ""},
		{"nothing is known", nil, nil, 0, -1, 0, ""},
		{"one that nobody knows", &now, events, 7, 0, 0, "generation 7 is unknown here; known generations: 1, 2, 1"},
		{"one, and nothing is known at all", nil, nil, 1, 0, 0, "omit --gen to use Nova's records"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f, err := SelectFencing(c.r, c.events, c.gen, "ctl1")
			if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Fatal(err)
			}
			since, until := after(c.since), time.Time{}
			if c.since < 0 || c.err != "" {
				since = time.Time{}
			}
			if c.until > 0 {
				until = after(c.until)
			}
			if !f.Since.Equal(since) || !f.Until.Equal(until) {
				t.Errorf("since %v, until %v", f.Since, f.Until)
			}
		})
	}
}

func TestWhatBefallsManyAtOnceIsOneEvent(t *testing.T) {
	at := time.Date(2026, 3, 1, 3, 0, 20, 0, time.UTC)
	back := func(name, on string, after time.Duration) Instance {
		return Instance{ID: "id-" + name, Name: name, State: Back, On: on, Since: at.Add(after)}
	}
	failed := func(name, why string) Instance {
		return Instance{ID: "id-" + name, Name: name, State: Failed, Attempts: []Attempt{{Ended: at, Dest: "compute-3", Result: AttemptFailed, Why: why}}}
	}
	got := attemptEntries([]Instance{
		back("a", "compute-2", 0), back("b", "compute-3", 0), back("c", "compute-2", 0), back("d", "compute-2", 0), back("e", "compute-2", 0),
		back("f", "compute-2", time.Second), {ID: "id-g", State: Waiting},
		failed("h", "no space"), failed("i", "no space"), failed("j", "no network"),
	})
	var said []string
	for _, e := range got {
		said = append(said, fmt.Sprintf("%d %s", len(e.Instances), e.What))
	}
	want := []string{"4 a, c, d and 1 more were evacuated to compute-2", "1 b was evacuated to compute-3", "1 f was evacuated to compute-2",
		"2 h, i failed on compute-3: no space", "1 j failed on compute-3: no network"}
	if !slices.Equal(said, want) {
		t.Errorf("%q", said)
	}
}
