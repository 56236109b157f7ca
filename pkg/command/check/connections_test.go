package check

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func nvpair(name, value string) string { return `<nvpair name="` + name + `" value="` + value + `"/>` }

// withOption sets a cluster option. The first value in a set counts.
func withOption(name, value string) edits {
	const set = `<cluster_property_set id="cib-bootstrap-options">`
	return edits{set, set + nvpair(name, value)}
}

func TestSettingsOfConnections(t *testing.T) {
	const (
		metaSet = `<meta_attributes id="compute-1-meta_attributes">`
		monitor = `id="compute-1-monitor-3s"/>`
	)
	meta := func(name, value string) edits { return edits{metaSet, metaSet + nvpair(name, value)} }
	defaults := func(section, name, value string) edits {
		return edits{"</configuration>",
			"<" + section + "><meta_attributes>" + nvpair(name, value) + "</meta_attributes></" + section + "></configuration>"}
	}
	shield := edits{monitor, monitor + `<op id="nova-evac-shield-compute-1" name="start" on-fail="ignore"/>`}
	notFatal := withOption("start-failure-is-fatal", "false")
	for _, test := range []struct {
		name string
		cib  edits
		want []string
	}{
		{"failed starts are not fatal", notFatal, []string{"warning timeout "}},
		{"but the first one counts", slices.Concat(notFatal, edits{`<nvpair name="failure-timeout"`,
			nvpair("migration-threshold", "1") + `<nvpair name="failure-timeout"`}), nil},
		{"no failure counts", meta("migration-threshold", "0"), []string{"warning timeout compute-1"}},
		{"no failure counts by default", defaults("rsc_defaults", "migration-threshold", "0"), []string{"warning timeout "}},
		{"a failed monitor is ignored", edits{monitor, `on-fail="ignore" ` + monitor}, []string{"broken timeout compute-1"}},
		{"a failed monitor is followed by starts", edits{monitor, `on-fail="restart" ` + monitor},
			[]string{"warning timeout compute-1"}},
		{"a failed start fences the controller", edits{monitor, monitor + `<op name="start" on-fail="fence"/>`},
			[]string{"warning timeout compute-1"}},
		{"the shield of a parked host", shield, nil},
		{"all failures block", defaults("op_defaults", "on-fail", "block"), []string{"broken timeout ", "warning timeout "}},
		{"starts are not recorded", defaults("op_defaults", "record-pending", "false"),
			[]string{"warning timeout record-pending"}},
		{"delayed transitions outlast the failures", withOption("transition-delay", "11s"),
			[]string{"warning timeout ", "hint stonith transition-delay"}},
		{"the failures of fence devices expire", defaults("rsc_defaults", "failure-timeout", "10min"),
			[]string{"hint power "}},
		{"an unmanaged connection", meta("is-managed", "false"), []string{"warning unmanaged compute-1"}},
		{"a connection in maintenance", meta("maintenance", "true"), []string{"warning unmanaged compute-1"}},
		{"nothing is managed by default", defaults("rsc_defaults", "is-managed", "false"), []string{"warning unmanaged "}},
		{"a supervisor's pause", edits{metaSet,
			`<meta_attributes><rule/>` + nvpair("is-managed", "false") + `</meta_attributes>` + metaSet}, nil},
		{"a node in maintenance", edits{"</nodes>", `<node uname="compute-2" type="remote"><instance_attributes>` +
			nvpair("maintenance", "on") + `</instance_attributes></node></nodes>`}, []string{"warning unmanaged compute-2"}},
	} {
		if got := faults(t, sound(t, test.cib)); !slices.Equal(got, test.want) {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
	f := sound(t, meta("is-managed", "false"))
	f.Disarmed = []record.Disarmed{{Host: "compute-1", Reason: "a new disk"}}
	if got := faults(t, f); !slices.Equal(got, []string{"warning disarmed compute-1"}) {
		t.Errorf("a disarmed host: %q", got)
	}
}

func TestOptionsThatSetupLeaves(t *testing.T) {
	wrong := map[string][2]string{
		"startup-fencing":             {"false", "broken stonith"},
		"stop-all-resources":          {"true", "broken stonith"},
		"no-quorum-policy":            {"ignore", "warning quorum"},
		"fence-remote-without-quorum": {"true", "warning quorum"},
		"enable-startup-probes":       {"false", "warning stonith"},
		"cluster-recheck-interval":    {"0", "warning timeout"},
		"transition-delay":            {"2s", "hint stonith"},
		"dc-deadtime":                 {"19s", "hint stonith"},
		"stonith-max-attempts":        {"9", "hint stonith"},
		"batch-limit":                 {"9", "hint stonith"},
		"node-health-strategy":        {"migrate-on-red", "hint stonith"},
		"remove-after-stop":           {"true", "hint stonith"},
	}
	for _, o := range cib.Options {
		if o.WhySet != "" {
			continue
		}
		got := faults(t, sound(t, withOption(o.Name, wrong[o.Name][0])))
		if want := wrong[o.Name][1] + " " + o.Name; !slices.Equal(got, []string{want}) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
