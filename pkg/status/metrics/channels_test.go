package metrics

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"html"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// state is something that `nova-evac status` can show.
type state struct {
	name string
	// record, finding and entry are about compute-1. Each may be zero.
	record  record.Stored
	finding []verify.Result
	entry   status.Host
	// cluster has the rest of the snapshot.
	cluster  status.Snapshot
	degraded string
	// event is what the webhook gets besides needs_operator. silent is why it gets nothing.
	event  event.Name
	silent string
	// sample is a line of the metrics, for a state without a host's entry.
	sample string
	// likeAnother is true if the rules and the panels treat this state like another one.
	likeAnother bool
}

// constants returns the values of the string constants of a type.
func constants[T ~string](t *testing.T) (all []T) {
	t.Helper()
	typ := reflect.TypeFor[T]()
	for _, dir := range []string{"record", "status", "recovery/verify"} {
		name := typ.Name()
		if filepath.Base(dir) != filepath.Base(typ.PkgPath()) {
			name = typ.String()
		}
		files, _ := filepath.Glob("../../" + dir + "/*.go")
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			source := read(t, file)
			parsed, err := parser.ParseFile(token.NewFileSet(), file, source, 0)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(parsed) {
				spec, ok := node.(*ast.ValueSpec)
				if !ok || spec.Type == nil || len(spec.Values) == 0 ||
					string(source[spec.Type.Pos()-1:spec.Type.End()-1]) != name {
					continue
				}
				literal := source[spec.Values[0].Pos()-1 : spec.Values[0].End()-1]
				if value, err := strconv.Unquote(string(literal)); err == nil {
					all = append(all, T(value))
				}
			}
		}
	}
	if len(all) == 0 {
		t.Fatalf("there are no constants of the type %s", typ)
	}
	return all
}

// allStates derives the states from the constants and fields of the packages record, status and verify. It fails the
// test for one that it has no example of.
func allStates(t *testing.T, now time.Time) (all []state) {
	says := func(reason record.Reason, urgency record.Urgency) record.Status {
		return record.Join(record.Message{Reason: reason, Urgency: urgency, Problem: "This is the matter."})
	}
	recorded := func(phase record.Phase, hold record.Hold, s record.Status) record.Stored {
		r := record.NewlyFenced("compute-1", "", record.Stamp{At: now}).WithPhase(phase)
		r.Hold, r.Status, r.Total = hold, s, 2
		return record.Stored{Record: r}
	}
	listed := func(phase record.Phase, cause status.Cause, s record.Status) status.Host {
		return status.Host{Host: "compute-1", Phase: phase, Cause: cause, Since: now, Updated: now}.WithStatus(s)
	}
	results := func(n int, s verify.State, cause verify.Cause) (all []verify.Result) {
		for i := range n {
			all = append(all, verify.Result{Evacuation: i + 1, State: s, Cause: cause, Instance: fmt.Sprint("id-", i),
				Name: "@tenant", Host: "compute-2"})
		}
		return all
	}
	evacuated := recorded(record.Evacuated, "", record.Status{})
	overdue := recorded(record.Evacuating, "", record.Status{})
	overdue.Updated = now.Add(-time.Hour)
	unfenced, unprotected := says(record.ReasonNotRecorded, record.ActionRequired),
		says(record.ReasonUnprotected, record.Deferred)

	examples := func(kind string, values []string, of map[string]state) {
		for _, value := range values {
			s, known := of[value]
			if !known {
				t.Errorf("%s %s has no example here: make each channel show it, and add one", kind, value)
				continue
			}
			s.name = kind + " " + value
			all = append(all, s)
		}
	}
	examples("phase", asStrings(constants[record.Phase](t)), map[string]state{
		"fenced": {record: recorded(record.Fenced, "", record.Status{}), event: event.Fenced},
		"evacuating": {record: recorded(record.Evacuating, "", says(record.ReasonInProgress, record.NoAction)),
			event: event.Fenced},
		"evacuated": {record: evacuated, event: event.Evacuated},
		"returning": {record: recorded(record.Returning, "", record.Status{}), event: event.Returning},
		"held": {record: recorded(record.Fenced, record.HeldByGuard,
			says(record.ReasonMaintenance, record.Deferred)), event: event.Held},
		"malformed": {record: record.Stored{Record: record.Record{Host: "compute-1"}, Err: strconv.ErrSyntax},
			event: event.NeedsOperator},
		"unfenced":    {entry: listed(status.Unfenced, status.Lost, unfenced), event: event.Unfenced},
		"unprotected": {entry: listed(status.Unprotected, status.NoHook, unprotected), event: event.Unprotected},
		"asked": {entry: listed(status.Asked, "", says(record.ReasonGracePeriod, record.NoAction)),
			event: event.Asked},
		"disarmed": {entry: listed(status.Disarmed, "", says(record.ReasonMaintenance, record.Deferred)),
			event: event.Maintenance},
		"draining": {entry: listed(status.Draining, "", says(record.ReasonDraining, record.Deferred)),
			silent: "the host is protected"},
		"guests": {entry: listed(status.Guests, status.SecondGuest, says(record.ReasonSecondGuest, record.ActionRequired)),
			event: event.NeedsOperator},
		"verifying": {finding: results(1, verify.Starting, ""), event: event.Waiting},
	})
	for _, hold := range constants[record.Hold](t) {
		s := state{name: "hold " + string(hold), event: event.Held,
			record: recorded(record.Fenced, hold, says(record.ReasonStorm, record.ActionRequired))}
		if hold == record.Resumed {
			s.event = event.Fenced
		}
		all = append(all, s)
	}
	haveOwnAlerts := []status.Cause{status.FencingFailed, status.Unhealthy, status.Silent, status.NotMonitored}
	for _, cause := range constants[status.Cause](t) {
		all = append(all,
			state{name: "unfenced " + string(cause), entry: listed(status.Unfenced, cause, unfenced),
				event: event.Unfenced, likeAnother: !slices.Contains(haveOwnAlerts, cause)},
			state{name: "unprotected " + string(cause), entry: listed(status.Unprotected, cause, unprotected),
				event: event.Unprotected, likeAnother: cause != status.ComputeDown})
	}
	urgencies := map[record.Urgency]event.Name{
		record.ActionRequired: event.NeedsOperator, record.Deferred: event.Waiting, record.NoAction: event.Waiting,
	}
	for _, reason := range constants[record.Reason](t) {
		for urgency, name := range urgencies {
			hasOwnEvent := reason == record.ReasonInProgress || reason == record.ReasonInstanceSuspect ||
				reason == record.ReasonDiskReplaced
			if name == event.Waiting && hasOwnEvent {
				name = event.Fenced // begun, needs_look and disk_replaced report these
			}
			all = append(all, state{name: fmt.Sprint("reason ", reason, " ", urgency), event: name,
				record:      recorded(record.Evacuating, "", says(reason, urgency)),
				likeAnother: reason != record.ReasonDelay})
		}
	}
	examples("verification", asStrings(constants[verify.State](t)), map[string]state{
		"starting":   {record: evacuated, finding: results(1, verify.Starting, ""), event: event.Waiting},
		"working":    {record: evacuated, finding: results(1, verify.Working, ""), event: event.Evacuated},
		"needs_look": {finding: results(1, verify.NeedsLook, verify.PortDown), event: event.NeedsLook},
		"not_verified": {record: evacuated, finding: results(1, verify.Unverified, verify.NoNeutron),
			event: event.NotVerified},
		"exempt": {record: evacuated, finding: results(1, verify.Exempt, verify.Inactive),
			event: event.Evacuated},
	})
	for _, cause := range constants[verify.Cause](t) {
		all = append(all, state{name: "finding " + string(cause), record: evacuated,
			finding: results(1, verify.NeedsLook, cause), event: event.NeedsLook,
			likeAnother: cause != verify.NoWrites})
	}
	census := func(c status.Census) status.Snapshot { c.Hosts = 3; return status.Snapshot{Census: &c} }
	const brief = "it ends, or becomes an entry, within two minutes"
	one := []string{"compute-1"}
	warned := func(w status.Warnings) status.Snapshot { return status.Snapshot{Warnings: w} }
	fields := slices.Concat(fieldsOf[status.Snapshot](), fieldsOf[status.Census](), fieldsOf[status.Warnings]())
	examples("field", fields, map[string]state{
		"Unread": {cluster: status.Snapshot{Unread: status.Unread{status.SourceDisks}}, event: event.Unprotected,
			sample: `nova_evac_source_unread{source="disks"} 1`},
		"Pace":     {sample: `nova_evac_quorum 1`, silent: "it only improves an estimate"},
		"Warnings": {sample: `nova_evac_quorum 1`, silent: "all is well"},
		"Failed": {cluster: warned(status.Warnings{Failed: []status.Failure{{Host: "compute-1", At: time.Unix(60, 0)}}}),
			sample: `nova_evac_host_failed_timestamp_seconds{host="compute-1"} 60`, silent: "fenced has reported it"},
		"Acknowledged": {cluster: warned(status.Warnings{Acknowledged: status.Acknowledged{"*": time.Unix(60, 0)}}),
			sample: `nova_evac_host_acknowledged_timestamp_seconds{host="*"} 60`, silent: "it only ends warnings"},
		"BMCEntries": {cluster: warned(status.Warnings{BMCEntries: troubled.Warnings.BMCEntries}),
			sample: `nova_evac_host_bmc_entries{entry="memory: corrected error",host="compute-1"} 2`,
			silent: "bmc_log has reported it"},
		"Series": {cluster: warned(status.Warnings{Series: status.Series{Hosts: one}}), event: event.Unprotected,
			sample: `nova_evac_warning{cause="failure_series",host="*"} 1`},
		"DeadControllers": {cluster: warned(status.Warnings{DeadControllers: []string{"ctl3"}}), event: event.Unprotected,
			sample: `nova_evac_warning{cause="controller_down",host="ctl3"} 1`},
		"OfflineControllers": {cluster: warned(status.Warnings{OfflineControllers: []string{"ctl3"}}),
			sample: `nova_evac_quorum 1`, silent: "that is part of each reboot"},
		"OnHeldHosts": {cluster: warned(status.Warnings{OnHeldHosts: map[string]int{"compute-1": 2}}),
			sample: `nova_evac_quorum 1`, silent: "it only adds a count to the entry of a held host"},
		"MismatchedBMCs": {cluster: warned(status.Warnings{MismatchedBMCs: one}), event: event.Unprotected,
			sample: `nova_evac_warning{cause="bmc_mismatch",host="compute-1"} 1`},
		"Outside": {cluster: warned(status.Warnings{Outside: one}), event: event.Unprotected,
			sample: `nova_evac_warning{cause="outside_cluster",host="compute-1"} 1`},
		"History": {cluster: warned(status.Warnings{History: status.HistoryTrouble{Controller: "ctl1", Error: "full"}}),
			event: event.Unprotected, sample: `nova_evac_warning{cause="history_unwritable",host="ctl1"} 1`},
		"Hosts": {cluster: census(status.Census{}), sample: `nova_evac_compute_hosts{state="all"} 3`,
			silent: "all is well"},
		"Census": {cluster: census(status.Census{}), sample: `nova_evac_compute_hosts_checked 1`,
			silent: "all is well"},
		"Protected": {cluster: census(status.Census{Protected: 2}),
			sample: `nova_evac_compute_hosts{state="protected"} 2`, silent: "all is well"},
		"Names": {cluster: census(status.Census{Names: one}), sample: `nova_evac_compute_hosts{state="all"} 3`,
			silent: "all is well"},
		"ProtectedNames": {cluster: census(status.Census{Names: one, ProtectedNames: one, Protected: 1}),
			sample: `nova_evac_compute_hosts{state="protected"} 1`, silent: "all is well"},
		"NoQuorum": {cluster: status.Snapshot{NoQuorum: true}, sample: `nova_evac_quorum 0`,
			event: event.NeedsOperator},
		"Pending": {cluster: census(status.Census{Pending: one}),
			sample: `nova_evac_compute_hosts{state="pending"} 1`, silent: brief},
		"Maintenance": {cluster: census(status.Census{Maintenance: one}), event: event.Maintenance,
			sample: `nova_evac_compute_hosts{state="maintenance"} 1`},
		"Waiting": {cluster: census(status.Census{Waiting: []status.Waiting{{Host: "compute-1", Down: 2}}}),
			sample: `nova_evac_compute_hosts{state="all"} 3`, silent: "the entry of the host's window reports it"},
		"Draining": {cluster: census(status.Census{Draining: one}), sample: `nova_evac_compute_hosts{state="all"} 3`,
			silent: "the host is protected"},
		"LocalDisks": {cluster: census(status.Census{LocalDisks: one}), sample: `nova_evac_compute_hosts{state="all"} 3`,
			silent: "the host's entry reports it"},
		"DiskWarnings": {cluster: census(status.Census{DiskWarnings: one}), sample: `nova_evac_compute_hosts{state="all"} 3`,
			silent: "the host's entry reports it"},
		"Storages": {cluster: census(status.Census{Storages: []disks.Group{{Hosts: one}}}),
			sample: `nova_evac_compute_hosts{state="all"} 3`, silent: "all is well"},
		"Unused": {cluster: census(status.Census{Unused: one}), sample: `nova_evac_compute_hosts{state="unused"} 1`,
			silent: "an operator has taken an empty host out of use"},
		"Unhealthy": {cluster: census(status.Census{Unhealthy: one}), sample: `nova_evac_compute_hosts{state="all"} 3`,
			silent: "the host's entry reports it"},
		"NovaUnavailable": {cluster: census(status.Census{NovaUnavailable: true}),
			sample: `nova_evac_compute_hosts_checked 0`, silent: brief},
		"Starting": {cluster: census(status.Census{Starting: true}),
			sample: `nova_evac_compute_hosts_checked 0`, silent: brief},
	})
	return append(all,
		state{name: "overdue", record: overdue, event: event.NeedsOperator},
		state{name: "no guest has written", record: evacuated, finding: results(5, verify.NeedsLook, verify.NoWrites),
			event: event.NeedsOperator},
		state{name: "broken, and its old host is unprotected",
			entry:   listed(status.Unprotected, status.NoHook, unprotected),
			finding: results(1, verify.NeedsLook, verify.PortDown), event: event.NeedsOperator},
		state{name: "no host can be fenced", event: event.NeedsOperator,
			entry: listed(status.Unprotected, status.Unfenceable, says(record.ReasonUnprotected, record.ActionRequired))},
		state{name: "a wrong BMC", event: event.NeedsOperator,
			entry: listed(status.Unprotected, status.WrongBMC, says(record.ReasonUnprotected, record.ActionRequired))},
		state{name: "degraded", degraded: "Keystone refuses the login.", sample: `nova_evac_degraded 1`,
			event: event.NeedsOperator})
}

func asStrings[T ~string](values []T) (all []string) {
	for _, value := range values {
		all = append(all, string(value))
	}
	return all
}

func fieldsOf[T any]() (names []string) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		names = append(names, field.Name)
	}
	return names
}

// sources returns what a supervisor has read in this state, and what status makes of it.
func (s state) sources(now time.Time) (records []record.Stored, verifications []verify.Verification,
	shown status.Snapshot) {
	if s.record.Host != "" {
		records = []record.Stored{s.record}
	}
	if s.finding != nil {
		verifications = []verify.Verification{{Host: "compute-1", Since: now, Results: s.finding}}
	}
	shown = s.cluster
	shown.Hosts = status.Newest(records, nil)
	if s.entry.Host != "" {
		shown.Hosts = append(shown.Hosts, s.entry)
	}
	shown.Hosts = status.WithVerifications(shown.Hosts, verifications)
	return records, verifications, shown
}

// TestEachStateShowsInEachChannel walks every state of `nova-evac status` through the webhook, the metrics, the status
// page, the dashboard and the alert rules.
func TestEachStateShowsInEachChannel(t *testing.T) {
	now := time.Now()
	var inPrometheus []object
	for _, s := range allStates(t, now) {
		t.Run(s.name, func(t *testing.T) {
			_, _, shown := s.sources(now)
			mustAct := strings.HasPrefix(shown.Headline(now), "YOU HAVE TO ACT") || s.degraded != ""
			checkWebhook(t, s, mustAct, now)

			source, m := fakeSupervisor{hosts: shown.Hosts, cluster: shown, refused: s.degraded}, New("0.1.0")
			m.watch(source)
			get := func(path string) string {
				response := httptest.NewRecorder()
				m.handler(withPage, source, func() time.Time { return now }).ServeHTTP(response,
					httptest.NewRequest("GET", path, nil))
				return response.Body.String()
			}
			checkPage(t, get("/"), shown, s.degraded, now)
			metrics := get("/metrics")
			sample := checkMetricsOf(t, metrics, s, shown, now)
			inPrometheus = append(inPrometheus, prometheusCase(t, s, metrics, sample, mustAct)...)
		})
	}
	t.Run("dashboard and alerts", func(t *testing.T) { evaluateRules(t, inPrometheus) })
}

// checkWebhook lets a state begin, last and end. One supervisor sees it begin, and another starts in its middle.
func checkWebhook(t *testing.T, s state, mustAct bool, now time.Time) {
	records, verifications, shown := s.sources(now)
	lasts := time.Minute
	if s.entry.Cause == status.Parked { // a normal reboot is not announced
		lasts += timing.NormalBoot
	}
	if len(shown.Unread)+len(shown.Warnings.Outside) > 0 {
		lasts += timing.MaxBoot
	}
	var sent []event.Notification
	var notifications event.Notifications
	start := func(notify func(event.Notification)) (*event.Observer, *event.Announcer) {
		return &event.Observer{Now: func() time.Time { return now }}, &event.Announcer{Machine: "ctl1", Notify: notify}
	}
	observe := func(o *event.Observer, a *event.Announcer) {
		o.OnRecords(records)
		o.OnVerifications(verifications)
		a.Observe(shown, s.degraded, now)
		a.Observe(shown, s.degraded, now.Add(lasts))
	}
	observer, announcer := start(func(n event.Notification) { sent = append(sent, n) })
	observer.Sinks = append(observer.Sinks, func(e event.Event) {
		if n, wanted := notifications.Of(e); wanted {
			sent = append(sent, n)
		}
	})
	observer.OnRecords(nil)
	observer.OnVerifications(nil)
	observe(observer, announcer)
	restarted, restartedAnnouncer := start(func(event.Notification) {})
	observe(restarted, restartedAnnouncer)
	standing := append(restarted.Standing(), restartedAnnouncer.Standing()...)

	find := func(all []event.Notification, name event.Name) (event.Notification, bool) {
		if at := slices.IndexFunc(all, func(n event.Notification) bool { return n.Name == name }); at >= 0 {
			return all[at], true
		}
		return event.Notification{}, false
	}
	if s.silent != "" {
		if len(sent) > 0 {
			t.Errorf("the webhook gets %+v, although %s", sent, s.silent)
		}
		return
	}
	first, found := find(sent, s.event)
	if !found || !strings.Contains(first.Text, strings.TrimPrefix(first.Host, record.AllHosts)) ||
		strings.Contains(first.Text, "%!") {
		t.Errorf("the webhook lacks a proper %q: %+v", s.event, sent)
	}
	if again, _ := find(standing, s.event); again.ID != first.ID {
		t.Errorf("after a restart, %s has the ID %q, and not %q", s.event, again.ID, first.ID)
	}
	page, paged := find(sent, event.NeedsOperator)
	if paged != mustAct || paged && (page.Urgency != record.ActionRequired || page.ReasonCode == "" ||
		page.Reason == "") {
		t.Errorf("an operator has to act: %t, and the webhook gets %+v", mustAct, page)
	}
	announcer.Observe(status.Snapshot{}, "", now.Add(lasts+time.Minute))
	if _, resolved := find(sent, event.Resolved); resolved != mustAct {
		t.Errorf("an operator had to act: %t, and the webhook gets resolved: %t", mustAct, resolved)
	}
	hasOwnEvent := s.entry.Host != "" && s.entry.Phase != status.Guests // that phase always pages
	isCleared := hasOwnEvent || s.event == event.Maintenance || s.event == event.Unprotected
	if _, cleared := find(sent, event.Cleared); cleared != isCleared {
		t.Errorf("the webhook gets cleared: %t", cleared)
	}
}

// checkPage expects the headline and each entry on the status page.
func checkPage(t *testing.T, page string, shown status.Snapshot, degraded string, now time.Time) {
	squeeze := func(text string) string { return strings.Join(strings.Fields(text), "") }
	page = squeeze(html.UnescapeString(regexp.MustCompile(`(?s)<style>.*</style>|<[^>]*>`).ReplaceAllString(page, "")))
	view := shown.Viewer(now)
	view.Degraded = degraded != ""
	want := []string{status.Summary(shown.Hosts, status.Pace{}, view), degraded, status.Notes(shown.Hosts, view)}
	for _, h := range shown.Hosts {
		want = append(want, h.Host, string(h.Phase), h.Arrivals.String())
		if c := h.ConcernAt(now); !c.OfArrivals {
			want = append(want, record.Lines(record.DisplayText(c.Text))...)
		}
	}
	for _, text := range want {
		if !strings.Contains(page, squeeze(text)) {
			t.Errorf("the status page lacks %q", text)
		}
	}
}

// checkMetricsOf returns the line of the metrics that shows a state.
func checkMetricsOf(t *testing.T, metrics string, s state, shown status.Snapshot, now time.Time) (sample string) {
	want := []string{s.sample}
	for _, h := range shown.Hosts {
		want = []string{
			fmt.Sprintf(`nova_evac_host_status{cause=%q,host=%q,phase=%q,reason=%q,urgency=%q} 1`,
				h.Cause, h.Host, h.Phase, h.ConcernAt(now).Reason, h.UrgencyAt(now)),
			fmt.Sprintf(`nova_evac_hosts{phase=%q} 1`, h.Phase),
		}
	}
	for _, line := range want {
		if line == "" || !strings.Contains(metrics, "\n"+line+"\n") {
			t.Errorf("the metrics lack %q", line)
		}
	}
	if strings.Contains(metrics, "tenant") {
		t.Error("a tenant's text is in the metrics")
	}
	return want[0]
}

// prometheusCase returns promtool's test that a panel of the dashboard shows a sample, and that exactly one alert pages
// if an operator has to act. Each such test takes a database of its own, so similar states share one.
func prometheusCase(t *testing.T, s state, metrics, sample string, mustAct bool) []object {
	if s.likeAnother {
		return nil
	}
	series, _, _ := strings.CutLast(sample, " ")
	name, _, _ := strings.Cut(series, "{")
	// A panel shows the sample if its query returns exactly that, with all labels.
	shows := []string{"(vector(0) > 0)"}
	for _, panel := range panelsOf(t, "") {
		for _, target := range panel.Targets {
			if regexp.MustCompile(`\b` + name + `\b`).MatchString(target.Expr) {
				shows = append(shows, "(("+target.Expr+") == "+series+")")
			}
		}
	}
	pages := 0
	if mustAct {
		pages = 1
	}
	expect := func(expr string, value int) object {
		return object{"expr": expr, "eval_time": "6m", "exp_samples": []object{{"labels": "{}", "value": value}}}
	}
	return []object{{"name": s.name, "interval": "1m",
		"input_series": steadySeries(metrics, "nova_evac_(?:host|compute|quorum|degraded|un|warning|source)"),
		"promql_expr_test": []object{
			expect("count("+strings.Join(shows, " or ")+")", 1),
			expect(`count(ALERTS{alertstate="firing",severity="critical"}) or vector(0)`, pages),
		}}}
}
