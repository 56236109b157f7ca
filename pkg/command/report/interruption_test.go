package report

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// timedOut is the failure of a host whose monitor has interval=3s and timeout=10s.
var timedOut = cluster.Failure{Earliest: after(-14), Latest: after(-10), Detected: after(-1)}

// oneArrival returns the facts of the instance "a", which was requested after 5 s and launched after 13 s.
func oneArrival() Facts {
	return Facts{
		Fencing: Fencing{Gen: 1, Since: t0, Failure: timedOut}, Now: after(60), Service: nova.Service{Host: "compute-1"},
		Migrations: []nova.Migration{evacuated(1, "a", "compute-1", 5)},
		Servers:    map[string]nova.Server{"a": {ID: "a", Host: "compute-2", VMState: "active", Launched: after(13)}},
	}
}

func TestOutage(t *testing.T) {
	written := verify.Result{State: verify.Working, SilentAt: after(30), AliveAt: after(41)}
	works := func(second int) event.Event {
		return event.Event{Name: event.Working, Evacuation: 1, Time: after(second)}
	}
	journal := func(events ...event.Event) func(*Facts) { return func(f *Facts) { f.Fencing.Verifications = events } }
	server := func(change func(*nova.Server)) func(*Facts) {
		return func(f *Facts) { s := f.Servers["a"]; change(&s); f.Servers["a"] = s }
	}
	finding, repaired := event.Event{Name: event.NeedsLook, Evacuation: 1, DownAt: after(80)}, works(540)
	repaired.DownAt = after(480)
	locked := event.Event{Name: event.NeedsLook, Evacuation: 1, Finding: verify.NoWrites}
	deleted := func(events ...event.Event) func(*Facts) {
		return func(f *Facts) {
			f.Migrations, f.Servers, f.Fencing.Instances, f.Fencing.Verifications = nil, nil, []string{"a"}, events
		}
	}
	for _, c := range []struct {
		name       string
		result     verify.Result
		change     func(*Facts)
		want, text string // the limits, the ends and the known parts; and the cell DOWN
	}{
		{"both ends are known", written, journal(works(41)), "39 56 failure first_write 11.5 1 5 8 22", "39–56 s"},
		{"another supervisor has probed it", written, journal(works(55)), "39 70 failure first_write 11.5 1 5 8 22",
			"39–70 s"},
		{"nobody here has seen it work", written, nil, "39 56 failure first_write 11.5 1 5 8 22", "≥39 s"},
		{"the first probe finds a write", verify.Result{State: verify.Working, AliveAt: after(20)}, journal(works(20)),
			"22 35 failure first_write 11.5 1 5 8 3", "22–35 s"},
		{"no write yet", verify.Result{State: verify.Starting, SilentAt: after(50)}, nil,
			"22 29 failure guest_start 11.5 1 5 8", "≥22 s"},
		{"it never writes", verify.Result{State: verify.NeedsLook, Cause: verify.NoWrites}, nil,
			"22 29 failure guest_start 11.5 1 5 8", "unknown"},
		{"its finding is dismissed", verify.Result{State: verify.Exempt, Cause: verify.Dismissed}, journal(locked),
			"22 29 failure guest_start 11.5 1 5 8", "unknown"},
		{"its disk's lock is removed", written, journal(locked, works(41)), "39 56 failure working 11.5 1 5 8 22",
			"39–56 s"},
		{"it is deleted after it has worked", verify.Result{}, deleted(event.Event{Name: event.Working, Evacuation: 1,
			Instance: "a", Time: after(41), SilentAt: after(30)}), "38.5 56 failure working 11.5 1", "38–56 s"},
		{"it is deleted before that", verify.Result{}, deleted(), "0 0  ", "unknown"},
		{"its port is repaired", written, journal(finding, repaired), "489 555 failure working 11.5 1 5 8 22 474.5",
			"489–555 s"},
		{"its port is still unbound",
			verify.Result{State: verify.NeedsLook, Cause: verify.PortUnbound, DownAt: after(3000)},
			journal(finding), "3009 3015 failure fault 11.5 1 5 8", "≥50m9s"},
		{"the failure is unknown", written,
			func(f *Facts) { f.Fencing.Failure = cluster.Failure{}; journal(works(41))(f) },
			"28 42 fencing first_write 5 8 22", "≥28 s"},
		{"the launch time is overwritten", verify.Result{State: verify.Working}, server(func(s *nova.Server) { s.Launched = after(900) }),
			"14 31 failure guest_start 11.5 1 5 10", "≥14 s"},
		{"it is still down", verify.Result{}, func(f *Facts) { f.Migrations[0].Status = nova.StatusError },
			"69 75 failure report_end 11.5 1", "≥69 s"},
		{"Nova's clock is ahead", written, func(f *Facts) {
			f.Skew = nova.Skew{Min: time.Minute, Max: time.Minute}
			f.Fencing.Since, f.Fencing.Failure = after(-60), cluster.Failure{Earliest: after(-74), Latest: after(-70), Detected: after(-61)}
			journal(works(-19))(f)
		}, "39 56 failure first_write 11.5 1 5 8 22", "39–56 s"},
		{"it was stopped", verify.Result{State: verify.Exempt}, server(func(s *nova.Server) { s.VMState = "stopped" }),
			"0 0  ", "stopped"},
		{"it was stopped, and its user has started it since", verify.Result{State: verify.Exempt}, func(f *Facts) {
			f.ActionLogs = map[string][]nova.Action{"a": {{Name: "start", Started: after(50)},
				{Name: "stop", Started: after(-900)}}}
		}, "0 0  ", "stopped"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := oneArrival()
			f.Verifications = map[string]verify.Result{"a": c.result}
			if c.change != nil {
				c.change(&f)
			}
			r := Build(f)
			o := r.Instances[0].Interruption
			got := fmt.Sprintf("%g %g %s %s", time.Duration(o.Min).Seconds(), time.Duration(o.Max).Seconds(), o.From,
				o.To)
			for _, phase := range phases {
				if part := phase.of(o); part != nil {
					got += fmt.Sprint(" ", time.Duration(*part).Seconds())
				}
			}
			if text := r.downtimeText(r.Instances[0]); got != c.want || text != c.text {
				t.Errorf("got  %s, shown as %s\nwant %s, shown as %s", got, text, c.want, c.text)
			}
		})
	}
}

func TestSummaryCoversEveryInstance(t *testing.T) {
	down := func(name string, low, high time.Duration) Instance {
		o := Interruption{From: FromFailure, Min: Seconds(low * time.Second), Max: Seconds(high * time.Second),
			Complete: high > 0}
		return Instance{Name: name, Interruption: o}
	}
	for want, instances := range map[string][]Instance{
		"median 30–50 s, longest 160–220 s (c).": {down("a", 20, 50), down("b", 30, 40), down("c", 160, 220),
			{Stopped: true}},
		"median 30–220 s, longest ≥160 s (c).": {down("a", 20, 0), down("b", 30, 40), down("c", 160, 220)},
	} {
		if got := (Report{Instances: instances}).interruptionSummary(); got != "Downtime of 3 instances: "+want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestThePageHasNoHeadingsForPhasesThatItOmits(t *testing.T) {
	f := oneArrival()
	f.Fencing.Failure, f.Verifications = cluster.Failure{}, map[string]verify.Result{"a": {State: verify.Working}}
	var page strings.Builder
	if err := Build(f).HTML(&page); err != nil {
		t.Fatal(err)
	}
	const want = "<tr><th>Instance</th><th>Queue</th><th>Rebuild</th><th>Boot</th><th>Downtime</th></tr>"
	if _, got, _ := strings.Cut(page.String(), "Downtime by phase"); !strings.Contains(got, want) {
		t.Errorf("got %.300s, want %s", got, want)
	}
}

func TestOutageAndVerificationAreAbsentFromARehearsal(t *testing.T) {
	f := oneArrival()
	f.Fencing.Failure = cluster.Failure{}
	r := Build(f)
	var all strings.Builder
	if err := r.HTML(&all); err != nil {
		t.Fatal(err)
	}
	data, _ := json.Marshal(r)
	_, body, _ := strings.Cut(all.String(), "<body>")
	for _, word := range []string{"verif", "outage", "working", "sign of life", "etection", "≥"} {
		if strings.Contains(body+string(data)+r.Text(screen.Terminal{}), word) {
			t.Errorf("the report has %q", word)
		}
	}
}

func TestFailureMayBeJournaledAfterTheRecordIsGone(t *testing.T) {
	f, err := SelectFencing(nil, []event.Event{
		{Time: t0, Name: event.Fenced, Gen: 1, Since: t0}, {Time: after(2), Name: event.RecordDeleted, Gen: 1},
		{Time: after(5), Name: event.Detected, Gen: 1, Failure: timedOut}, {Time: after(9), Name: event.Working, Evacuation: 1},
	}, 0, "ctl1")
	if err != nil || f.Failure != timedOut || !f.Until.Equal(after(2)) || len(f.Verifications) != 1 {
		t.Errorf("%+v, %v", f, err)
	}
}
