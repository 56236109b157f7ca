package detection

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// site has the parts of a CIB that differ from a cluster in which ctl1 runs the connection of n1.
type site struct{ monitor, properties, defaults, agent, lastAction string }

func (s site) state(t *testing.T) state {
	t.Helper()
	config, err := cib.Parse(fmt.Appendf(nil, `<cib><configuration>
		<crm_config><cluster_property_set id="p">%s</cluster_property_set></crm_config>
		<nodes><node uname="ctl1"/></nodes><resources>
		<primitive id="n1" class="ocf" provider="pacemaker" type="remote">
		<operations><op name="monitor" %s/></operations></primitive>
		<primitive id="hook" class="stonith" type="fence_nova_evac"/>
		<primitive id="bmc" class="stonith" type="fence_ipmilan"/>
		<primitive id="wait" class="stonith" type="fence_nova_patience">
		<instance_attributes><nvpair name=%q value="50"/></instance_attributes></primitive>
		</resources><fencing-topology><fencing-level index="1" target="n1" devices="wait"/>
		<fencing-level index="2" target="n1" devices="bmc,hook"/></fencing-topology>
		<op_defaults><meta_attributes id="d">%s</meta_attributes></op_defaults></configuration>
		<status><node_state uname="ctl1"><lrm><lrm_resources><lrm_resource id="n1"><lrm_rsc_op id="n1_last_0" %s/>
		</lrm_resource></lrm_resources></lrm></node_state></status></cib>`,
		s.properties, cmp.Or(s.monitor, `interval="3s"`), cmp.Or(s.agent, cib.SilenceTimeout), s.defaults,
		cmp.Or(s.lastAction, `operation="start" rc-code="0"`)))
	if err != nil {
		t.Fatal(err)
	}
	return state{config: config, view: cluster.View{Quorum: true, Nodes: map[string]cluster.Node{"n1": {Online: true}}},
		resources: []cluster.Resource{{ID: "n1", Active: true, Managed: true, Nodes: []string{"ctl1"}}}}
}

func TestWhichConnectionsMayBeFailed(t *testing.T) {
	const absent, unmonitored = "it is not listed", "the cluster does not monitor its connection, or would not fence it"
	node := func(n cluster.Node) func(*state) { return func(s *state) { s.view.Nodes["n1"] = n } }
	for name, c := range map[string]struct {
		site   site
		change func(*state)
		want   string
	}{
		"the usual day":         {},
		"on another controller": {change: func(s *state) { s.resources[0].Nodes = []string{"ctl2"} }, want: absent},
		"it is being moved":     {change: func(s *state) { s.resources[0].Nodes = []string{"ctl1", "ctl2"} }, want: absent},
		"it has failed":         {change: func(s *state) { s.resources[0].Failed = true }, want: absent},
		"it is unclean":         {change: node(cluster.Node{Online: true, Unclean: true}), want: absent},
		"it is starting":        {site: site{lastAction: `operation="start" rc-code="193"`}, want: absent},
		"no quorum":             {change: func(s *state) { s.view.Quorum = false }, want: "this controller has no quorum"},
		"unmanaged":             {change: func(s *state) { s.resources[0].Managed = false }, want: unmonitored},
		"only a probe":          {site: site{monitor: `interval="0"`}, want: unmonitored},
		"a disabled monitor":    {site: site{monitor: `interval="3s" enabled="false"`}, want: unmonitored},
		"its own on-fail":       {site: site{monitor: `interval="3s" on-fail="block"`}, want: unmonitored},
		"a default on-fail":     {site: site{defaults: `<nvpair name="on-fail" value="block"/>`}, want: unmonitored},
		"fencing is off":        {site: site{properties: `<nvpair name="stonith-enabled" value="false"/>`}, want: unmonitored},
		"the grace period":      {site: site{agent: "patience"}, want: "sparing is off for it"},
		"standby":               {change: node(cluster.Node{Online: true, Standby: true}), want: "it is in standby"},
		"disarmed": {
			change: func(s *state) { s.windows = []record.Disarmed{{Host: record.AllHosts}} }, want: "it is disarmed",
		},
		"held": {
			change: func(s *state) { s.records = []record.Stored{{Host: "n1", Hold: record.HeldByOperator}} },
			want:   "an operator holds it",
		},
	} {
		s := c.site.state(t)
		if c.change != nil {
			c.change(&s)
		}
		got := absent
		if connection, isListed := s.connectionsOn("ctl1")["n1"]; isListed {
			got = connection.whyNotFailable()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
