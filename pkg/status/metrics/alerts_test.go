package metrics

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v2"
)

// samples are series with their values in promtool's notation, one for each minute.
type samples map[string]string

// onAll returns a series for each of the three supervisors of a cluster. Further labels may follow name, in braces.
func onAll(cluster, name, values string) samples {
	name, labels, _ := strings.Cut(strings.TrimSuffix(name, "}"), "{")
	all := samples{}
	for n := range 3 {
		all[fmt.Sprintf(`%s{job="nova-evac",cluster=%q,instance="ctl%d",%s}`, name, cluster, n+1, labels)] = values
	}
	return all
}

func finding(cluster, check, values string) samples {
	return samples{fmt.Sprintf(`nova_evac_check_findings{job="node",cluster=%q,check=%q,severity="broken"}`,
		cluster, check): values}
}

// firing maps a moment to all alerts that fire then, each as its name without NovaEvac, and its cluster after a slash.
type firing map[string]string

func TestAlerts(t *testing.T) {
	const (
		unfenced   = `nova_evac_unfenced_host_instances{host="c1",node="c1",cause="fencing_failed"}`
		lost       = `nova_evac_unfenced_host_instances{host="c2",node="c2",cause="lost"}`
		needs      = `nova_evac_host_needs_operator{host="c3"}`
		fencingOff = `nova_evac_unprotected{host="*",cause="fencing_off"}`
	)
	up := func(cluster string) samples { return onAll(cluster, "up", "1x100") }
	heard := func(cluster, host, values string) samples {
		return onAll(cluster, fmt.Sprintf(`nova_evac_unfenced_host_instances{host=%q,cause="not_monitored"}`, host), values)
	}
	unread := func(source, values string) samples {
		return onAll("", fmt.Sprintf(`nova_evac_source_unread{source=%q}`, source), values)
	}
	var tests []object
	for name, c := range map[string]struct {
		series []samples
		want   firing
	}{
		"all supervisors die": {
			[]samples{onAll("", "up", "1x4 0x20 1x80"), finding("", "clone", "_x10 1x60 stale")},
			firing{"6m": "", "7m": "NoSupervisor", "20m": "NoSupervisor", "30m": "", "90m": ""}},
		"they restart": {[]samples{onAll("", "up", "1x4 0 1x10")}, firing{"5m": "", "8m": ""}},
		"one dies": {
			[]samples{up(""), {`up{job="nova-evac",instance="ctl4"}`: "0x20"}}, firing{"10m": "SupervisorGone"}},
		"those of one cluster die":  {[]samples{up("a"), onAll("b", "up", "0x20")}, firing{"10m": "NoSupervisor/b"}},
		"those without a label die": {[]samples{up("a"), onAll("", "up", "0x20")}, firing{"10m": "NoSupervisor"}},
		"the targets vanish":        {[]samples{onAll("", "up", "1x4 stale")}, firing{"10m": "NoSupervisor", "90m": "NoSupervisor"}},
		"those of one cluster vanish": {
			[]samples{up("a"), onAll("b", "up", "1x4 stale")}, firing{"10m": "NoSupervisor/b"}},
		"the targets gain a label": {
			[]samples{onAll("", "up", "1x4 stale"), onAll("a", "up", "_x5 1x20")}, firing{"10m": ""}},
		"there never was a target": {nil, firing{"30m": "", "70m": "NotScraped"}},
		"pages stay open until a supervisor reports again": {
			[]samples{onAll("a", "up", "1x19 0x19 1x10"), up("b"), onAll("a", unfenced, "7x19 stale"),
				onAll("a", lost, "0x19 stale"), onAll("a", needs, "1x19 stale"), onAll("a", fencingOff, "1x19 stale"),
				onAll("b", needs, "1x19 stale")},
			firing{
				"20m": "FencingOff/a HostLost/a HostNotFenced/a NeedsOperator/a",
				"39m": "FencingOff/a HostLost/a HostNotFenced/a NeedsOperator/a NoSupervisor/a",
				"40m": ""}},
		"fencing stays off": {
			[]samples{up(""), onAll("", fencingOff, "1x29 stale"), finding("", "stonith", "_x5 1x60 stale")},
			firing{"10m": "Unprotected", "20m": "FencingOff", "35m": ""}},
		"the password has changed": {
			[]samples{up(""), onAll("", "nova_evac_degraded", "1x19 0x80"), finding("", "login", "_x2 1x60 stale")},
			firing{"10m": "LoginRefused", "30m": ""}},
		"a finding outlasts the next check": {
			[]samples{up(""), onAll("", "nova_evac_degraded", "1x9 0x90"), finding("", "login", "1x100")},
			firing{"90m": "WouldFail"}},
		"findings with other causes": {
			[]samples{up("a"), up("b"), onAll("a", fencingOff, "1x30"), finding("a", "level", "1x30"),
				finding("b", "stonith", "1x30")},
			firing{"20m": "FencingOff/a WouldFail/a WouldFail/b"}},
		"one scrape fails while a finding pages": {
			[]samples{onAll("", "up", "1x4 0 1x20"), finding("", "hook", "1x30")}, firing{"4m": "WouldFail", "10m": "WouldFail"}},
		"fencing is off for two minutes while one pages": {
			[]samples{up(""), onAll("", fencingOff, "_x5 1 1 stale"), finding("", "stonith", "1x30")},
			firing{"4m": "WouldFail", "10m": "WouldFail"}},
		"no host can be fenced": {
			[]samples{up(""), onAll("", `nova_evac_unprotected{host="*",cause="unfenceable"}`, "1x19 stale"),
				onAll("", `nova_evac_host_needs_operator{host="*"}`, "1x19 stale"), finding("", "power", "_x5 1x60 stale")},
			firing{"10m": "CannotFence", "30m": ""}},
		"a host has a wrong BMC": {
			[]samples{up(""), onAll("", `nova_evac_unprotected{host="c1",cause="wrong_bmc"}`, "1x19 stale"),
				onAll("", `nova_evac_host_needs_operator{host="c1"}`, "1x19 stale"), finding("", "power", "_x5 1x60 stale")},
			firing{"10m": "WrongBMC", "30m": ""}},
		"its BMC has another UUID": {
			[]samples{up(""), onAll("", `nova_evac_warning{host="c1",cause="bmc_mismatch"}`, "1x19")},
			firing{"10m": "BMCMismatch"}},
		"one host cannot": {
			[]samples{up(""), onAll("", `nova_evac_unprotected{host="c1",cause="unfenceable"}`, "1x19")},
			firing{"10m": "HostsAtRisk"}},
		"only Nova hears from a host, and later from three": {
			[]samples{up("a"), up("b"), heard("a", "c1", "4x30"), heard("a", "c2", "_x10 4x20"), heard("a", "c3", "_x10 0x20"),
				heard("b", "c1", "4x30")},
			firing{"5m": "GuestsMayHang/a GuestsMayHang/b", "15m": "HostsCutOff/a GuestsMayHang/b"}},
		"all are stuck": {[]samples{up(""), onAll("", "nova_evac_healthy", "0x20")}, firing{"10m": "Unhealthy"}},
		"one of two clusters has no quorum": {
			[]samples{up("a"), up("b"), onAll("a", "nova_evac_quorum", "1x20"), onAll("b", "nova_evac_quorum", "0x20"),
				finding("b", "quorum", "1x20")},
			firing{"10m": "NoQuorum/b"}},
		"a host has failed, and the controllers forget it": {
			[]samples{onAll("", "up", "1x1500"), onAll("", "nova_evac_check_timestamp_seconds", "0+60x1500"),
				onAll("", `nova_evac_host_failed_timestamp_seconds{host="c1"}`, "_x5 300x60 stale")},
			firing{"4m": "", "5m": "HostFailed", "1440m": "HostFailed", "1446m": ""}},
		"a failure is acknowledged on one controller, and the host fails again": {
			[]samples{up(""), onAll("", `nova_evac_host_failed_timestamp_seconds{host="c1"}`, "60x20 1260x9"),
				onAll("", `nova_evac_host_acknowledged_timestamp_seconds{host="c2"}`, "_x5 300x25"),
				onAll("", `nova_evac_host_acknowledged_timestamp_seconds{host="c1"}`, "_x10 600x2 stale")},
			firing{"9m": "HostFailed", "10m": "", "20m": "", "21m": "HostFailed"}},
		"all failures are acknowledged": {
			[]samples{up(""), onAll("", `nova_evac_host_failed_timestamp_seconds{host="c1"}`, "60x20 1260x9"),
				onAll("", `nova_evac_host_failed_timestamp_seconds{host="*"}`, "60x30"),
				onAll("", `nova_evac_host_acknowledged_timestamp_seconds{host="*"}`, "_x10 600x20")},
			firing{"10m": "", "20m": "", "21m": "HostFailed"}},
		"the warnings that are no entries": {
			[]samples{up(""), onAll("", `nova_evac_warning{host="ctl4",cause="controller_down"}`, "1x30"),
				onAll("", `nova_evac_warning{host="*",cause="failure_series"}`, "1x30"),
				onAll("", `nova_evac_warning{host="c4",cause="outside_cluster"}`, "1x30")},
			firing{"10m": "ControllerDown FailureSeries", "20m": "ControllerDown FailureSeries HostsOutsideCluster"}},
		"a controller's disk is full": {
			[]samples{up(""), onAll("", `nova_evac_warning{host="ctl1",cause="history_unwritable"}`, "1x30")},
			firing{"10m": "HistoryNotKept"}},
		"a page stays open until restarted supervisors have read its source": {
			[]samples{up(""), onAll("", needs, "1x4 stale"), unread("verifications", "0x4 1x2 0x20")},
			firing{"6m": "NeedsOperator", "9m": ""}},
		"an upgrade restarts all supervisors, and stops Nova": {
			[]samples{up(""), unread("nova", "1x39 0x20"), unread("disks", "1x43 0x20")}, firing{"30m": "", "43m": ""}},
		"a source stays unread": {
			[]samples{up(""), unread("nova", "0x30"), unread("disks", "1x30")}, firing{"10m": "", "20m": "StatusIncomplete"}},
		"a need pages without a second wait": {
			[]samples{up(""), onAll("", needs, "0x4 1x10")}, firing{"4m": "", "5m": "NeedsOperator"}},
		"two clusters have a host of one name": {
			[]samples{up("a"), up("b"), onAll("a", needs, "1x20"), onAll("b", needs, "1x20")},
			firing{"10m": "NeedsOperator/a NeedsOperator/b"}},
		"the check of one cluster never reports, and that of another has stopped": {
			[]samples{onAll("a", "up", "1x130"), onAll("b", "up", "1x130"), onAll("c", "up", "1x130"),
				{`nova_evac_check_timestamp_seconds{cluster="b"}`: "-18000x130",
					`nova_evac_check_timestamp_seconds{cluster="c"}`: "0x130"}},
			firing{"50m": "", "125m": "CheckMissing/a CheckOld/b"}},
	} {
		test := object{"name": name, "interval": "1m", "input_series": inputOf(c.series...)}
		var expectations []object
		for _, moment := range slices.Sorted(maps.Keys(c.want)) {
			var alerts []object
			for alert := range strings.FieldsSeq(c.want[moment]) {
				alert, cluster, labelled := strings.Cut(alert, "/")
				labels := fmt.Sprintf(`alertname="NovaEvac%s"`, alert)
				if labelled {
					labels += fmt.Sprintf(",cluster=%q", cluster)
				}
				alerts = append(alerts, object{"labels": "{" + labels + "}", "value": 1})
			}
			expectations = append(expectations, object{"eval_time": moment, "exp_samples": alerts,
				"expr": fmt.Sprintf(`count by (alertname, cluster) (ALERTS{alertstate="firing"}) # %s`, name)})
		}
		test["promql_expr_test"] = expectations
		tests = append(tests, test)
	}
	evaluateRules(t, tests)
}

func inputOf(all ...samples) (input []object) {
	for _, s := range all {
		for series, values := range s {
			input = append(input, object{"series": series, "values": values})
		}
	}
	return input
}

// rule is an alert rule, or a recording rule.
type rule struct {
	Alert, Record, Expr string
	Labels, Annotations map[string]string
}

func allRules(t *testing.T) (rules []rule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal(read(t, alertRules), &file); err != nil {
		t.Fatal(err)
	}
	for _, group := range file.Groups {
		rules = append(rules, group.Rules...)
	}
	return rules
}

func TestAnAlertOfSeveralSupervisorsNamesThem(t *testing.T) {
	rules := allRules(t)
	var expectations []object
	for alert, summary := range map[string]string{
		"NovaEvacUnhealthy":    "stuck supervisors: ctl1 ctl2 ctl3",
		"NovaEvacLoginRefused": "supervisors that cannot evacuate, because Keystone rejects their credentials: ctl1 ctl2 ctl3",
	} {
		r := rules[slices.IndexFunc(rules, func(r rule) bool { return r.Alert == alert })]
		annotations := maps.Clone(r.Annotations)
		annotations["summary"] = summary + "; no instance is known to be down"
		expectations = append(expectations, object{"alertname": alert, "eval_time": "6m", "exp_alerts": []object{
			{"exp_labels": object{"severity": "critical", "job": "nova-evac"}, "exp_annotations": annotations},
			{"exp_labels": object{"severity": "critical", "job": "nova-evac", "cluster": "b"}, "exp_annotations": annotations},
		}})
	}
	evaluateRules(t, []object{{"interval": "1m", "alert_rule_test": expectations, "input_series": inputOf(
		onAll("", "nova_evac_healthy", "0x9"), onAll("", "nova_evac_degraded", "1x9"),
		onAll("b", "nova_evac_healthy", "0x9"), onAll("b", "nova_evac_degraded", "1x9"))}})
}

func TestTheAlertOfASeriesNamesTheInstanceThatWasOnEachHost(t *testing.T) {
	const alert = "NovaEvacFailureSeries"
	rules := allRules(t)
	annotations := rules[slices.IndexFunc(rules, func(r rule) bool { return r.Alert == alert })].Annotations
	annotations["summary"] = "three or more hosts have failed within flapping_time; instance 8d7e was on 4 of them"
	evaluateRules(t, []object{{"interval": "1m",
		"input_series": inputOf(onAll("", `nova_evac_warning{host="*",cause="failure_series"}`, "1x9"),
			onAll("", `nova_evac_failure_series_instance_hosts{instance_id="8d7e"}`, "4x9"),
			onAll("b", `nova_evac_failure_series_instance_hosts{instance_id="other"}`, "3x9")),
		"alert_rule_test": []object{{"alertname": alert, "eval_time": "1m", "exp_alerts": []object{
			{"exp_labels": object{"severity": "warning"}, "exp_annotations": annotations},
		}}}}})
}

func TestTheAlertOfAFailedHostListsTheEntriesOfItsBMC(t *testing.T) {
	const alert = "NovaEvacHostFailed"
	rules := allRules(t)
	description := rules[slices.IndexFunc(rules, func(r rule) bool { return r.Alert == alert })].Annotations["description"]
	var alerts []object
	choice := regexp.MustCompile(`\{\{ if .*? \}\}(.*?)\{\{ else \}\}(.*?)\{\{ end \}\}`)
	for host, summary := range map[string]string{
		"*":  "the whole cluster had a cold start 1m 0s ago",
		"c1": "c1 failed 1m 0s ago, and its BMC has logged memory: corrected error; processor: overheated",
		"c2": "c2 failed 1m 0s ago",
	} {
		description := choice.ReplaceAllString(description, map[bool]string{true: "$1", false: "$2"}[host == "*"])
		alerts = append(alerts, object{"exp_labels": object{"severity": "warning", "host": host}, "exp_annotations": object{
			"summary": summary, "description": strings.ReplaceAll(description, "{{ $labels.host }}", host),
		}})
	}
	evaluateRules(t, []object{{"interval": "1m",
		"input_series": inputOf(onAll("", `nova_evac_host_failed_timestamp_seconds{host="c1"}`, "0x9"),
			onAll("", `nova_evac_host_failed_timestamp_seconds{host="c2"}`, "0x9"),
			onAll("", `nova_evac_host_failed_timestamp_seconds{host="*"}`, "0x9"),
			onAll("", `nova_evac_host_bmc_entries{host="c1",entry="processor: overheated"}`, "1x9"),
			onAll("", `nova_evac_host_bmc_entries{host="c1",entry="memory: corrected error"}`, "2x9"),
			onAll("b", `nova_evac_host_bmc_entries{host="c2",entry="drive: failed"}`, "1x9")),
		"alert_rule_test": []object{{"alertname": alert, "eval_time": "1m", "exp_alerts": alerts}}}})
}

func TestTheAlertForAnOperatorHasTheReasonAndTheInstances(t *testing.T) {
	const alert = "NovaEvacNeedsOperator"
	rules := allRules(t)
	annotations := rules[slices.IndexFunc(rules, func(r rule) bool { return r.Alert == alert })].Annotations
	annotations["summary"] = "c1 or its instances need an operator: storm; instances down, counting any stopped ones: 8; broken: 2"
	annotations["description"] = strings.ReplaceAll(annotations["description"], "{{ $labels.host }}", "c1")
	evaluateRules(t, []object{{"interval": "1m",
		"input_series": inputOf(onAll("", `nova_evac_host_needs_operator{host="c1"}`, "1x9"),
			onAll("", `nova_evac_host_status{host="c1",reason="storm",urgency="action_required"}`, "1x9"),
			onAll("", `nova_evac_host_arrivals{host="c1",state="broken"}`, "2x9"),
			onAll("", `nova_evac_host_instances_down{host="c1"}`, "8x9"),
			onAll("", `nova_evac_host_instances_down{host="c2"}`, "9x9")),
		"alert_rule_test": []object{{"alertname": alert, "eval_time": "1m", "exp_alerts": []object{
			{"exp_labels": object{"severity": "critical", "host": "c1"}, "exp_annotations": annotations},
		}}}}})
}

func TestEachCriticalAlertCountsTheInstances(t *testing.T) {
	rules := allRules(t)
	for _, r := range rules {
		if r.Labels["severity"] == "critical" && !strings.Contains(r.Annotations["summary"], "instances") {
			t.Errorf("%s says nothing about instances", r.Alert)
		}
	}
	unfenced := func(host, cause, values string) samples {
		return onAll("", fmt.Sprintf(`nova_evac_unfenced_host_instances{host=%q,node=%[1]q,cause=%q}`, host, cause), values)
	}
	var expectations []object
	for alert, c := range map[string]struct {
		labels  object
		summary string
	}{
		"NovaEvacHostsSilent": {object{"cause": "silent"},
			"hosts that are silent, and keep their power because the network may have failed: 2; instances on them: 12"},
		"NovaEvacHealthCheckFails": {object{"cause": "unhealthy"},
			"hosts whose guests may hang, because a health attribute is bad: 1; no instance is known to be on them"},
		"NovaEvacHostLost": {object{"cause": "lost", "host": "c4"},
			"uncounted instances of c4 may be down (lost), and are not being recovered"},
		"NovaEvacNoQuorum": {object{},
			"no supervisor has quorum: a host that fails is not evacuated; instances that are down, or may be: 12"},
	} {
		annotations := rules[slices.IndexFunc(rules, func(r rule) bool { return r.Alert == alert })].Annotations
		annotations["summary"], c.labels["severity"] = c.summary, "critical"
		annotations["description"] = strings.ReplaceAll(annotations["description"], "{{ $labels.host }}", "c4")
		expectations = append(expectations, object{"alertname": alert, "eval_time": "3m",
			"exp_alerts": []object{{"exp_labels": c.labels, "exp_annotations": annotations}}})
	}
	evaluateRules(t, []object{{"interval": "1m", "alert_rule_test": expectations, "input_series": inputOf(
		unfenced("c1", "silent", "5x9"), unfenced("c2", "silent", "7x9"), unfenced("c3", "unhealthy", "0x9"),
		unfenced("c4", "lost", "0x9"), onAll("", "nova_evac_quorum", "0x9"),
		onAll("", `nova_evac_host_instances_down{host="c1"}`, "5x9"),
		onAll("", `nova_evac_host_instances_down{host="c2"}`, "7x9"),
		onAll("b", `nova_evac_host_instances_down{host="c1"}`, "99x9"))}})
}

// Routes and silences match on an alert's name.
func TestAlertsKeepTheirNames(t *testing.T) {
	rules := allRules(t)
	for name := range strings.FieldsSeq(`HostNotFenced HostLost HostsSilent Unprotected HostsAtRisk NeedsOperator HostHeld Waiting
		InstancesFail RecordUnreadable InstancesSuspect Slow Unhealthy LoginRefused NoQuorum SupervisorGone WouldFail
		ComputeSilent NoRoom CheckOld NoSupervisor NotScraped FencingOff CheckMissing HostUnmanaged HealthCheckFails
		CannotFence GuestsMayHang HostsCutOff HostFailed FailureSeries ControllerDown HostsOutsideCluster StatusIncomplete
		Test`) {
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.Alert == "NovaEvac"+name }) {
			t.Errorf("NovaEvac%s is gone", name)
		}
	}
}

func TestEachCriticalAlertHasARunbook(t *testing.T) {
	const home, repository = "https://github.com/nova-evac/nova-evac/blob/HEAD/", "../../../"
	var want []string
	for _, r := range allRules(t) {
		if r.Labels["severity"] != "critical" {
			continue
		}
		path := "docs/runbooks/" + r.Alert + ".md"
		if got := r.Annotations["runbook_url"]; got != home+path {
			t.Errorf("%s has the runbook_url %q, want %q", r.Alert, got, home+path)
		}
		if !strings.HasPrefix(string(read(t, repository+path)), "# "+r.Alert+"\n") {
			t.Errorf("%s does not have its alert's name as its title", path)
		}
		want = append(want, repository+path)
	}
	slices.Sort(want)
	if got, err := filepath.Glob(repository + "docs/runbooks/*"); err != nil || !slices.Equal(got, want) {
		t.Errorf("the runbooks are %q (%v), want those of the critical alerts: %q", got, err, want)
	}
}

func TestNoRuleAggregatesAcrossClusters(t *testing.T) {
	aggregation := regexp.MustCompile(`\b(?:max|min|sum|count|avg)\b( by \(cluster\b)?`)
	for _, r := range allRules(t) {
		for _, match := range aggregation.FindAllStringSubmatch(r.Expr, -1) {
			if match[1] == "" {
				t.Errorf("%s%s drops the label cluster", r.Alert, r.Record)
			}
		}
	}
}
