package status

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

var (
	working  = verify.Result{State: verify.Working}
	starting = verify.Result{State: verify.Starting}
	suspect  = verify.Result{State: verify.NeedsLook, Cause: verify.NoWrites, Instance: "id-1", Name: "db-1", Host: "compute-2"}
	broken   = verify.Result{State: verify.NeedsLook, Cause: verify.PortDown, Instance: "id-2", Name: "web\x1b[2J", Host: "compute-3", Subject: "port-2"}
	unknown  = verify.Result{State: verify.Unverified, Cause: verify.NoNeutron}
)

func verified(results ...verify.Result) []verify.Verification {
	return []verify.Verification{{Host: "compute-1", Results: results}}
}

func evacuatedHost() []Host {
	return []Host{{Host: "compute-1", Phase: record.Evacuated, Gen: 1, Urgency: record.NoAction, Total: 9, Done: 9}}
}

func TestArrivalsRendering(t *testing.T) {
	anonymous := verify.Result{State: verify.NeedsLook, Cause: verify.NoPackets}
	crashed := verify.Result{State: verify.NeedsLook, Cause: verify.NotRunning, Instance: "id-4", Name: "app-4", Host: "compute-2"}
	all := verified(working, starting, suspect, broken, anonymous, crashed, unknown, unknown, verify.Result{State: verify.Exempt})
	recorded, returned := WithVerifications(evacuatedHost(), all), WithVerifications(nil, all)
	view := Viewer{Width: 100, Now: now}
	detailed := view
	detailed.Instances = true
	data, err := json.MarshalIndent(returned[0].Arrivals, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join([]string{
		Table(recorded, view), Table(returned, detailed),
		strings.Join(append(Changes(nil, returned), Changes(returned, nil)...), "\n"), string(data) + "\n",
	}, "\n-----\n")
	if strings.Contains(got, "\x1b") {
		t.Error("an instance's name controls the terminal")
	}
	golden.Compare(t, filepath.Join("testdata", "arrivals.golden"), got)
}

func TestArrivalsInTheHeadline(t *testing.T) {
	for _, c := range []struct {
		name    string
		hosts   []Host
		results []verify.Result
		want    string
		reason  record.Reason
	}{
		{"all work", evacuatedHost(), []verify.Result{working}, "Nothing to do. No instances are down.", ""},
		{"one is booting", evacuatedHost(), []verify.Result{working, starting}, "Nothing to do. No sign of life yet from 1 instance.", ""},
		{"returned, and nothing is open", nil, []verify.Result{working, unknown}, nothingToDo + " " + noneDown, ""},
		{"returned, and one is booting", nil, []verify.Result{starting}, "Nothing to do. No sign of life yet from 1 instance.", record.ReasonVerifying},
		{"a suspicion", nil, []verify.Result{suspect}, "CHECK THE INSTANCES BELOW. Problems were found with 1 instance after the evacuation.", record.ReasonInstanceSuspect},
		{"a certain finding", nil, []verify.Result{suspect, broken}, "YOU HAVE TO ACT for compute-1. Problems were found with 2 instances after the evacuation.", record.ReasonInstanceBroken},
	} {
		t.Run(c.name, func(t *testing.T) {
			hosts := WithVerifications(c.hosts, verified(c.results...))
			if got := Summary(hosts, Pace{}, Viewer{Now: now}); got != c.want || len(hosts) > 0 && hosts[0].Reason != c.reason {
				t.Errorf("%q, %+v", got, hosts)
			}
		})
	}
}

func TestArrivalsNeedAnOperatorIfNoneHasWritten(t *testing.T) {
	var silent []verify.Result
	for n := range 5 {
		silent = append(silent, verify.Result{Evacuation: n + 1, State: verify.NeedsLook, Cause: verify.NoWrites})
	}
	for guests, want := range map[int]bool{4: false, 5: true} {
		for _, recorded := range [][]Host{evacuatedHost(), nil} {
			hosts := WithVerifications(recorded, verified(silent[:guests]...))
			text := arrivals(hosts[0], Viewer{Now: now})
			if hosts[0].NeedsOperator(now) != want || strings.Contains(text, "None of these guests") != want {
				t.Errorf("%d guests: %+v\n%s", guests, hosts[0], text)
			}
		}
	}
}

func TestArrivalsOfTheLocalSupervisorTakePrecedence(t *testing.T) {
	s := Sources{Known: WithVerifications(evacuatedHost(), verified(working)), KnownHasRecords: true,
		Verifications: verified(starting)}
	if got := Build(s).Hosts[0].Arrivals; got.Working != 1 || got.Starting != 0 {
		t.Errorf("%+v", got)
	}
	s.Known = evacuatedHost()
	if got := Build(s).Hosts[0].Arrivals; got.Starting != 1 {
		t.Errorf("without local results: %+v", got)
	}
}

func TestArrivalsShowEachCause(t *testing.T) {
	crashed := verify.Result{State: verify.NeedsLook, Cause: verify.NotRunning, Instance: "id-4", Host: "compute-2"}
	hosts := WithVerifications(evacuatedHost(), verified(broken, broken, broken, broken, suspect, crashed))
	text := Table(hosts, Viewer{Now: now})
	for _, r := range []verify.Result{broken, suspect, crashed} {
		if strings.Count(text, r.Instance+" on ") != 1 {
			t.Errorf("%s is not shown once:\n%s", r.Cause, text)
		}
	}
}
