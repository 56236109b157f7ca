package metrics

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheTestAlertPagesOnceAndEndsByItself(t *testing.T) {
	var raised string
	synctest.Test(t, func(t *testing.T) {
		m := New("0.1.0")
		expect := func(when, value string) string {
			_, text := getMetrics(t, m, fakeSupervisor{}, "/metrics")
			if !strings.Contains(text, "\nnova_evac_test_alert "+value+"\n") {
				t.Errorf("%s: the gauge is not %s", when, value)
			}
			return text
		}
		if err := m.RaiseTestAlert(); !errors.Is(err, ErrNotServed) {
			t.Errorf("without a listener: got %v, want %v", err, ErrNotServed)
		}
		expect("after a refusal", "0")
		m.isServed.Store(true)
		if err := m.RaiseTestAlert(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(TestAlertTime - time.Second)
		raised = expect("just before its end", "1")
		time.Sleep(time.Second)
		expect("at its end", "0")
	})
	evaluateRules(t, []object{{"interval": "1m", "input_series": steadySeries(raised, "nova_evac_test_alert"),
		"promql_expr_test": []object{firesOnce(`alertname="NovaEvacTest",severity="critical"`)}}})
}
