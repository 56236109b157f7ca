package metrics

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v2"

	"github.com/nova-evac/nova-evac/pkg/command/check"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/support/suite"
)

const (
	alertRules = "../../../docs/monitoring/nova-evac.rules.yml"
	dashboard  = "../../../docs/monitoring/nova-evac-dashboard.json"
)

func TestRulesAndDashboardUseOnlyWhatIsShown(t *testing.T) {
	m := New("0.1.0")
	m.watch(threeHosts)
	m.ObserveRequest("POST", 200, 1)
	_, text := getMetrics(t, m, threeHosts, "/metrics")
	// The rules record these.
	shown := map[string]bool{"nova_evac_unsupervised": true, "nova_evac_unknown": true, "nova_evac_instances_down": true}
	for _, f := range regexp.MustCompile(`(?m)^# TYPE (\w+)`).FindAllStringSubmatch(text+checkMetrics(t), -1) {
		shown[f[1]] = true
	}
	var parsed struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	alerts := read(t, alertRules)
	if err := yaml.Unmarshal(alerts, &parsed); err != nil || len(parsed.Groups) != 2 || len(parsed.Groups[0].Rules) < 5 {
		t.Fatalf("%v, %+v", err, parsed)
	}
	board := read(t, dashboard)
	if !json.Valid(board) {
		t.Error("the dashboard is no JSON")
	}
	name := regexp.MustCompile(`\bnova_evac_\w+|\bprocess_\w+`)
	for file, text := range map[string][]byte{alertRules: alerts, dashboard: board} {
		for _, used := range name.FindAllString(string(text), -1) {
			for _, part := range []string{"_bucket", "_sum", "_count"} {
				used = strings.TrimSuffix(used, part)
			}
			if !shown[used] {
				t.Errorf("%s: %s is not shown", file, used)
			}
		}
	}
}

// TestPrometheusTakesTheRules has Prometheus's own tool read the rules and the metrics.
func TestPrometheusTakesTheRules(t *testing.T) {
	tool := program(t, "promtool")
	if out, err := exec.Command(tool, "check", "rules", alertRules).CombinedOutput(); err != nil || strings.Contains(string(out), "FAILED") {
		t.Errorf("%v: %s", err, out)
	}
	m := New("0.1.0")
	m.watch(threeHosts)
	_, text := getMetrics(t, m, threeHosts, "/metrics")
	for _, shown := range []string{text, checkMetrics(t)} {
		check := exec.Command(tool, "check", "metrics")
		check.Stdin = strings.NewReader(shown)
		if out, err := check.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	}
}

// checkMetrics returns the metrics of a check that has found something of everything.
func checkMetrics(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	if err := check.WriteMetrics(&b, time.Unix(1_800_000_000, 0),
		[]check.Finding{{Severity: check.Broken, Topic: check.Level}, {Severity: check.Broken, Topic: check.Level},
			{Severity: check.Fine, Topic: check.NPlusOne}},
		[]forecast.Loss{{Host: "compute-1", Instances: 20, Unplaced: 3}}, &forecast.Tolerance{Hosts: 1}); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestACheckIsShownToPrometheus(t *testing.T) {
	text := checkMetrics(t)
	for _, line := range []string{
		`nova_evac_check_timestamp_seconds 1.8e+09`,
		`nova_evac_check_findings{check="level",severity="broken"} 2`,
		`nova_evac_check_findings{check="n+1",severity="fine"} 1`,
		`nova_evac_check_host_instances{host="compute-1"} 20`,
		`nova_evac_check_host_instances_without_room{host="compute-1"} 3`,
		`nova_evac_check_bearable_host_failures 1`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("there is no line %s in:\n%s", line, text)
		}
	}
	var b strings.Builder
	if err := check.WriteMetrics(&b, time.Now(), nil, nil, nil); err != nil || strings.Contains(b.String(), "bearable") || strings.Contains(b.String(), "room") {
		t.Errorf("what is not known is shown: %v\n%s", err, b.String())
	}
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// program returns the path of promtool or prometheus, which test/lab/install.sh provides, or skips the test.
func program(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join(cmp.Or(os.Getenv("NOVA_EVAC_CACHE"), "/var/cache/nova-evac-lab"), name)
	if _, err := os.Stat(path); err != nil {
		if path, err = exec.LookPath(name); err != nil {
			suite.Lacks(t, name)
		}
	}
	return path
}

// firesOnce is promtool's test that exactly one alert with these labels fires after 20 minutes.
func firesOnce(selector string) object {
	return object{"expr": `count(ALERTS{alertstate="firing",` + selector + `})`, "eval_time": "20m",
		"exp_samples": []object{{"labels": "{}", "value": 1}}}
}

// TestAlertsPageOncePerCause has promtool evaluate the rules on the metrics of a host that has needed an operator for
// 20 minutes. The alert of its cause must fire, since routes and silences match on that name, and only one alert
// may be critical.
func TestAlertsPageOncePerCause(t *testing.T) {
	var tests []object
	for alert, host := range map[string]status.Host{
		"NovaEvacHostHeld":         {Phase: status.Held},
		"NovaEvacWaiting":          {Phase: record.Evacuating},
		"NovaEvacInstancesFail":    {Phase: record.Evacuating, Counts: record.Counts{Total: 2, Failed: 1}},
		"NovaEvacRecordUnreadable": {Phase: status.Malformed},
		"NovaEvacInstancesSuspect": {Phase: status.Verifying, Urgency: record.NoAction, Arrivals: status.Arrivals{NeedsLook: 2, Certain: 1}},
		"NovaEvacDisksReplaced": {Phase: status.Verifying, Urgency: record.NoAction,
			Arrivals: status.Arrivals{NeedsLook: 1, Certain: 1, ReplacedDisks: []status.ReplacedDisk{{}}}},
	} {
		host.Host, host.WaitingFor = "compute-1", "an operator"
		s, m := fakeSupervisor{hosts: []status.Host{host}}, New("0.1.0")
		m.watch(s)
		_, text := getMetrics(t, m, s, "/metrics")
		tests = append(tests, object{"interval": "1m", "input_series": steadySeries(text, "nova_evac_host"),
			"promql_expr_test": []object{firesOnce(`alertname="` + alert + `"`), firesOnce(`severity="critical"`)}})
	}
	evaluateRules(t, tests)
}

func TestAHostThatIsKeptOffWarns(t *testing.T) {
	var tests []object
	for urgency, want := range map[record.Urgency]string{
		record.Deferred:       `alertname="NovaEvacHostKeptOff",severity="warning"`,
		record.ActionRequired: `alertname="NovaEvacNeedsOperator",severity="critical"`, // instances wait
	} {
		host := status.Host{Host: "compute-1", Phase: record.Evacuated, WaitingFor: "an operator",
			Reason: record.ReasonPowerOn, Urgency: urgency}
		s, m := fakeSupervisor{hosts: []status.Host{host}}, New("0.1.0")
		m.watch(s)
		_, text := getMetrics(t, m, s, "/metrics")
		tests = append(tests, object{"interval": "1m", "input_series": steadySeries(text, "nova_evac_host"),
			"promql_expr_test": []object{firesOnce(want), firesOnce(`host="compute-1"`)}})
	}
	evaluateRules(t, tests)
}

func TestSilentComputeAlert(t *testing.T) {
	var tests []object
	for topic, want := range map[check.Topic][]object{check.Heartbeats: {{"labels": "{}", "value": 1}}, check.Down: nil} {
		var text strings.Builder
		if err := check.WriteMetrics(&text, time.Unix(0, 0), []check.Finding{{Severity: check.Warning, Topic: topic}}, nil, nil); err != nil {
			t.Fatal(err)
		}
		tests = append(tests, object{"interval": "1m", "input_series": steadySeries(text.String(), "nova_evac_check"),
			"promql_expr_test": []object{{"expr": `count(ALERTS{alertstate="firing",alertname="NovaEvacComputeSilent"})`,
				"eval_time": "20m", "exp_samples": want}}})
	}
	evaluateRules(t, tests)
}

func TestUnmanagedHostAlert(t *testing.T) {
	const firing = `count(ALERTS{alertstate="firing",alertname="NovaEvacHostUnmanaged"})`
	var text strings.Builder
	findings := []check.Finding{{Severity: check.Warning, Topic: check.Unmanaged}}
	if err := check.WriteMetrics(&text, time.Unix(0, 0), findings, nil, nil); err != nil {
		t.Fatal(err)
	}
	series := steadySeries(text.String(), "nova_evac_check_findings")
	for _, s := range series {
		s["values"] = strings.Replace(s["values"].(string), "x20", "x130", 1)
	}
	evaluateRules(t, []object{{"interval": "1m", "input_series": series, "promql_expr_test": []object{
		{"expr": firing, "eval_time": "1h"},
		{"expr": firing, "eval_time": "125m", "exp_samples": []object{{"labels": "{}", "value": 1}}},
	}}})
}

// object is a mapping in promtool's test file.
type object = map[string]any

// steadySeries turns the metrics whose names begin with prefix into series that keep their value for 20 intervals.
func steadySeries(metrics, prefix string) (series []object) {
	for _, sample := range regexp.MustCompile(`(?m)^(`+prefix+`.*) (\d+)$`).FindAllStringSubmatch(metrics, -1) {
		series = append(series, object{"series": sample[1], "values": sample[2] + "+0x20"})
	}
	return series
}

// evaluateRules has promtool run tests of the alert rules.
func evaluateRules(t *testing.T, tests []object) {
	t.Helper()
	tool := program(t, "promtool")
	rules, err := filepath.Abs(alertRules)
	if err != nil {
		t.Fatal(err)
	}
	text, err := yaml.Marshal(object{"rule_files": []string{rules}, "tests": tests})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "tests.yml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(tool, "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
