package report

import (
	"encoding/json"
	"strings"
	"testing"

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
	const known = `"detection_seconds":11.5,"fencing_seconds":1,"queue_seconds":5,"rebuild_seconds":`
	written := verify.Result{State: verify.Working, SilentAt: after(30), AliveAt: after(41)}
	server := func(change func(*nova.Server)) func(*Facts) {
		return func(f *Facts) { s := f.Servers["a"]; change(&s); f.Servers["a"] = s }
	}
	for _, c := range []struct {
		name       string
		result     verify.Result
		change     func(*Facts)
		json, text string
	}{
		{"both ends are known", written, nil,
			`{"min_seconds":39,"max_seconds":56,"from":"failure","to":"first_write",` + known + `8,"boot_seconds":22}`, ": 48 s ±9."},
		{"the first probe finds a write", verify.Result{State: verify.Working, AliveAt: after(20)}, nil,
			`{"min_seconds":22,"max_seconds":35,"from":"failure","to":"first_write",` + known + `8,"boot_seconds":3}`, ": 29 s ±7."},
		{"no write yet", verify.Result{State: verify.Starting, SilentAt: after(50)}, nil,
			`{"min_seconds":22,"max_seconds":29,"from":"failure","to":"guest_start",` + known + `8}`, "Boot time is unknown for 1 instance"},
		{"the failure is unknown", written, func(f *Facts) { f.Fencing.Failure = cluster.Failure{} },
			`{"min_seconds":28,"max_seconds":42,"from":"fencing","to":"first_write","queue_seconds":5,"rebuild_seconds":8,"boot_seconds":22}`,
			"Downtime from the fencing to the first sign of life: 35 s ±7."},
		{"the launch time is overwritten", verify.Result{State: verify.Working}, server(func(s *nova.Server) { s.Launched = after(900) }),
			`{"min_seconds":14,"max_seconds":31,"from":"failure","to":"guest_start",` + known + `10}`, ">23 s ±9"},
		{"Nova's clock is ahead", written, func(f *Facts) {
			f.Skew = nova.Skew{Min: after(60).Sub(t0), Max: after(60).Sub(t0)}
			f.Fencing.Since, f.Fencing.Failure = after(-60), cluster.Failure{Earliest: after(-74), Latest: after(-70), Detected: after(-61)}
		}, `{"min_seconds":39,"max_seconds":56,"from":"failure","to":"first_write",` + known + `8,"boot_seconds":22}`, "48 s ±9"},
		{"it was stopped", verify.Result{State: verify.Exempt}, server(func(s *nova.Server) { s.VMState = "stopped" }),
			`{"min_seconds":0,"max_seconds":0,"from":"","to":""}`, "1 exempt from verification"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := oneArrival()
			f.Verifications = map[string]verify.Result{"a": c.result}
			if c.change != nil {
				c.change(&f)
			}
			r := Build(f)
			if got, _ := json.Marshal(r.Instances[0].Interruption); string(got) != c.json {
				t.Errorf("got  %s\nwant %s", got, c.json)
			}
			if text := r.Text(screen.Terminal{}); !strings.Contains(text, c.text) {
				t.Errorf("no %q in:\n%s", c.text, text)
			}
		})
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
	for _, word := range []string{"verif", "outage", "working", "sign of life", "etection", "±"} {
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
