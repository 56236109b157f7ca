package metrics

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

func TestAHostThatWouldHaveBeenFencedHasAnEventAndOneWarning(t *testing.T) {
	now := time.Now()
	snapshot := status.Build(status.Sources{
		Disarmed: []record.Disarmed{{Host: "c1", At: now, Until: now.Add(time.Hour), Reason: "a cable"}},
		Census: &status.Census{Maintenance: []string{"c1"},
			Waiting: []status.Waiting{{Host: "c1", Node: "c1", Down: 4, Spared: true, WouldBeFenced: true}}},
	})
	var sent []event.Notification
	announcer := event.Announcer{Notify: func(n event.Notification) { sent = append(sent, n) }}
	announcer.Observe(snapshot, "", now)
	if len(sent) != 1 || sent[0].Name != event.Unprotected || !strings.Contains(sent[0].Text, "would have cut its power") {
		t.Errorf("notifications: got %+v, want one warning that says what would have happened", sent)
	}
	s, m := fakeSupervisor{hosts: snapshot.Hosts}, New("0.1.0")
	m.watch(s)
	_, text := getMetrics(t, m, s, "/metrics")
	evaluateRules(t, []object{{"interval": "1m", "input_series": steadySeries(text, "nova_evac_(?:host|un)"),
		"promql_expr_test": []object{{
			"expr":      `count by (alertname, severity) (ALERTS{alertname!="NovaEvacNotScraped",alertstate="firing"})`,
			"eval_time": "6m",
			"exp_samples": []object{
				{"labels": `{alertname="NovaEvacDisarmedHostsSilent",severity="warning"}`, "value": 1},
			},
		}}}})
}
