package metrics

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// The host is evacuated for the third time, and then returns to service.
func TestAnUnstableHostHasOneEventAndOneWarningWhateverItIsListedFor(t *testing.T) {
	now := time.Now()
	unstable := status.Failures{"compute-1": {now, now, now}}.UnstableHosts(now, time.Hour)
	evacuated := status.Host{Host: "compute-1", Phase: record.Evacuated, Updated: now, Urgency: record.NoAction}
	var sent []event.Notification
	announcer := event.Announcer{Notify: func(n event.Notification) { sent = append(sent, n) }}
	var tests []object
	for _, recorded := range [][]status.Host{{evacuated}, nil} {
		hosts := status.Build(status.Sources{Known: append(recorded, unstable...), KnownHasRecords: true}).Hosts
		announcer.Observe(status.Snapshot{Hosts: hosts}, "", now)
		if len(sent) != 1 || sent[0].Name != event.Unprotected || sent[0].Cause != status.Unstable {
			t.Errorf("%s: notifications: got %+v, want one with the cause unstable", hosts[0].Phase, sent)
		}
		s, m := fakeSupervisor{hosts: hosts}, New("0.1.0")
		m.watch(s)
		_, text := getMetrics(t, m, s, "/metrics")
		tests = append(tests, object{"interval": "1m", "input_series": steadySeries(text, "nova_evac_(?:host|un)"),
			"promql_expr_test": []object{{
				"expr": `count by (alertname, severity) (ALERTS{alertname!="NovaEvacNotScraped",alertstate="firing"})`, "eval_time": "6m",
				"exp_samples": []object{{"labels": `{alertname="NovaEvacHostUnstable",severity="warning"}`, "value": 1}}}}})
	}
	evaluateRules(t, tests)
}
