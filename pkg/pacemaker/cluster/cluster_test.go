package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// read parses what crm_mon of Pacemaker 2.1.5 printed on a real cluster.
func read(t *testing.T, name string) View {
	t.Helper()
	out, err := os.ReadFile(filepath.Join("testdata", name+".xml"))
	if err != nil {
		t.Fatal(err)
	}
	v, _, err := parse(out)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestAViewIsWhatCrmMonPrints(t *testing.T) {
	want := View{
		Quorum: true,
		Nodes: map[string]Node{"ctl1": {Online: true}, "ctl2": {Online: true}, "ctl3": {Online: true, Pending: true, Standby: true},
			"compute-1": {Online: true, Remote: true}},
		Supervisors: map[string]bool{"ctl1": true, "ctl2": true},
	}
	if diff := cmp.Diff(want, read(t, "joining")); diff != "" {
		t.Error(diff)
	}
}

func TestQuorum(t *testing.T) {
	if read(t, "noquorum").Quorum {
		t.Error("a partition without quorum may act")
	}
}

func TestGone(t *testing.T) {
	for _, c := range []struct {
		name, state, owner string
		gone               bool
		why                string
	}{
		{"a running supervisor is not gone", "healthy", "ctl3", false, "its supervisor runs"},
		{"a node that is offline but not fenced may be alive", "unclean", "ctl3", false, "stonith_admin --confirm=ctl3"},
		{"a fenced node is gone", "fenced", "ctl3", true, "offline and clean"},
		{"a node that joins again is not known yet", "joining", "ctl3", false, "joining"},
		{"a node without quorum itself sees nobody gone", "noquorum", "ctl2", false, "not fenced"},
		{"a node of no cluster cannot be judged", "healthy", "other", false, "no node other"},
		{"a shell on a node that is up cannot be judged from elsewhere", "healthy", "shell@ctl3", false, "shell on ctl3"},
		{"a shell on a fenced node is gone", "fenced", "shell@ctl3", true, "offline and clean"},
	} {
		t.Run(c.name, func(t *testing.T) {
			state := read(t, c.state).Owner(c.owner)
			gone, why := state.Gone(), state.Explain(c.owner)
			if gone != c.gone || !strings.Contains(why, c.why) {
				t.Errorf("%v, %s", gone, why)
			}
		})
	}
	t.Run("a member on which the resource was stopped has no supervisor any more", func(t *testing.T) {
		v := read(t, "healthy")
		delete(v.Supervisors, "ctl3")
		if state := v.Owner("ctl3"); !state.Gone() {
			t.Error(state.Explain("ctl3"))
		}
	})
}

func TestANodeIsLiveWhenItIsOnlineCleanAndJoined(t *testing.T) {
	for _, c := range []struct {
		node Node
		live bool
	}{
		{Node{Online: true}, true},
		{Node{Online: true, Remote: true}, true},
		{Node{}, false},
		{Node{Online: true, Unclean: true}, false},
		{Node{Online: true, Pending: true}, false},
	} {
		if got := c.node.Live(); got != c.live {
			t.Errorf("%+v: live %v", c.node, got)
		}
	}
}

func TestWhatIsNoXMLIsNoView(t *testing.T) {
	for _, out := range []string{"", "error: could not connect to cluster", "<pacemaker-result/>",
		`<pacemaker-result><nodes><node name="ctl1" online="perhaps"/></nodes></pacemaker-result>`} {
		if _, _, err := parse([]byte(out)); !errors.Is(err, ErrUnavailable) {
			t.Errorf("%q: %v", out, err)
		}
	}
}

func TestPresenceEndsWithItsHolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a[x]*") // looks like a pattern
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	a, err := Announce(dir, "a")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Announce(dir, "a"); !errors.Is(err, ErrPresent) {
		t.Errorf("announced twice: %v", err)
	}
	local := Local{dir}
	gone := func() bool {
		v, err := local.View(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		if _, known := v.Nodes["a"]; !known {
			t.Error("it is not seen at all")
		}
		return v.Owner("a").Gone()
	}
	if gone() {
		t.Error("a live process counts as gone")
	}
	if err := a.Withdraw(); err != nil {
		t.Fatal(err)
	}
	if !gone() {
		t.Error("a process that has ended does not count as gone")
	}
}

func TestAPresenceOutlivesItsFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	presence, err := Announce(dir, "a")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	holders := func(name string, want ...int) {
		t.Helper()
		if pids, err := Holders(dir, name); err != nil || !slices.Equal(pids, want) {
			t.Errorf("%v, %v, expected %v", pids, err, want)
		}
	}
	holders("a", os.Getpid())
	holders("b")
	if held, err := Held(dir, "a"); held || err != nil {
		t.Errorf("a file that is gone is locked: %v, %v", held, err)
	}
	if err := presence.Withdraw(); err != nil {
		t.Fatal(err)
	}
	holders("a")
}

func FuzzParse(f *testing.F) {
	for _, name := range []string{"healthy", "joining", "noquorum"} {
		out, err := os.ReadFile(filepath.Join("testdata", name+".xml"))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(out)
	}
	f.Fuzz(func(t *testing.T, out []byte) {
		if v, _, err := parse(out); err == nil && len(v.Nodes) == 0 {
			t.Error("a view without nodes")
		}
	})
}

func TestTheFencingHistoryTellsWhatWasSwitchedOff(t *testing.T) {
	out, err := os.ReadFile("testdata/history.xml")
	if err != nil {
		t.Fatal(err)
	}
	fencings, err := parseFencings(out)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range fencings {
		got = append(got, fmt.Sprint(f.Target, " ", f.Completed.UTC().Format(time.RFC3339), " ", f.Failed))
	}
	want := "compute-1 2026-11-23T21:37:09Z false, compute-2 2026-11-23T21:37:10Z false, compute-3 2026-11-23T21:38:00Z true"
	if strings.Join(got, ", ") != want {
		t.Errorf("%v, expected %s", got, want)
	}
	for _, bad := range []string{"", "no XML", `<a><list><fence_event action="off" target="x" status="success" completed="soon"/></list></a>`} {
		if _, err := parseFencings([]byte(bad)); !errors.Is(err, ErrUnavailable) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestWhichSuccessesNeedTheHooksRecord(t *testing.T) {
	const member = `<nodes><node uname="compute-2"/></nodes>`
	for _, c := range []struct {
		nodes, devices string
		want           bool
	}{{"", "watchdog", true}, {"", "bmc,hook", true}, {"", "bmc", false}, {member, "watchdog", false}} {
		tool := fakeTools(t)
		tool.says("stonith_admin", string(printed(t, "history.xml")), 0, "")
		tool.says("cibadmin", `<configuration>`+c.nodes+`<resources><primitive id="hook" class="stonith" type="fence_nova_evac"/>
</resources><fencing-topology><fencing-level id="l" target="compute-2" index="1" devices="`+c.devices+`"/>
</fencing-topology></configuration>`, 0, "")
		if fencings, err := (Pacemaker{}).Fencings(t.Context()); err != nil || fencings[1].NeedsRecord != c.want {
			t.Errorf("%+v: %+v, %v", c, fencings, err)
		}
	}
}

func TestASuccessOfTheDeviceThatAsksIsNoProof(t *testing.T) {
	tool := fakeTools(t)
	tool.says("stonith_admin", string(printed(t, "history.xml")), 0, "")
	tool.says("cibadmin", `<configuration><resources><primitive id="patience" class="stonith" type="fence_nova_patience"/></resources>
<fencing-topology><fencing-level id="l" target="compute-2" index="1" devices="patience"/></fencing-topology></configuration>`, 0, "")
	fencings, err := Pacemaker{}.Fencings(t.Context())
	if err != nil || len(fencings) != 3 || fencings[0].MayRun || !fencings[1].MayRun {
		t.Errorf("%+v, %v", fencings, err)
	}
	tool.says("cibadmin", "", 102, "no connection")
	if fencings, err := (Pacemaker{}).Fencings(t.Context()); !errors.Is(err, ErrUnavailable) || fencings != nil {
		t.Errorf("nobody knows the devices: %+v, %v", fencings, err)
	}
}

func resultsIn(t *testing.T, cibXML string) map[string]map[string]Result {
	t.Helper()
	root, err := cib.ParseElement([]byte(cibXML))
	if err != nil {
		t.Fatal(err)
	}
	return Results(root.Child("status"))
}

func TestWhatRunsOnANodeIsInTheCIB(t *testing.T) {
	const start, stop, probe = `<lrm_rsc_op operation="start" call-id="2" rc-code="0"/>`, `<lrm_rsc_op operation="stop" call-id="3" rc-code="%d"/>`,
		`<lrm_rsc_op operation="monitor" interval="%d" call-id="4" rc-code="%d"/>`
	for actions, runs := range map[string]bool{
		start:                                true,
		start + fmt.Sprintf(stop, 0):         false,
		start + fmt.Sprintf(stop, 1):         true, // it did not stop
		fmt.Sprintf(probe, 0, 7):             false,
		fmt.Sprintf(probe, 0, 0):             true,
		fmt.Sprintf(probe, 0, 193):           false, // no answer yet
		start + fmt.Sprintf(probe, 10000, 1): true,
		start + fmt.Sprintf(probe, 10000, 7): false,
	} {
		last, known := resultsIn(t, `<cib><status><node_state uname="compute-1"><lrm><lrm_resources><lrm_resource id="vip">`+
			actions+`</lrm_resource></lrm_resources></lrm></node_state></status></cib>`)["compute-1"]["vip"]
		if !known || last.Runs() != runs {
			t.Errorf("%s: %+v, %v", actions, last, known)
		}
	}
}

// fence_ifmib.xml is what stonith_admin --metadata printed, Pacemaker 2.1.5.
func TestAnAgentsActionsAreReadFromItsMetadata(t *testing.T) {
	out, err := os.ReadFile("testdata/fence_ifmib.xml")
	if err != nil {
		t.Fatal(err)
	}
	if got := parseActions(out); !slices.Contains(got, "off") || slices.Contains(got, "reboot") {
		t.Errorf("%q", got)
	}
	if got := parseActions([]byte("no such agent")); got != nil {
		t.Errorf("%q", got)
	}
}

// simulation.xml is what crm_simulate --node-fail=ctl2 printed, Pacemaker 2.1.5.
func TestASimulationSaysWhoIsFencedAndWhatRunsThen(t *testing.T) {
	out, err := os.ReadFile("testdata/simulation.xml")
	if err != nil {
		t.Fatal(err)
	}
	s, err := parseSimulation(out)
	if err != nil || !slices.Equal(s.Fenced, []string{"ctl2"}) {
		t.Errorf("%v, %v", s.Fenced, err)
	}
	for id, want := range map[string][]string{"fence-nova": {"ctl3"}, "nova-evacuate": {"ctl1", "ctl3"}, "nobody": nil} {
		if got := s.Where(id); !slices.Equal(got, want) {
			t.Errorf("%s runs on %v", id, got)
		}
	}
	if _, err := parseSimulation([]byte("crm_simulate: no such option")); !errors.Is(err, ErrUnavailable) {
		t.Error(err)
	}
}

func TestTheLastResultOfAResourceIsInTheCIB(t *testing.T) {
	recorded, err := os.ReadFile("../cib/testdata/lab.xml")
	if err != nil {
		t.Fatal(err)
	}
	var on []string
	results := resultsIn(t, string(recorded))
	for _, node := range slices.Sorted(maps.Keys(results)) {
		if last, known := results[node]["nova-evacuate"]; known {
			on = append(on, node)
			if node == "ctl2" && last != (Result{Action: "monitor", at: time.Unix(1795619081, 0).UTC(), call: 25}) {
				t.Errorf("%+v", last)
			}
		}
	}
	if !slices.Equal(on, []string{"ctl1", "ctl2", "ctl3"}) {
		t.Errorf("%v", on)
	}
	const start, failed, sick, stop = `<lrm_rsc_op operation="start" call-id="9" rc-code="0"/>`,
		`<lrm_rsc_op operation="start" call-id="9" rc-code="5" exit-reason="no password"/>`,
		`<lrm_rsc_op operation="monitor" call-id="10" rc-code="190" exit-reason="logins are refused"/>`,
		`<lrm_rsc_op operation="stop" call-id="11" rc-code="0"/>`
	monitor := func(code, at string) string {
		return `<lrm_rsc_op operation="monitor" call-id="10" rc-code="` + code + `" last-rc-change="` + at + `"/>`
	}
	for actions, want := range map[string]Result{
		monitor("0", "300") + monitor("1", "200"): {Action: "monitor", call: 10}, // it has recovered
		monitor("1", "400") + monitor("0", "300"): {Action: "monitor", Code: 1, call: 10},

		sick + start:        {Action: "monitor", Code: 190, Reason: "logins are refused", call: 10}, // by call-id
		start + sick + stop: {Action: "stop", call: 11},
		failed + stop:       {Action: "stop", Reason: "no password", call: 11}, // Pacemaker stops what has failed
		failed + stop + `<lrm_rsc_op operation="start" call-id="12" rc-code="0"/>`: {Action: "start", call: 12},
		stop + `<lrm_rsc_op operation="start" call-id="-1" rc-code="193"/>`:        {Action: "stop", Starting: true, call: 11},
	} {
		text := `<cib><status><node_state uname="ctl1"><lrm><lrm_resources><lrm_resource id="other">` + stop +
			`</lrm_resource><lrm_resource id="s:0">` + actions +
			`</lrm_resource></lrm_resources></lrm></node_state></status></cib>`
		last := resultsIn(t, text)["ctl1"]["s"]
		if last.at = want.at; last != want || want.Degraded() != (want.Code == 190) {
			t.Errorf("%+v", last)
		}
	}
}
