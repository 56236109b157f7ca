package config

import "testing"

func TestInstanceMonitorIsOnWhereMonitorsAreExpected(t *testing.T) {
	resource := func(kind, pairs string) string {
		return `<primitive id="evac" class="ocf" provider="openstack" type="` + kind + `"><instance_attributes>` +
			pairs + `</instance_attributes></primitive>`
	}
	const on, off = `<nvpair name="instance_monitor" value="yes"/>`, `<nvpair name="instance_monitor" value="no"/>`
	for name, c := range map[string]struct {
		cib            string
		given          map[string]string
		want, isWarned bool
	}{
		"by default":                {cib: resource("nova-evacuate", ""), want: true},
		"turned off":                {cib: resource("nova-evacuate", off)},
		"under the older name":      {cib: resource("NovaEvacuate", "")},
		"turned on under that name": {cib: resource("NovaEvacuate", on), want: true},
		"without a cluster":         {given: map[string]string{"records": "file"}},
		"turned on without a cluster": {
			given: map[string]string{"records": "file", "instance_monitor": "yes"}, want: true, isWarned: true},
	} {
		t.Run(name, func(t *testing.T) {
			sources := Sources{Given: c.given, CloudsDirs: []string{}}
			if c.cib != "" {
				sources.Resource = func() Resource { return FromResource(configuration(t, c.cib), t.TempDir()) }
			}
			cfg, _, err := Load(sources)
			if err != nil {
				t.Fatal(err)
			}
			if got := cfg.Supervisor.InstanceMonitor; got != c.want {
				t.Errorf("instance_monitor: got %v, want %v", got, c.want)
			}
			if warnings := cfg.FileWarnings(); (len(warnings) > 0) != c.isWarned {
				t.Errorf("warnings: got %q, want any: %v", warnings, c.isWarned)
			}
		})
	}
}
