package playbook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/command/setup"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// fakePeers answer by a device's ip. A list of answers is used up, except for its last. Without one, the power is on.
type fakePeers struct {
	mu      sync.Mutex
	answers map[string][]bmc.Trial
	start   time.Duration
	tried   []cib.Primitive
}

func (*fakePeers) parameters(_ context.Context, agent string) (setup.AgentParameters, bool) {
	return setup.AgentParameters{"ssl_insecure": cib.NewElement("content", "type", "boolean")}, agent != "fence_missing"
}

func (f *fakePeers) try(_ context.Context, _ cib.Config, device cib.Primitive, _ string) bmc.Trial {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tried = append(f.tried, device)
	answers := f.answers[device.Parameters["ip"]]
	if len(answers) == 0 {
		return bmc.Trial{IsOn: true}
	}
	f.answers[device.Parameters["ip"]] = answers[min(1, len(answers)-1):]
	return answers[0]
}

func (f *fakePeers) startTime(context.Context, string) time.Duration { return f.start }

func (*fakePeers) addresses(_ context.Context, host string) []string {
	return append(map[string][]string{"bmc-a": {"192.0.2.1", "2001:db8::1"}}[host], host)
}

func options(text string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		all[name] = value
	}
	return all
}

// given returns a device of the inventory. Its options are NAME=VALUE, and may include the agent.
func given(node string, level, position int, text string) Device {
	d := Device{Node: node, Level: level, Position: position, Options: options(text), Secrets: options("password=pw"),
		Scripts: options("password_script=/script")}
	d.Agent = cmp.Or(d.Options["agent"], "fence_ipmilan")
	delete(d.Options, "agent")
	return d
}

func bmcOf(node, text string) Device    { return given(node, 1, 1, text) }
func outletOf(node, text string) Device { return given(node, 2, 1, "agent=fence_apc "+text) }

func resource(id, agent, description, text string) string {
	var pairs string
	for name, value := range options(text) {
		pairs += fmt.Sprintf(`<nvpair id="old-%s" name=%[1]q value=%q/>`, name, value)
	}
	return fmt.Sprintf(`<primitive id=%q class="stonith" type=%q description=%q><instance_attributes id="p">%s`+
		`</instance_attributes></primitive>`, id, agent, description, pairs)
}

// ours and theirs return the resource for the BMC of the node a.
func ours(text string) string {
	return resource("ipmi-a", "fence_ipmilan", ownDescription, "pcmk_host_list=a "+text)
}

func theirs(text string) string { return strings.Replace(ours(text), ownDescription, "by hand", 1) }

const (
	remoteA  = `<primitive id="a" class="ocf" provider="pacemaker" type="remote"/>`
	recordA  = `<cluster_property_set id="nova-evac"><nvpair name="host-a.example.org" value="phase=fenced node=a"/></cluster_property_set>`
	uuidA    = "4c4c4544-0032-3510-8051-b7c04f4e5a32"
	uuidB    = "30373237-3132-584d-5131-333032584b4a"
	sample   = "03000200-0400-0500-0006-000700080009"
	zeros    = "00000000-0000-0000-0000-000000000000"
	first192 = "ip=192.0.2.1"
	other192 = "ip=192.0.2.2"
)

// scene is a request, and the cluster and the devices that it meets.
type scene struct {
	Request
	resources, properties, levels, featureSet string
	answers                                   map[string][]bmc.Trial
	start                                     time.Duration
}

func devices(all ...Device) Request { return Request{Devices: all} }

func (c scene) step() *step {
	c.CIB = fmt.Sprintf(`<cib crm_feature_set=%q><configuration><crm_config>%s</crm_config><resources>%s%s</resources>`+
		`<fencing-topology>%s</fencing-topology></configuration></cib>`, c.featureSet, c.properties, c.resources,
		resource("hook", cib.Hook, "", "pcmk_host_list=a"), c.levels)
	machines := map[string]string{}
	for _, d := range c.Devices {
		machines[d.Node] = c.Machines[d.Node]
	}
	for _, node := range c.Deviceless {
		machines[node] = ""
	}
	c.Machines, c.Devices = machines, slices.Clone(c.Devices)
	return newStep(c.Request)
}

func (c scene) site(t *testing.T) *site {
	t.Helper()
	s := c.step()
	read, err := s.readSite(t.Context(), &fakePeers{}, []byte(s.CIB))
	if err != nil {
		t.Fatal(err)
	}
	return read
}

// expect runs the step try. want has an expression for each problem, which begins with "warning" if that is tolerable.
func (c scene) expect(t *testing.T, name string, want ...string) (*step, *fakePeers) {
	t.Helper()
	s, peers := c.step(), &fakePeers{answers: c.answers, start: c.start}
	if err := s.try(t.Context(), peers); err != nil {
		t.Fatal(err)
	}
	matches := func(p Problem, want string) bool {
		text := map[bool]string{true: "warning "}[p.IsTolerable] + p.Text
		return regexp.MustCompile(want).MatchString(text) && p.IsTolerable == strings.HasPrefix(want, "warning")
	}
	if !slices.EqualFunc(s.Problems, want, matches) {
		t.Errorf("%s: got the problems %+v, want %q", name, s.Problems, want)
	}
	return s, peers
}

func system(id, uri string) bmc.System {
	parsed, _ := bmc.ParseUUID(id)
	return bmc.System{UUID: parsed, URI: uri}
}

// has returns the answers of 192.0.2.1.
func has(systems ...bmc.System) map[string][]bmc.Trial {
	return answers(bmc.Trial{IsOn: true, Systems: systems})
}

func answers(trials ...bmc.Trial) map[string][]bmc.Trial {
	return map[string][]bmc.Trial{"192.0.2.1": trials}
}

func TestTrialProvesABMCOnlyByAUUIDThatOneMachineHas(t *testing.T) {
	noSwitch := bmc.System{URI: "/2", LacksSwitch: true}
	const aAndB, onlyB = "BMCs of a, b belong", "BMCs of b belong"
	for name, c := range map[string]struct {
		a, b     string
		systems  []bmc.System
		unproven string
		want     []string
	}{
		"its own":            {uuidA, uuidB, []bmc.System{system(uuidA, "")}, onlyB, nil},
		"in SMBIOS's order":  {uuidA, uuidB, []bmc.System{system("44454c4c320010358051b7c04f4e5a32", "")}, onlyB, nil},
		"in IPMI's order":    {uuidA, uuidB, []bmc.System{system("325a4e4fc0b751801035320044454c4c", "")}, onlyB, nil},
		"another's":          {uuidB, uuidA, []bmc.System{system(uuidA, "")}, onlyB, []string{"BMC of a .* belongs to b"}},
		"another's, swapped": {"", uuidA, []bmc.System{system("44454c4c320010358051b7c04f4e5a32", "")}, onlyB, []string{"belongs to b"}},
		"another's, reverse": {"", uuidA, []bmc.System{system("325a4e4fc0b751801035320044454c4c", "")}, onlyB, []string{"belongs to b"}},
		"the wrong system":   {uuidA, "", []bmc.System{system(uuidA, "/1"), {URI: "/2"}}, onlyB, []string{"systems_uri to /1"}},
		"a harmless one":     {uuidA, "", []bmc.System{system(uuidA, "/1"), noSwitch}, onlyB, []string{"warning.*_uri to /1"}},
		"no switch":          {uuidA, "", []bmc.System{noSwitch}, onlyB, []string{"warning.*offers no way"}},
		"a common UUID":      {uuidA, uuidA, []bmc.System{system(uuidA, "")}, aAndB, nil},
		"zeros":              {zeros, uuidB, []bmc.System{system(zeros, "")}, aAndB, nil},
		"a stranger's":       {uuidA, "", []bmc.System{system(uuidB, "")}, aAndB, nil},
		"the sample":         {sample, uuidB, []bmc.System{system(sample, "")}, aAndB, nil},
		"the sample swapped": {"00020003000400050006000700080009", uuidB, []bmc.System{system(sample, "")}, aAndB, nil},
	} {
		r := devices(bmcOf("a", first192), bmcOf("b", other192))
		r.Machines = map[string]string{"a": c.a, "b": c.b}
		s, _ := scene{Request: r, answers: has(c.systems...)}.expect(t, name, c.want...)
		if len(s.Notes) != 1 || !strings.Contains(s.Notes[0], c.unproven) {
			t.Errorf("%s: got the notes %q, want %q", name, s.Notes, c.unproven)
		}
	}
}

func TestTrialRefusesACorrectionWithoutProofOrConfirmation(t *testing.T) {
	for name, c := range map[string]struct {
		resource, record      string
		isProven, isConfirmed bool
		want                  []string
	}{
		"a new device":         {},
		"the same":             {resource: ours(first192)},
		"another name":         {resource: ours("ip=bmc-a")},
		"another address":      {resource: ours(other192), want: []string{"ip=192.0.2.2 .*nova_evac_correct_fencing=a"}},
		"another port":         {resource: ours(first192 + " ipport=1"), want: []string{"nova_evac_correct_fencing=a"}},
		"proven":               {resource: ours(other192), isProven: true},
		"confirmed":            {resource: ours(other192), isConfirmed: true},
		"during a recovery":    {ours(other192), recordA, true, true, []string{"being recovered"}},
		"the operator's":       {resource: theirs("ipaddr=192.0.2.1")},
		"the operator's other": {theirs("ipaddr=192.0.2.2"), "", true, true, []string{"has not created it"}},
	} {
		s := scene{Request: devices(bmcOf("a", first192)), resources: c.resource, properties: c.record}
		if c.isProven {
			s.Machines, s.answers = map[string]string{"a": uuidA}, has(system(uuidA, ""))
		}
		if c.isConfirmed {
			s.Confirmed = []string{"a"}
		}
		s.expect(t, name, c.want...)
	}
}

func TestTrialJudgesADevicesAnswer(t *testing.T) {
	took := func(seconds ...time.Duration) map[string][]bmc.Trial {
		var trials []bmc.Trial
		for _, n := range seconds {
			trials = append(trials, bmc.Trial{IsOn: true, Took: n * time.Second})
		}
		return answers(trials...)
	}
	const longer = `<cluster_property_set><nvpair name="stonith-timeout" value="2min"/></cluster_property_set>`
	plain, outlet, noStatus := devices(bmcOf("a", first192)), devices(outletOf("a", first192)), answers(bmc.Trial{Err: cluster.ErrNoStatus})
	missing := []Device{bmcOf("a", first192+" agent=fence_missing")}
	for name, c := range map[string]struct {
		scene
		want string
	}{
		"quick":                  {scene{Request: plain, answers: took(2)}, ""},
		"slow":                   {scene{Request: plain, answers: took(14)}, "warning.*takes 14 s.*cipher"},
		"slow once":              {scene{Request: plain, answers: took(14, 2)}, ""},
		"on a busy controller":   {scene{Request: plain, answers: took(14), start: 5 * time.Second}, ""},
		"with its own timeout":   {scene{Request: devices(bmcOf("a", first192+" pcmk_off_timeout=120s")), answers: took(14)}, ""},
		"with its resource's":    {scene{Request: plain, resources: ours(first192 + " pcmk_off_timeout=120"), answers: took(14)}, ""},
		"with the cluster's":     {scene{Request: plain, properties: longer, answers: took(14)}, ""},
		"off":                    {scene{Request: plain, answers: answers(bmc.Trial{})}, "power as off.*reset the BMC"},
		"an outlet that is off":  {scene{Request: outlet, answers: answers(bmc.Trial{})}, "power as off.*switch it on"},
		"a BMC without a status": {scene{Request: plain, answers: noStatus}, "does not answer"},
		"a level without one":    {scene{Request: outlet, answers: noStatus}, ""},
		"broken":                 {scene{Request: Request{Devices: plain.Devices, Broken: []string{"a"}}, answers: noStatus}, ""},
		"no agent":               {scene{Request: devices(missing...)}, "^a: the agent fence_missing is missing.*install it"},
		"none in the image":      {scene{Request: Request{Devices: missing, InImage: true}}, "playbook reconfigure"},
		"none in a dry run":      {scene{Request: Request{Devices: missing, DryRun: true}}, ""},
		"a refused login": {scene{Request: devices(bmcOf("a", first192+" ssl_insecure=0 hexadecimal_kg=abcd")),
			answers: answers(bmc.Trial{Err: errors.New("pw\nand abcd fail")})},
			`: \*\*\* and \*\*\* fail. ssl_insecure is false.*nova_evac_bmc_options.*add a to nova_evac_broken_bmcs`},
		"no device":            {scene{Request: Request{Deviceless: []string{"a"}}}, "warning a: no device could fence it"},
		"one in the cluster":   {scene{Request: Request{Deviceless: []string{"a"}}, resources: ours(first192)}, ""},
		"one that may find it": {scene{Request: Request{Deviceless: []string{"a"}}, resources: resource("s", "fence_sbd", "", "")}, ""},
	} {
		c.expect(t, name, slices.DeleteFunc([]string{c.want}, func(want string) bool { return want == "" })...)
	}
}

func TestTrialTriesANewSharedPasswordOnTheOtherUsersOfItsScript(t *testing.T) {
	c := scene{Request: devices(bmcOf("b", other192)), resources: theirs(first192 + " passwd_script=" + sharedScript),
		answers: answers(bmc.Trial{Err: errors.New("refused")})}
	c.expect(t, "the same password")
	c.SharedPassword = "new"
	_, peers := c.expect(t, "a new one", "^a: the BMC of a .* does not answer")
	if !slices.ContainsFunc(peers.tried, func(p cib.Primitive) bool {
		return p.Parameters["password"] == "new" && p.Parameters["password_script"] == ""
	}) {
		t.Errorf("got the trials %+v, want one with the new password", peers.tried)
	}
}

func TestTrialRefusesTwoNodesThatSwitchOneMachine(t *testing.T) {
	for _, pair := range [][2]string{
		{first192, first192 + " ipport=623"},
		{"ip=BMC-A", first192},
		{first192 + " plug=1", first192 + " plug=2 agent=fence_idrac"},
		{first192 + " agent=fence_apc plug=7", first192 + " agent=fence_apc port=7 exec=other"},
		{first192 + " agent=fence_unknown", first192 + " agent=fence_unknown"},
		{"agent=fence_xvm plug=vm", "agent=fence_xvm plug=vm"},
	} {
		for level := 1; level <= 2; level++ {
			scene{Request: devices(given("a", level, 1, pair[0]), given("b", level, 1, pair[1]))}.
				expect(t, pair[1], "^b: .* of b .* is also .* of a ")
		}
	}
}

func TestTrialLetsOneDeviceServeManyNodes(t *testing.T) {
	for _, text := range []string{
		"agent=fence_bladecenter plug=%d", "agent=fence_apc port=%d", "agent=fence_virsh plug=vm%d", "target=0x8%d",
		"ipport=623%d", "agent=fence_redfish systems_uri=/%d", "agent=fence_apc_snmp switch=%d",
		"ip= agent=fence_kdump timeout=6%[1]d timeout=60", "ip= agent=fence_kubevirt plug=vm namespace=n%d",
	} {
		text = first192 + " " + text
		scene{Request: devices(bmcOf("a", fmt.Sprintf(text, 1)), bmcOf("b", fmt.Sprintf(text, 2)))}.expect(t, text)
	}
}

func TestTrialComparesWithTheClustersDevicesThatStayInUse(t *testing.T) {
	const isAlso = "^b: .* is also the fence device ipmi-a of a"
	b := bmcOf("b", first192)
	scene{Request: devices(b), resources: remoteA + ours(first192)}.expect(t, "outside the play", isAlso)
	scene{Request: Request{Devices: []Device{b}, Deviceless: []string{"a"}}, resources: theirs("ipaddr=bmc-a")}.
		expect(t, "the operator's", isAlso)
	moved := Request{Devices: []Device{bmcOf("a", other192), b}, Confirmed: []string{"a"}}
	scene{Request: moved, resources: remoteA + ours(first192)}.expect(t, "corrected")
	moved.Broken = []string{"a"}
	scene{Request: moved, resources: remoteA + ours(first192)}.expect(t, "not corrected", isAlso)
	scene{Request: devices(b), resources: ours(first192)}.expect(t, "of no node")
	scene{Request: devices(bmcOf("a", first192), b), resources: ours(first192 + " target=0x82")}.expect(t, "a blade")
}

func TestDeviceKeepsTheClustersOptionsThatDoNotChooseAnotherMachine(t *testing.T) {
	for _, c := range []struct{ ip, confirmed, target string }{
		{first192, "", "target=0x82"}, {first192, "a", ""}, {other192, "", ""},
	} {
		s := scene{Request: Request{Devices: []Device{bmcOf("a", c.ip+" cipher=17")}, Confirmed: []string{c.confirmed}},
			resources: ours(first192 + " lanplus=0 target=0x82 cipher=3 passwd_script=/old")}.site(t)
		want := options(c.ip + " ipport=623 lanplus=0 cipher=17 " + c.target)
		if diff := gocmp.Diff(want, s.Devices[0].Options); diff != "" {
			t.Errorf("%+v: %s", c, diff)
		}
	}
}

func TestDeviceHasTheRetriesThatSetupWouldGiveIt(t *testing.T) {
	for retries, want := range map[string]string{"": "", "20": "1", "3": "3"} {
		s := scene{Request: devices(bmcOf("a", "pcmk_off_retries="+retries), outletOf("a", "pcmk_off_retries=20"))}.site(t)
		if bmc, last := s.Devices[0].Options["pcmk_off_retries"], s.Devices[1].Options["pcmk_off_retries"]; bmc != want || last != "20" {
			t.Errorf("%q: got %q and %q, want %q and 20", retries, bmc, last, want)
		}
	}
}

// written returns what the step configure would write: each nvpair, and then each level.
func (c scene) written(t *testing.T) string {
	change, err := c.site(t).change(t.Context())
	if err != nil {
		return err.Error()
	}
	var all []string
	change.Walk(func(e *cib.Element) {
		switch e.Name() {
		case "nvpair":
			all = append(all, e.Attr("id")+"="+e.Attr("value"))
		case "fencing-level":
			all = append(all, e.Attr("id")+":"+e.Attr("index")+":"+e.Attr("devices"))
		}
	})
	return strings.Join(all, " ")
}

func TestConfigureWritesOnlyWhatDiffers(t *testing.T) {
	const complete = " ipport=623 lanplus=1 password_script=/script"
	a, plugged := devices(bmcOf("a", first192)), devices(outletOf("a", "plug=1:7"))
	for name, c := range map[string]struct {
		scene
		want string
	}{
		"a correction": {scene{Request: devices(bmcOf("a", first192+" cipher=17")), resources: ours("ipaddr=192.0.2.2 target=1 pcmk_delay_max=5")},
			"ipmi-a-cipher=17 old-ipaddr=192.0.2.1 ipmi-a-ipport=623 ipmi-a-lanplus=1 ipmi-a-password_script=/script old-target="},
		"none":           {scene{Request: a, resources: ours(first192 + complete)}, ""},
		"the operator's": {scene{Request: a, resources: theirs(other192)}, ""},
		"a broken BMC":   {scene{Request: Request{Devices: a.Devices, Broken: []string{"a"}}, resources: ours(other192)}, ""},
		"a recovery": {scene{Request: a, resources: ours(other192), properties: recordA},
			"a is being recovered, so its fence device is not corrected"},
		"no first level": {scene{Request: plugged, resources: theirs(first192)},
			"a has a fence device of yours, but no level. Give it a first level, and run again"},
		"an escaped plug": {scene{Request: plugged, featureSet: "3.20.1"},
			`fence-a-2-1-password_script=/script fence-a-2-1-pcmk_host_map=a:1\:7 fl-fence-a-2-1:1:fence-a-2-1`},
		"a plain plug": {scene{Request: plugged, featureSet: "3.20.5"},
			"fence-a-2-1-password_script=/script fence-a-2-1-pcmk_host_map=a:1:7 fl-fence-a-2-1:1:fence-a-2-1"},
		"an escaped plug again": {scene{Request: plugged, featureSet: "3.20.1", levels: `<fencing-level target="a" index="1" devices="fence-a-2-1"/>`,
			resources: strings.Replace(resource("fence-a-2-1", "fence_apc", ownDescription, "password_script=/script pcmk_host_map=a:1-7"), "1-7", `1\:7`, 1)}, ""},
	} {
		if got := c.written(t); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestConfigureAddsLevelsBehindSetupsAgentsAndBeforeTheHook(t *testing.T) {
	remote := []string{"patience", "ipmi-a,hook", "fence-a-2-1,hook"}
	member := []string{"rejoin,ipmi-a,hook", "rejoin2,fence-a-2-1,hook"}
	for _, c := range []struct {
		levels  []string
		outlets int
		want    string
	}{
		{nil, 1, "fl-ipmi-a:1:ipmi-a fl-fence-a-2-1:2:fence-a-2-1"},
		{remote, 1, ""},
		{member, 1, ""},
		{remote[:2], 1, "fl-fence-a-2-1.2:3:fence-a-2-1,hook"},
		{remote[1:2], 2, "fl-fence-a-2-1:2:fence-a-2-1,fence-a-2-2,hook"},
		{member, 2, "fl-fence-a-2-1:2:rejoin2,fence-a-2-2,fence-a-2-1,hook"},
	} {
		s := scene{Request: devices(bmcOf("a", first192)), resources: ours(first192)}
		for id, agent := range map[string]string{"patience": cib.Patience, "rejoin": cib.Rejoin, "rejoin2": cib.Rejoin} {
			s.resources += resource(id, agent, "", "pcmk_host_list=a")
		}
		for n, ids := range c.levels {
			s.levels += fmt.Sprintf(`<fencing-level id=%q target="a" index="%d" devices=%q/>`,
				[]string{"fl-ipmi-a", "fl-fence-a-2-1", "fl-a-3"}[n], n+1, ids)
		}
		for n := range c.outlets {
			s.Devices = append(s.Devices, given("a", 2, n+1, "agent=fence_apc plug=7"))
		}
		if got := strings.Join(regexp.MustCompile(`fl-\S+`).FindAllString(s.written(t), -1), " "); got != c.want {
			t.Errorf("%q with %d outlets: got %q, want %q", c.levels, c.outlets, got, c.want)
		}
		if foreign := s.site(t).foreign("a"); len(foreign) > 0 {
			t.Errorf("%q: %v count as the operator's", c.levels, cib.IDs(foreign))
		}
	}
}
