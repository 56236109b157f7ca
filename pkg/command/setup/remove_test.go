package setup

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// installed returns a healthy cluster with ACLs that setup has configured. n1 has a BMC, and shares a PDU with n2.
func installed(t *testing.T) State {
	t.Helper()
	text := []byte(cibWith(`<nvpair id="acl" name="enable-acl" value="true"/>`,
		remote("n1")+remote("n2")+
			device("ipmi-n1", "fence_ipmilan", Pair{"ip", "bmc-1"}, Pair{"pcmk_host_list", "n1"})+
			device("pdu", "fence_apc", Pair{"ip", "pdu"}, Pair{"pcmk_host_map", "n1:1;n2:2"}),
		`<rsc_location id="not-on-ctl2" rsc="ipmi-n1" node="ctl2" score="-INFINITY"/>`,
		`<fencing-level id="l1" target="n1" index="1" devices="ipmi-n1"/>
		<fencing-level id="l2" target="n1" index="2" devices="pdu"/>`))
	plan := New(Input{Cluster: parse(t, text), Services: hosts("n1", "n2"), Parameters: credentials})
	return after(t, State{CIB: text}, plan.Missing())
}

// after returns the state that steps yield, with all nodes online.
func after(t *testing.T, s State, steps []Step) State {
	t.Helper()
	patch, err := NewPatch(s.CIB, steps)
	if err != nil {
		t.Fatal(err)
	}
	s.CIB = written(patch)
	s.Config = parse(t, s.CIB)
	s.View = cluster.View{Quorum: true, Nodes: map[string]cluster.Node{}}
	for _, node := range s.Config.NodeNames() {
		s.View.Nodes[node] = cluster.Node{Online: true}
	}
	return s
}

func oldHost(s State, node string) OldHost {
	return OldHost{Node: node, Nova: FindService(s.Config, hosts("n1", "n2", "outside"), "", node)}
}

func kinds(p Proposal) (all []Kind) {
	for _, problem := range p.Problems {
		all = append(all, problem.Kind)
	}
	return all
}

func disabled(h *OldHost, reason string) {
	h.Nova.Service.Enabled, h.Nova.Service.DisabledReason = false, reason
}

func TestAHostIsRemovedWithAllButTheDevicesThatServeOthers(t *testing.T) {
	s := installed(t)
	h := oldHost(s, "n1")
	r := PlanHostRemoval(s, h)
	if r.Blocked() || !r.Disables || len(r.First) != 1 || r.First[0].Change.Summary() != "n1 with target-role=Stopped" {
		t.Fatalf("the plan is %+v", r)
	}
	s = after(t, s, r.All())
	if strings.Contains(string(s.CIB), "n1") {
		t.Errorf("the cluster still names the host:\n%s", s.CIB)
	}
	if more := New(Input{Cluster: s.Config, Services: hosts("n2")}).Missing(); len(more) > 0 {
		t.Errorf("the other host has lost %v", more)
	}
	pdu, _ := s.Config.Primitive("pdu")
	if pdu.Plug("n2") != "2" || !strings.Contains(strings.Join(r.Left, ""), "pdu") {
		t.Errorf("the PDU is %+v, and the plan leaves %q", pdu, r.Left)
	}
	disabled(&h, RemovedReason)
	if again := PlanHostRemoval(s, h); again.Blocked() || again.Disables || len(again.All()) > 0 {
		t.Errorf("a second run plans %+v", again)
	}
	if got := kinds(PlanHostRemoval(s, oldHost(s, "n2")).Proposal); !slices.Equal(got, []Kind{LastHost}) {
		t.Errorf("the removal of the last host is refused with %v", got)
	}
}

func TestAHostsRemovalIsRefused(t *testing.T) {
	type change func(*State, *OldHost)
	recorded := func(r record.Record) change {
		return func(s *State, _ *OldHost) { s.Records = []record.Stored{{Record: r}} }
	}
	named := func(node string) change { return func(s *State, h *OldHost) { *h = oldHost(*s, node) } }
	for name, c := range map[string]struct {
		change change
		want   Kind
	}{
		"a typo":         {named("n7"), UnknownNode},
		"outside":        {named("outside"), UnknownNode},
		"a controller":   {named("ctl2"), IsController},
		"no quorum":      {func(s *State, _ *OldHost) { s.View.Quorum = false }, NoQuorum},
		"fencing is off": {func(s *State, _ *OldHost) { s.Config.Properties["stonith-enabled"] = "no" }, FencingOff},
		"unclean":        {func(s *State, _ *OldHost) { s.View.Nodes["n1"] = cluster.Node{Unclean: true} }, IsUnclean},
		"a record":       {recorded(record.Record{Host: "n1"}), HasRecord},
		"by Nova's name": {recorded(record.Record{Host: "hv7", Node: "n1"}), HasRecord},
		"Nova's marker":  {func(_ *State, h *OldHost) { disabled(h, nova.ReturnedReason) }, HasRecord},
		"instances":      {func(_ *State, h *OldHost) { h.Instances = []nova.Server{{ID: "vm"}} }, HasInstances},
		"a cell is down": {func(_ *State, h *OldHost) { h.Nova.Service.Partial = true }, HasInstances},
		"ambiguous":      {func(_ *State, h *OldHost) { h.Nova.State = hostname.Ambiguous }, AmbiguousHost},
		"compute is up":  {func(_ *State, h *OldHost) { h.DeletesService = true }, ComputeIsUp},
		"a disabled host by another name": {func(s *State, h *OldHost) {
			*h = oldHost(*s, "n1.example.org")
			disabled(h, "broken")
		}, UnknownNode},
	} {
		s := installed(t)
		h := oldHost(s, "n1")
		c.change(&s, &h)
		if got := slices.Compact(kinds(PlanHostRemoval(s, h).Proposal)); !slices.Equal(got, []Kind{c.want}) {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

func TestARemovedHostKeepsOnlyAReasonThatNothingEnds(t *testing.T) {
	s := installed(t)
	for reason, isKept := range map[string]bool{
		"new disks": true, nova.DisownedReason: true, RemovedReason: true,
		nova.MaintenanceReason: false, nova.DrainReason: false, nova.ReserveReason: false, nova.AutoPrefix + "x": false,
	} {
		h := oldHost(s, "n1")
		disabled(&h, reason)
		if got := !PlanHostRemoval(s, h).Disables; got != isKept {
			t.Errorf("%q is kept: %v, want %v", reason, got, isKept)
		}
	}
}

func TestNovaEvacIsRemovedButForTheACLsOfTheGates(t *testing.T) {
	s := installed(t)
	r := PlanRemoval(s, Uninstallation{})
	stopped := after(t, s, r.First)
	for _, l := range stopped.Config.Levels {
		if stopped.Config.HasOurDevice(l) {
			t.Errorf("a level has a stopped device, and would fail: %v", l)
		}
	}
	if rest := PlanRemoval(stopped, Uninstallation{}); len(rest.First) > 0 || !cmp.Equal(rest.Steps, r.Steps) {
		t.Errorf("after an interruption the plan is %v", rest.All())
	}
	s = after(t, stopped, r.Steps)
	if IsInstalled(s.Config) || s.Config.Property("stonith-action") == "off" || len(s.Config.Alerts) > 0 {
		t.Errorf("nova-evac remains:\n%s", s.CIB)
	}
	if devices, _ := s.Config.PowerDevices("n1"); len(devices) != 2 || !s.Config.Grants("n1", cib.ReadRole) {
		t.Errorf("the host has lost a fence device, or its gate's access:\n%s", s.CIB)
	}
	s = after(t, s, PlanRemoval(s, Uninstallation{DeletesACLs: true}).All())
	if strings.Contains(string(s.CIB), "nova-evac") {
		t.Errorf("nova-evac remains:\n%s", s.CIB)
	}
}

func TestNovaEvacsRemovalIsRefused(t *testing.T) {
	type change func(*State, *Uninstallation)
	node := func(n cluster.Node) change { return func(s *State, _ *Uninstallation) { s.View.Nodes["n1"] = n } }
	for name, c := range map[string]struct {
		change change
		want   Kind
	}{
		"no quorum":         {func(s *State, _ *Uninstallation) { s.View.Quorum = false }, NoQuorum},
		"offline":           {node(cluster.Node{}), IsOffline},
		"unclean":           {node(cluster.Node{Online: true, Unclean: true}), IsOffline},
		"not yet connected": {node(cluster.Node{Online: true, Remote: true}), IsOffline},
		"a record": {func(s *State, _ *Uninstallation) {
			s.Records = []record.Stored{{Host: "n1"}}
		}, HasRecord},
		"disarmed": {func(s *State, _ *Uninstallation) { s.Windows = []record.Disarmed{{Host: "*"}} }, IsBusy},
		"parked":   {func(s *State, _ *Uninstallation) { s.Config.IDs[cib.ParkPrefix+"n1"] = true }, IsBusy},
		"drained":  {func(_ *State, u *Uninstallation) { u.Busy = []string{"n1"} }, IsBusy},
	} {
		s, u := installed(t), Uninstallation{}
		c.change(&s, &u)
		if got := kinds(PlanRemoval(s, u).Proposal); !slices.Equal(got, []Kind{c.want}) {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}
