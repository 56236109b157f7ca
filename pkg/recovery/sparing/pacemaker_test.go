package sparing

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// site has the parts of a CIB that differ from a quiet cluster of ctl1, n1 and n2.
type site struct{ nodes, n2, constraints, status string }

func (s site) state(t *testing.T) state {
	t.Helper()
	config, err := cib.Parse(fmt.Appendf(nil, `<cib><configuration><nodes><node uname="ctl1"/>%s</nodes><resources>
		<primitive id="n1" class="ocf" provider="pacemaker" type="remote"/>
		<primitive id="n2" class="ocf" provider="pacemaker" type="remote">%s</primitive>
		<primitive id="database" class="ocf" provider="pacemaker" type="remote"/>
		<primitive id="hook" class="stonith" type="fence_nova_evac"/>
		<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2"/>
		<clone id="c"><primitive id="probe" class="ocf" provider="pacemaker" type="ping">
		<operations><op name="start" on-fail="fence"/></operations></primitive></clone>
		</resources><constraints>%s</constraints>
		<fencing-topology><fencing-level index="1" target-pattern="^(n|ctl)" devices="bmc,hook"/></fencing-topology>
		</configuration><status>%s</status></cib>`, s.nodes, s.n2, s.constraints, s.status))
	if err != nil {
		t.Fatal(err)
	}
	return state{config: config, membership: cluster.Membership{Quorum: true, IDs: []string{"2"}},
		reached: map[string][]string{"ctl1": {"n1"}}}
}

// result returns the node_state of a node on which one action has ended with an exit code.
func result(node, resource, action string, code int) string {
	id := resource + "_last_0"
	if code != 0 {
		id = resource + "_last_failure_0"
	}
	return fmt.Sprintf(`<node_state id="1" uname=%q><lrm><lrm_resources><lrm_resource id=%q>
		<lrm_rsc_op id=%q operation=%q rc-code="%d" last-rc-change="9"/></lrm_resource></lrm_resources></lrm></node_state>`,
		node, resource, id, action, code)
}

func TestFactsOfARemoteNode(t *testing.T) {
	n2, fenced := []string{"n2"}, site{status: `<node_state uname="n1" node_fenced="9"/>`}
	unlisted := func(s *state) { s.reached = nil }
	verdict := func(o Outcome) func(*state) {
		return func(s *state) { s.verdicts = map[string]Verdict{"n1": {Outcome: o}} }
	}
	wasFenced := func(node string, ago time.Duration) func(*state) {
		return func(s *state) { s.fencings = []cluster.Fencing{{Target: node, Completed: s.now.Add(-ago)}} }
	}
	recorded := func(host string, phase record.Phase) func(*state) {
		return func(s *state) { s.records = []record.Stored{{Host: host, Phase: phase}} }
	}
	disarmed := func(host string) func(*state) {
		return func(s *state) { s.windows = []record.Disarmed{{Host: host}} }
	}
	for name, c := range map[string]struct {
		site   site
		change func(*state)
		want   Facts
	}{
		"no quorum":     {site{}, func(s *state) { s.membership.Quorum = false }, Facts{NoQuorum: true, Others: n2}},
		"never reached": {site{}, unlisted, Facts{NeverReached: true, RunsSingleton: true, Others: n2}},
		"and no singleton is allowed there": {site{constraints: `<rsc_location rsc="vip" node="n1" score="-INFINITY"/>`},
			unlisted, Facts{NeverReached: true, Others: n2}},
		"connected":        {site{status: result("ctl1", "n1", "start", 0)}, unlisted, Facts{Connected: true, Others: n2}},
		"dropped":          {site{status: result("ctl1", "n1", "monitor", 1)}, unlisted, Facts{Others: n2}},
		"banned":           {site{constraints: cluster.BanConstraint("n1")}, nil, Facts{MustStayOff: true, Others: n2}},
		"recorded":         {site{}, recorded("n1", record.Evacuated), Facts{MustStayOff: true, Others: n2}},
		"returning":        {site{}, recorded("n1", record.Returning), Facts{Others: n2}},
		"a singleton":      {site{status: result("n1", "vip", "start", 0)}, nil, Facts{RunsSingleton: true, Others: n2}},
		"a failed stop":    {site{status: result("n1", "probe", "stop", 1)}, nil, Facts{StopFailed: true, Others: n2}},
		"on-fail=fence":    {site{status: result("n1", "probe", "start", 1)}, nil, Facts{StopFailed: true, Others: n2}},
		"a failed monitor": {site{status: result("n1", "probe", "monitor", 1)}, nil, Facts{Others: n2}},

		"disarmed":                    {site{}, disarmed("n1"), Facts{Disarmed: true, Others: n2}},
		"disarmed by its full name":   {site{}, disarmed("N1.example.org"), Facts{Disarmed: true, Others: n2}},
		"the whole cloud is disarmed": {site{}, disarmed(record.AllHosts), Facts{Disarmed: true, Others: n2}},
		"the other is disarmed":       {site{}, disarmed("n2"), Facts{Others: n2}},

		"spared as silent":        {fenced, verdict(SparedSilent), Facts{Earlier: Verdict{Outcome: SparedSilent}, Others: n2}},
		"and connected since":     {site{}, verdict(SparedSilent), Facts{Others: n2}},
		"spared as back":          {fenced, verdict(SparedBack), Facts{Others: n2}},
		"the attributes are lost": {fenced, unlisted, Facts{NeverReached: true, Earlier: Verdict{Outcome: SparedSilent}, Others: n2}},

		"a controller is lost":     {site{status: `<node_state id="1" uname="ctl1" expected="member"/>`}, nil, Facts{InGap: true, Others: n2}},
		"it was fenced lately":     {site{}, wasFenced("ctl1", 4*time.Minute), Facts{InGap: true, Others: n2}},
		"long ago":                 {site{}, wasFenced("ctl1", 6*time.Minute), Facts{Others: n2}},
		"a remote node was fenced": {site{}, wasFenced("n2", time.Minute), Facts{Others: n2}},

		"the other is recorded": {site{}, recorded("n2", record.Fenced), Facts{}},
		"the other is banned":   {site{constraints: cluster.BanConstraint("n2")}, nil, Facts{}},
		"the other is parked":   {site{constraints: `<rsc_location id="nova-evac-parked-n2" rsc="n2"/>`}, nil, Facts{}},
		"the other is stopped": {
			site{n2: `<meta_attributes><nvpair name="target-role" value="Stopped"/></meta_attributes>`}, nil, Facts{}},
		"the other is in maintenance": {site{nodes: `<node uname="n2" type="remote"><instance_attributes>
			<nvpair name="maintenance" value="on"/></instance_attributes></node>`}, nil, Facts{}},
	} {
		s := c.site.state(t)
		if c.change != nil {
			c.change(&s)
		}
		if diff := cmp.Diff(c.want, s.factsOf("n1"), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestFactsOfAFullMember(t *testing.T) {
	with := cluster.Membership{Quorum: true, IDs: []string{"1", "2"}}
	for name, c := range map[string]struct {
		membership cluster.Membership
		node       cluster.Node
		policy     string
		want       Facts
	}{
		"lost":                   {cluster.Membership{Quorum: true, IDs: []string{"2"}}, cluster.Node{Unclean: true}, "stop", Facts{}},
		"back, and the CIB lags": {with, cluster.Node{Unclean: true}, "stop", Facts{InCorosync: true}},
		"still to be fenced":     {with, cluster.Node{Online: true, Unclean: true}, "stop", Facts{InCorosync: true, UncleanOnline: true}},
		"no quorum":              {cluster.Membership{}, cluster.Node{}, "stop", Facts{NoQuorum: true}},
		"the quorum is ignored":  {cluster.Membership{}, cluster.Node{}, "ignore", Facts{}},
	} {
		s := site{status: result("ctl1", "vip", "start", 0)}.state(t)
		s.membership, s.view.Nodes = c.membership, map[string]cluster.Node{"ctl1": c.node}
		s.config.Properties, c.want.Member = map[string]string{"no-quorum-policy": c.policy}, true
		if diff := cmp.Diff(c.want, s.factsOf("ctl1")); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
