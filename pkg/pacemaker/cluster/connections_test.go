package cluster

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestConnectionOfARemoteNode(t *testing.T) {
	meta := func(name, value string) func(*cib.Config) {
		return func(c *cib.Config) { c.Primitives[0].Meta = map[string]string{name: value} }
	}
	for name, c := range map[string]struct {
		change func(*cib.Config)
		want   Connection
	}{
		"started":              {meta("target-role", "Started"), Connection{}},
		"stopped":              {meta("target-role", "Stopped"), Connection{Stopped: true}},
		"unmanaged":            {meta("is-managed", "false"), Connection{Unmanaged: true}},
		"in maintenance":       {meta("maintenance", "true"), Connection{Unmanaged: true}},
		"unmanaged by default": {func(c *cib.Config) { c.RscDefaults = map[string]string{"is-managed": "no"} }, Connection{Unmanaged: true}},
		"banned": {func(c *cib.Config) { c.Locations = []cib.Location{{ID: "nova-evac-off-compute-1"}} },
			Connection{Banned: true}},
	} {
		config := coveredCluster("", "ipmi,hook")
		c.change(&config)
		if diff := cmp.Diff(c.want, CoverageOf(config).Nodes["compute-1"].Connection); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestConnectionBegan(t *testing.T) {
	const failedStart = `<lrm_rsc_op operation="start" interval="0" rc-code="1" last-rc-change="3000"/>`
	for name, c := range map[string]struct {
		actions string
		want    time.Time
	}{
		"it has never connected": {failedStart, time.Time{}},
		"it is monitored":        {`<lrm_rsc_op operation="monitor" interval="3000" rc-code="0" last-rc-change="2000"/>`, time.Unix(2000, 0)},
		"a probe does not count": {`<lrm_rsc_op operation="monitor" interval="0" rc-code="0" last-rc-change="2000"/>`, time.Time{}},
	} {
		config := coveredCluster("", "ipmi,hook")
		var err error
		config.Status, err = cib.ParseElement([]byte(`<status><node_state uname="ctl1"><lrm><lrm_resources>
			<lrm_resource id="compute-1">` + c.actions + `</lrm_resource>
			<lrm_resource id="ipmi"><lrm_rsc_op operation="monitor" interval="0" rc-code="7" last-rc-change="1000"/></lrm_resource>
			</lrm_resources></lrm></node_state></status>`))
		if err != nil {
			t.Fatal(err)
		}
		got, joined := CoverageOf(config), time.Unix(1000, 0)
		if !got.Nodes["compute-1"].Connection.Began.Equal(c.want) || !got.OtherMembers["ctl1"].Connection.Began.Equal(joined) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
