package nova

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// Answers of Nova 26.2 at 2.90, the tracebacks cut short.
const (
	actionsAnswer = `{"instanceActions": [
		{"action": "evacuate", "instance_uuid": "17a2ab5a", "request_id": "req-c6aa44b1", "user_id": "563e",
			"project_id": "49b4", "start_time": "2026-11-24T01:32:37.000000", "message": null,
			"updated_at": "2026-11-24T01:32:40.000000"},
		{"action": "evacuate", "instance_uuid": "17a2ab5a", "request_id": "req-75cf0d42", "user_id": "563e",
			"project_id": "49b4", "start_time": "2026-11-24T01:28:38.000000", "message": "Error",
			"updated_at": "2026-11-24T01:29:38.000000"},
		{"action": "create", "instance_uuid": "17a2ab5a", "request_id": "req-84b2c821", "user_id": "563e",
			"project_id": "49b4", "start_time": "2026-11-24T01:28:35.000000", "message": null,
			"updated_at": "2026-11-24T01:28:37.000000"}]}`
	rebuiltAnswer = `{"instanceAction": {"action": "evacuate", "instance_uuid": "17a2ab5a",
		"request_id": "req-c6aa44b1", "start_time": "2026-11-24T01:32:37.000000", "message": null,
		"updated_at": "2026-11-24T01:32:40.000000", "events": [
		{"event": "compute_rebuild_instance", "start_time": "2026-11-24T01:32:38.000000",
			"finish_time": "2026-11-24T01:32:40.000000", "result": "Success", "traceback": null, "host": "compute-3",
			"hostId": "af36", "details": null},
		{"event": "rebuild_server", "start_time": "2026-11-24T01:32:37.000000",
			"finish_time": "2026-11-24T01:32:38.000000", "result": "Success", "traceback": null, "host": "controller",
			"hostId": "765a", "details": null}]}}`
	givenUpAnswer = `{"instanceAction": {"action": "evacuate", "instance_uuid": "17a2ab5a",
		"request_id": "req-75cf0d42", "start_time": "2026-11-24T01:28:38.000000", "message": "Error",
		"updated_at": "2026-11-24T01:29:38.000000", "events": [
		{"event": "rebuild_server", "start_time": "2026-11-24T01:28:38.000000",
			"finish_time": "2026-11-24T01:29:38.000000", "result": "Error",
			"traceback": "  File \"/usr/lib/python3/dist-packages/nova/conductor/manage", "host": "controller",
			"hostId": "765a", "details": "MessagingTimeout"}]}}`
	goingOnAnswer = `{"instanceAction": {"action": "evacuate", "instance_uuid": "17a2ab5a",
		"request_id": "req-c6aa44b1", "start_time": "2026-11-24T01:32:37.000000", "message": null,
		"updated_at": "2026-11-24T01:32:37.000000", "events": [
		{"event": "rebuild_server", "start_time": "2026-11-24T01:32:37.000000", "finish_time": null, "result": null,
			"traceback": null, "host": "controller", "hostId": "765a", "details": null}]}}`
)

func TestTheEventsOfAnEvacuationTellItsCourse(t *testing.T) {
	at := func(minute, second int) time.Time { return time.Date(2026, 11, 24, 1, minute, second, 0, time.UTC) }
	for _, c := range []struct {
		name    string
		created time.Time
		events  string
		asked   string
		want    RebuildEvents
	}{
		{"sent, taken and ended", at(32, 37), rebuiltAnswer, "req-c6aa44b1",
			RebuildEvents{Conductors: 1, Conductor: "controller", Taken: at(32, 37), Sent: at(32, 38),
				Rebuilds: 1, Started: at(32, 38), LastStarted: at(32, 38),
				Host: "compute-3", Ended: at(32, 40)}},
		{"failed", at(32, 37), strings.ReplaceAll(rebuiltAnswer, `"2026-11-24T01:32:40.000000", "result": "Success"`,
			`"2026-11-24T01:32:40.000000", "result": "Error"`), "req-c6aa44b1",
			RebuildEvents{Conductors: 1, Conductor: "controller", Taken: at(32, 37), Sent: at(32, 38),
				Rebuilds: 1, Started: at(32, 38), LastStarted: at(32, 38),
				Host: "compute-3", Failed: true, FailedAt: at(32, 40)}},
		{"failed, and Nova says why", at(32, 37), strings.NewReplacer(
			`"2026-11-24T01:32:40.000000", "result": "Success"`, `"2026-11-24T01:32:40.000000", "result": "Error"`,
			`"hostId": "af36", "details": null`, `"details": "RemoteError"`).Replace(rebuiltAnswer), "req-c6aa44b1",
			RebuildEvents{Conductors: 1, Conductor: "controller", Taken: at(32, 37), Sent: at(32, 38),
				Rebuilds: 1, Started: at(32, 38), LastStarted: at(32, 38),
				Host: "compute-3", Failed: true, FailedAt: at(32, 40), Failure: "RemoteError", Exception: writeFailed}},
		{"still with the conductor", at(32, 36), goingOnAnswer, "req-c6aa44b1",
			RebuildEvents{Conductors: 1, Conductor: "controller", Taken: at(32, 37)}},
		{"given up", at(28, 38), givenUpAnswer, "req-75cf0d42",
			RebuildEvents{Conductors: 1, Conductor: "controller", Taken: at(28, 38), Err: "MessagingTimeout"}},
		{"given up, below 2.84", at(30, 0), strings.ReplaceAll(givenUpAnswer, `"details": "MessagingTimeout"`,
			`"x": ""`), "req-75cf0d42",
			RebuildEvents{Conductors: 1, Conductor: "controller", Taken: at(28, 38), Err: "Nova's conductor aborted it"}},
		{"from before all actions", at(20, 0), "", "", RebuildEvents{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cloud := newCloud(t, func(w http.ResponseWriter, r *http.Request) {
				if strings.HasSuffix(r.URL.Path, "/os-instance-actions") {
					_, _ = io.WriteString(w, actionsAnswer)
					return
				}
				_, _ = io.WriteString(w, c.events)
			})
			got, err := cloud.client().RebuildEvents(t.Context(), "17a2ab5a", c.created)
			if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
				t.Error(err, diff)
			}
			sent := cloud.sent()
			if path := sent[len(sent)-1].path; !strings.HasSuffix(path, "/os-instance-actions/"+c.asked) &&
				c.asked != "" {
				t.Error(path)
			}
		})
	}
}

func TestEachRequestToEvacuateIsToldWithItsEnd(t *testing.T) {
	at := func(minute, second int) time.Time { return time.Date(2026, 11, 24, 1, minute, second, 0, time.UTC) }
	rebuilt := EvacuateAction{Request: "req-c6aa44b1", Started: at(32, 37), Dest: "compute-3", Finished: at(32, 40)}
	for _, c := range []struct {
		name  string
		since time.Time
		last  string // the events of the later request
		want  []EvacuateAction
	}{
		{"given up, and then done", at(28, 0), rebuiltAnswer,
			[]EvacuateAction{{Request: "req-75cf0d42", Started: at(28, 38), Finished: at(29, 38), Failed: true,
				Err: "MessagingTimeout"}, rebuilt}},
		{"one was before", at(30, 0), rebuiltAnswer, []EvacuateAction{rebuilt}},
		{"both were before", at(40, 0), rebuiltAnswer, nil},
		{"still with the conductor", at(30, 0), goingOnAnswer,
			[]EvacuateAction{{Request: "req-c6aa44b1", Started: at(32, 37)}}},
		{"failed on the destination", at(30, 0), strings.ReplaceAll(rebuiltAnswer,
			`"2026-11-24T01:32:40.000000", "result": "Success", "traceback": null, "host": "compute-3",
			"hostId": "af36", "details": null`,
			`"2026-11-24T01:32:40.000000", "result": "Error", "traceback": "x", "host": "compute-3", "hostId": "af36",
				"details": "libvirtError: no"`),
			[]EvacuateAction{{Request: "req-c6aa44b1", Started: at(32, 37), Dest: "compute-3", Finished: at(32, 40),
				Failed: true, Err: "libvirtError: no"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cloud := newCloud(t, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case strings.HasSuffix(r.URL.Path, "/os-instance-actions"):
					_, _ = io.WriteString(w, actionsAnswer)
				case strings.HasSuffix(r.URL.Path, "/req-75cf0d42"):
					_, _ = io.WriteString(w, givenUpAnswer)
				default:
					_, _ = io.WriteString(w, c.last)
				}
			})
			got, err := cloud.client().EvacuateActions(t.Context(), "17a2ab5a", c.since)
			if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
				t.Error(err, diff)
			}
		})
	}
}

// logOf returns a log with one action. events are oldest first.
func logOf(action string, events ...ActionEvent) ActionLog {
	slices.Reverse(events)
	return ActionLog{[]Action{{Name: action}}, func(int) ([]ActionEvent, error) { return events, nil }}
}

func atSecond(n int) time.Time { return time.Date(2026, 11, 24, 1, 0, n, 0, time.UTC) }

// The rebuild on d1 has succeeded, and one of the copies has then written its failure over that.
func TestADoubledRequestNamesEachDestination(t *testing.T) {
	log := logOf("evacuate",
		ActionEvent{Name: conductorEvent, Started: atSecond(1), Finished: atSecond(31), Result: "Error", Details: "No host"},
		ActionEvent{Name: rebuildEvent, Host: "d1", Started: atSecond(2), Finished: atSecond(25), Result: "Error"},
		ActionEvent{Name: conductorEvent, Started: atSecond(10)},
		ActionEvent{Name: rebuildEvent, Host: "d2", Started: atSecond(11)},
		ActionEvent{Name: rebuildEvent, Host: "d3", Started: atSecond(21)})
	events, _ := log.RebuildEvents(atSecond(0))
	want := RebuildEvents{Conductors: 2, Taken: atSecond(10), Rebuilds: 3, Host: "d1", OtherHosts: []string{"d2", "d3"},
		Started: atSecond(2), LastStarted: atSecond(21), Failed: true, FailedAt: atSecond(25)}
	if diff := cmp.Diff(want, events); diff != "" {
		t.Error(diff)
	}
	if all, _ := log.Evacuations(time.Time{}); all[0].Dest != "d1" || !slices.Equal(all[0].OtherDests, want.OtherHosts) {
		t.Errorf("the evacuations are %+v", all)
	}
}

// d1 has refused the resize, and d2 has accepted it. Its message for the source may still be queued.
func TestARepeatedStepEndsWithTheFirstEvent(t *testing.T) {
	const prepare = "compute_prep_resize"
	for firstEnded, wantEnded := range map[int]bool{5: false, 15: true} {
		log := logOf("resize",
			ActionEvent{Name: prepare, Host: "d1", Started: atSecond(1), Finished: atSecond(firstEnded), Result: "Success"},
			ActionEvent{Name: prepare, Host: "d2", Started: atSecond(10)})
		operations, _ := log.Operations()
		awaits, _ := log.AwaitsCompute("resize")
		pending, _ := log.PendingActions("source")
		if operations[0].Succeeded() != wantEnded || awaits != wantEnded || (len(pending) == 1) != wantEnded {
			t.Errorf("first event ended at %d: got %+v, awaits a compute: %v, pending: %v",
				firstEnded, operations, awaits, pending)
		}
		if first := operations[0].Steps[0].Host; first != "d1" {
			t.Errorf("the first step is on %s, want d1", first)
		}
	}
}
