package cluster

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

func TestHealthOf(t *testing.T) {
	for _, c := range []struct {
		name, value string
		want        Health
	}{
		{"#health-disks", "red", HealthBad},
		{"#health", "RED", HealthBad},
		{"#health-disks", "green", HealthGood},
		{"#health-disks", "yellow", HealthUnknown},
		{"#health-disks", "0", HealthUnknown},
		{"storage", "0", HealthBad},
		{"storage", "3000", HealthGood},
		{"storage", "", HealthUnknown},
		{"storage", "(null)", HealthUnknown},
		{"storage", "-1", HealthUnknown},
		{"storage", "red", HealthUnknown},
	} {
		if got := HealthOf(c.name, c.value); got != c.want {
			t.Errorf("%s=%q: %d, want %d", c.name, c.value, got, c.want)
		}
	}
}

func TestCoverageHasTheHealthAttributes(t *testing.T) {
	config, err := cibconfig.Parse([]byte(`<cib><configuration><nodes>
		<node id="c1" uname="c1" type="remote"><instance_attributes id="a">
			<nvpair id="b" name="#health-manual" value="red"/><nvpair id="c" name="rack" value="0"/>
		</instance_attributes></node></nodes><resources/></configuration>
		<status><node_state id="c2" uname="c2"><transient_attributes id="c2"><instance_attributes id="d">
			<nvpair id="e" name="#health-disks" value="green"/><nvpair id="f" name="pingd" value="0"/>
		</instance_attributes></transient_attributes></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]map[string]string{"#health-manual": {"c1": "red"}, "#health-disks": nil}
	if diff := cmp.Diff(want, CoverageOf(config).HealthAttributes); diff != "" {
		t.Error(diff)
	}
}
