package daemon

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

func TestDetectionsShareOneDelayedQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		config, err := cib.Parse(fmt.Appendf(nil, `<cib><configuration><resources>
			<primitive id="node-1" class="ocf" provider="pacemaker" type="remote"/></resources></configuration>
			<status><node_state><lrm><lrm_resources><lrm_resource id="node-1">
			<lrm_rsc_op id="node-1_last_failure_0" operation="monitor" interval="3000" op-status="2" rc-code="1" last-rc-change="%d"/>
			</lrm_resource></lrm_resources></lrm></node_state></status></cib>`, began.Unix()))
		if err != nil {
			t.Fatal(err)
		}
		var events []event.Event
		var queries []time.Duration
		d := newDetections(&event.Observer{Now: time.Now, Sinks: []func(event.Event){func(e event.Event) { events = append(events, e) }}}, nil)
		d.read = func(context.Context) (cluster.FailureHistory, error) {
			queries = append(queries, time.Since(began))
			return cluster.FailureHistory{Config: config}, nil
		}
		d.verdicts = func(context.Context) (map[string]sparing.Verdict, error) {
			return map[string]sparing.Verdict{
				"member": {Outcome: sparing.Cut, Since: began.Add(-time.Minute), At: began},
				"node-1": {Outcome: sparing.Cut, Since: began, At: began},
			}, nil
		}
		go d.run(t.Context())
		d.observe(event.Event{Name: event.Fenced, Host: "member", Gen: 1, Since: began})
		time.Sleep(time.Second)
		d.observe(event.Event{Name: event.Fenced, Host: "compute-1", Node: "node-1", Gen: 1, ID: "a", Since: began})
		time.Sleep(time.Minute)
		d.observe(event.Event{Name: event.Claimed, Host: "compute-1", Node: "node-1", Gen: 1, ID: "a"})
		d.observe(event.Event{Name: event.Fenced, Host: "compute-1", Node: "node-1", Gen: 2, ID: "a", Since: time.Now()})
		synctest.Sleep(time.Minute)
		if len(queries) != 1 || queries[0] != detectionDelay {
			t.Errorf("queries after %v", queries)
		}
		if len(events) != 2 || events[0].Name != event.Waited || began.Sub(events[0].Since) != time.Minute {
			t.Fatalf("%+v", events)
		}
		if events[1].Name != event.Detected || events[1].ID != "a" || !events[1].Failure.Detected.Equal(began) {
			t.Errorf("%+v", events)
		}
	})
}

func TestDetectionsJournalTheSilenceBeforeAFailedHostsBoot(t *testing.T) {
	for name, c := range map[string]struct {
		cause     record.BootCause
		silentAgo time.Duration
		want      int
	}{
		"a reset":                       {record.HostFailed, time.Minute, 1},
		"a clean reboot":                {record.NoFailure, time.Minute, 0},
		"the verdict of another outage": {record.HostFailed, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			now, waits := time.Now(), 0
			d := newDetections(&event.Observer{}, nil)
			d.read = func(context.Context) (cluster.FailureHistory, error) { return cluster.FailureHistory{}, nil }
			d.verdicts = func(context.Context) (map[string]sparing.Verdict, error) {
				return map[string]sparing.Verdict{"c1": {Outcome: sparing.SparedBack, Since: now.Add(-c.silentAgo)}}, nil
			}
			d.emitWait = func(event.Event, time.Time) { waits++ }
			ctx, cancel := context.WithTimeout(t.Context(), 2*detectionDelay)
			defer cancel()
			d.observe(event.Event{Name: event.Returning, Host: "c1", Gen: 1, Since: now, BootCause: c.cause,
				Reboot: record.Outage{From: now.Add(-5 * time.Minute), To: now}})
			d.run(ctx)
			if waits != c.want {
				t.Errorf("%s: waits: got %d, want %d", name, waits, c.want)
			}
		})
	}
}
