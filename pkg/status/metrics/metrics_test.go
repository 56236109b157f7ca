package metrics

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

var at = time.Date(2026, 11, 25, 3, 0, 0, 0, time.UTC)

type fakeSupervisor struct {
	hosts []status.Host
	// cluster has the rest of the snapshot.
	cluster status.Snapshot
	sick    error
	// refused is why the supervisor is degraded.
	refused string
}

func (s fakeSupervisor) Snapshot() status.Snapshot { s.cluster.Hosts = s.hosts; return s.cluster }
func (s fakeSupervisor) Healthy() error            { return s.sick }
func (s fakeSupervisor) Degraded() string          { return s.refused }

var troubled = status.Snapshot{Census: &status.Census{Hosts: 3}, Warnings: status.Warnings{
	Failed: []status.Failure{{Host: "compute-1", At: at}}, Acknowledged: status.Acknowledged{"compute-2": at},
	BMCEntries: []status.HostBMCEntries{{Host: "compute-1", Entries: []status.BMCEntry{
		{Time: at, Text: "memory: corrected error"}, {Time: at, Text: "memory: corrected error"},
		{Text: "memory: corrected error"},
	}}},
	Series: status.Series{Hosts: []string{"compute-1"}, Suspects: []status.Suspect{{ID: "8d7e", Hosts: 3}}},
}}

var threeHosts = fakeSupervisor{cluster: troubled, hosts: []status.Host{
	{Host: "compute-1", Phase: "evacuating", Gen: 1, Owner: "ctl1", Since: at, Total: 10, Done: 4, Failed: 1, Skipped: 2,
		Arrivals: status.Arrivals{Working: 2, Starting: 1, NeedsLook: 1,
			ReplacedDisks: []status.ReplacedDisk{{Accepted: true}}}},
	{Host: "compute-2", Phase: "held", Gen: 3, Since: at, WaitingFor: "<b>an operator</b>"},
	{Host: "compute-3", Node: "node-3", Phase: status.Unfenced, Cause: status.FencingFailed, Since: at, Total: 7, WaitingFor: "See to its power."},
	{Host: "*", Phase: status.Unprotected, Cause: status.FencingOff, Since: at, WaitingFor: "Switch fencing on."},
}}

var withPage = Endpoint{HasPage: true, Node: "ctl1"}

func getMetrics(t *testing.T, m *Metrics, s Source, path string) (int, string) {
	t.Helper()
	server := httptest.NewServer(m.handler(withPage, s, func() time.Time { return at.Add(90 * time.Second) }))
	defer server.Close()
	answer, err := http.Get(server.URL + path)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

func TestGuestsOfWhichNoneHasWrittenNeedAnOperator(t *testing.T) {
	for _, phase := range []record.Phase{record.Evacuated, status.Verifying} {
		s, m := fakeSupervisor{hosts: []status.Host{{Host: "compute-1", Phase: phase, Updated: time.Now(),
			Arrivals: status.Arrivals{NeedsLook: 5, NoneHasWritten: true}}}}, New("0.1.0")
		m.watch(s)
		_, text := getMetrics(t, m, s, "/metrics")
		for _, want := range []string{`nova_evac_host_needs_operator{host="compute-1"} 1`,
			`nova_evac_host_reason{host="compute-1",reason="instance_suspect",urgency="action_required"} 1`} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: %s is missing", phase, want)
			}
		}
	}
}

func TestEachNumberSaysWhatItIs(t *testing.T) {
	m := New("0.1.0")
	m.watch(threeHosts)
	m.ObserveRequest("POST", 200, time.Second)
	problems, err := testutil.GatherAndLint(m.registry)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Error(promlint.Problem(p))
	}
}

func TestHostsAreCountedByPhase(t *testing.T) {
	m := New("0.1.0")
	m.watch(threeHosts)
	code, text := getMetrics(t, m, threeHosts, "/metrics")
	for _, line := range []string{
		`nova_evac_hosts{phase="evacuating"} 1`, `nova_evac_hosts{phase="held"} 1`, `nova_evac_hosts{phase="fenced"} 0`,
		`nova_evac_host_instances{host="compute-1",outcome="done"} 4`, `nova_evac_host_instances{host="compute-1",outcome="total"} 10`,
		`nova_evac_host_instances{host="compute-1",outcome="failed"} 1`, `nova_evac_host_instances{host="compute-1",outcome="skipped"} 2`,
		`nova_evac_host_waiting{host="compute-2"} 1`, `nova_evac_host_waiting{host="compute-1"} 0`,
		`nova_evac_host_owned{host="compute-1",owner="ctl1"} 1`, `nova_evac_healthy 1`, `nova_evac_degraded 0`,
		`nova_evac_host_fenced_timestamp_seconds{host="compute-1",phase="evacuating"} 1.7955756e+09`,
		`nova_evac_hosts{phase="unfenced"} 1`, `nova_evac_unfenced_host_instances{cause="fencing_failed",host="compute-3",node="node-3"} 7`,
		`nova_evac_unprotected{cause="fencing_off",host="*"} 1`,
		`nova_evac_events_total{event="taken_over"} 0`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("%d: there is no %s in\n%s", code, line, text)
		}
	}
	if strings.Contains(text, "an operator") {
		t.Error("a sentence is a label: each change of it would be another series")
	}
}

func TestOneOddRecordHidesNoOther(t *testing.T) {
	of := func(name string) status.Host { return status.Host{Host: name, Phase: "fenced", Gen: 1, Since: at} }
	s := fakeSupervisor{hosts: []status.Host{of("d\xfcsseldorf-1"), of("compute-9"), of("compute-9"), of("compute-2")}}
	m := New("0.1.0")
	m.watch(s)
	code, text := getMetrics(t, m, s, "/metrics")
	for _, host := range []string{"d\ufffdsseldorf-1", "compute-9", "compute-2"} {
		if line := `nova_evac_host_waiting{host="` + host + `"} 0`; code != http.StatusOK || strings.Count(text, line+"\n") != 1 {
			t.Errorf("%d: %s is not there once in\n%s", code, line, text)
		}
	}
}

func TestEventsAreCounted(t *testing.T) {
	for _, c := range []struct {
		name  string
		event event.Event
		want  []string
	}{
		{"a claim after one that was not released is a takeover", event.Event{Name: event.Claimed, PreviousOwner: "ctl2"},
			[]string{`nova_evac_events_total{event="claimed"} 1`, `nova_evac_events_total{event="taken_over"} 1`}},
		{"what was so before the supervisor started is no event", event.Event{Name: event.Fenced, Preexisting: true},
			[]string{`nova_evac_events_total{event="fenced"} 0`}},
		{"an instance has a time", event.Event{Name: event.Moved, Duration: 7 * time.Second},
			[]string{`nova_evac_instance_seconds_sum 7`, `nova_evac_instance_seconds_count 1`}},
		{"or none, if nobody has seen its request", event.Event{Name: event.Moved},
			[]string{`nova_evac_instance_seconds_count 0`, `nova_evac_events_total{event="left"} 1`}},
		{"and so has a host", event.Event{Name: event.Evacuated, Duration: time.Minute},
			[]string{`nova_evac_host_seconds_sum 60`, `nova_evac_host_seconds_count 1`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := New("0.1.0")
			m.ObserveEvent(c.event)
			_, text := getMetrics(t, m, threeHosts, "/metrics")
			for _, line := range c.want {
				if !strings.Contains(text, line+"\n") {
					t.Errorf("there is no %s", line)
				}
			}
		})
	}
}

func TestWritesOfRecordsAreCounted(t *testing.T) {
	m := New("0.1.0")
	recordStore := m.CountWrites(store.File{Path: filepath.Join(t.TempDir(), "r")})
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: at})
	stored, err := recordStore.Create(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := recordStore.Create(t.Context(), r); !errors.Is(err, store.ErrExists) {
		t.Fatal(err)
	}
	if err := recordStore.Delete(t.Context(), stored); err != nil {
		t.Fatal(err)
	}
	_, text := getMetrics(t, m, threeHosts, "/metrics")
	for _, line := range []string{`nova_evac_record_writes_total{outcome="done"} 2`, `nova_evac_record_writes_total{outcome="conflict"} 1`} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("there is no %s", line)
		}
	}
}

func TestThePageShowsTheHosts(t *testing.T) {
	m := New("0.1.0")
	code, text := getMetrics(t, m, fakeSupervisor{hosts: threeHosts.hosts, sick: errors.New("the loop came round 40s ago"), refused: "wrong password"}, "/")
	for _, part := range []string{"compute-1", "4 of 10 evacuated", "1 needs a look", "fenced 1m30s ago",
		"&lt;b&gt;an operator&lt;/b&gt;", "loop came round 40s ago", "wrong password"} {
		if code != http.StatusOK || !strings.Contains(text, part) {
			t.Errorf("%d: there is no %q in\n%s", code, part, text)
		}
	}
	if _, text := getMetrics(t, m, fakeSupervisor{}, "/"); !strings.Contains(text, "Nothing to do") {
		t.Error(text)
	}
	if code, _ := getMetrics(t, m, threeHosts, "/else"); code != http.StatusNotFound {
		t.Error(code)
	}
}

func TestTheReferenceHasTheMetrics(t *testing.T) {
	m := New("0.1.0")
	m.watch(threeHosts)
	m.ObserveRequest("POST", 200, 1)
	_, supervisors := getMetrics(t, m, threeHosts, "/metrics")
	help := regexp.MustCompile(`(?m)^# HELP (nova_evac_\w+) (.+)$`)
	for name, shown := range map[string]string{"metrics": supervisors, "metrics of the check": checkMetrics(t)} {
		rows := [][]string{{"metric", "says"}}
		for _, metric := range help.FindAllStringSubmatch(shown, -1) {
			rows = append(rows, []string{"`" + metric[1] + "`", strings.TrimSuffix(metric[2], ".")})
		}
		golden.Table(t, "../../../docs/reference/metrics.md", name, rows)
	}
}
