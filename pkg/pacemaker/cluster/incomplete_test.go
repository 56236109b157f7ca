package cluster

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/recorded"
)

func TestRecordedSimulation(t *testing.T) {
	recorded.EachWith(t, "simulation", func(t *testing.T, answer func(string) recorded.Answer) {
		for name, args := range map[string][]string{
			"inject":     injectArgs("cib.xml", "in.xml", []string{"--node-fail=ctl2"}),
			"simulation": transitionArgs("in.xml", "out.xml"),
			"scores":     scoresArgs("--xml-file=cib.xml"),
		} {
			if call := answer(name).Call; call != "crm_simulate "+strings.Join(args, " ") {
				t.Errorf("%s was recorded with another call: %s", name, call)
			}
		}
		complete := func(s Simulation) bool {
			return slices.Equal(s.Fenced, []string{"ctl2"}) && len(s.Where("fence-nova")) == 1 &&
				slices.Equal(slices.Sorted(slices.Values(s.Where("nova-evacuate"))), []string{"ctl1", "ctl3"})
		}
		if s, err := parseSimulation(answer("simulation").Out); err != nil || !complete(s) {
			t.Errorf("%+v, %v", s, err)
		}
		// Pacemaker 3.0.0 truncates this output.
		if s, err := parseSimulation(answer("simulation-in-one-run").Out); err == nil && !complete(s) {
			t.Errorf("truncated output is read as %+v", s)
		}
		scores, err := parseScores(answer("scores").Out)
		if err != nil || !scores.May("fence-nova", "ctl1") || scores.May("nova-evacuate", "compute-1") {
			t.Errorf("%v, %v", scores, err)
		}
		if scores, err := parseScores(answer("simulation").Out); !errors.Is(err, ErrUnavailable) {
			t.Errorf("output without scores is read as %v", scores)
		}
	})
}

func TestViewOfAClusterWithoutResources(t *testing.T) {
	recorded.EachWith(t, "no-resources", func(t *testing.T, answer func(string) recorded.Answer) {
		a := answer("no-resources")
		if a.Call != "crm_mon "+strings.Join(crmMon, " ") {
			t.Errorf("it was recorded with another call: %s", a.Call)
		}
		if v, all, err := parse(a.Out); err != nil || len(v.Nodes) != 1 || len(all) != 0 {
			t.Errorf("%+v, %v, %v", v, all, err)
		}
	})
}

func TestMissingOutputIsUnknown(t *testing.T) {
	recorded.Each(t, func(t *testing.T, answer func(string) recorded.Answer) {
		without := func(name, part string) []byte { return regexp.MustCompile(part).ReplaceAll(answer(name).Out, nil) }
		for _, part := range []string{
			`(?s)<resources>.*</resources>`, `(?s)<summary>.*</summary>`, ` online="true"`, ` unclean="false"`,
		} {
			if v, _, err := parse(without("healthy", part)); !errors.Is(err, ErrUnavailable) {
				t.Errorf("crm_mon's output without %s is read as %+v", part, v)
			}
		}
		if all, err := parseFencings(without("history", `(?s)<list.*</list>`)); !errors.Is(err, ErrUnavailable) {
			t.Errorf("output without a fencing history is read as %v", all)
		}
	})
	fakeTools(t).says("attrd_updater", "<pacemaker-result/>", 0, "")
	if values, err := VersionAttribute.Values(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("output without attributes is read as %v", values)
	}
}

// Each boot of a remote node logs this error, so it must not suggest a fault.
func TestViewOfARemoteNodeBeforeItsConnection(t *testing.T) {
	const fromPacemaker3 = `<pacemaker-result api-version="2.38" request="crm_mon --output-as=xml">
  <pacemakerd sys_from="pacemaker-remoted" state="remote" last_updated="2026-12-29 23:11:17Z"/>
  <status code="0" message="OK">
    <errors>
      <error>Could not connect to the CIB: Transport endpoint is not connected</error>
    </errors>
  </status>
</pacemaker-result>`
	for out, want := range map[string]string{fromPacemaker3: "no controller has connected", "<pacemaker-result/>": "ACLs"} {
		if _, _, err := parse([]byte(out)); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
