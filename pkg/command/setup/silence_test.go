package setup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// site is a cluster on which setup runs repeatedly. The member ctl1 and the remote node n1 are its compute hosts.
type site struct {
	*testing.T
	cib   string
	hosts []string
	undo  string // of the last run
}

func newSite(t *testing.T, resources, levels string) *site {
	resources += remote("n1") + device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "ctl1 ctl2 n1 n2"}) +
		device("pdu", "fence_apc")
	return &site{T: t, cib: cibWith(nvpair("symmetric-cluster", "false"), resources, "", levels), hosts: []string{"ctl1", "n1"}}
}

func levelXML(node string, index int, devices string) string {
	return fmt.Sprintf(`<fencing-level id="l-%s-%d" target="%[1]s" index="%[2]d" devices="%s"/>`, node, index, devices)
}

// setup applies a proposal. The patch must be reversible, and leave nothing for a later run without options.
func (s *site) setup(in Input) Proposal {
	s.Helper()
	in.Cluster, in.Services, in.Parameters = parse(s.T, []byte(s.cib)), hosts(s.hosts...), credentials
	plan := New(in)
	patch, err := NewPatch([]byte(s.cib), plan.Missing())
	if err != nil || plan.Blocked() {
		s.Fatal(err, plan.Problems)
	}
	s.cib, s.undo = string(written(patch)), patch.UndoText()
	in.Cluster, in.SpareSilent, in.Patience = parse(s.T, []byte(s.cib)), nil, false
	if left := New(in).Missing(); len(left) > 0 {
		s.Errorf("there is more to do:\n%s", Changes(left))
	}
	if patch.Empty() {
		return plan
	}
	undo, err := Undo([]byte(s.undo), []byte(s.cib))
	if err != nil || !(Patch{before: patch.before, after: undo.after}).Empty() {
		s.Errorf("the undo does not restore the cluster: %v", err)
	}
	batches := patch.batches(1)
	for _, batch := range batches[:len(batches)-1] {
		if text := batch.Text(); strings.Contains(text, "fence-rejoin") || strings.Contains(text, "fence-patience") {
			s.Errorf("a device changes before its levels:\n%s", text)
		}
	}
	return plan
}

func (s *site) edit(old, replacement string) {
	s.Helper()
	if !strings.Contains(s.cib, old) {
		s.Fatalf("the CIB has no %s", old)
	}
	s.cib = strings.ReplaceAll(s.cib, old, replacement)
}

func (s *site) wantLevels(node, want string) {
	s.Helper()
	var got []string
	for _, l := range parse(s.T, []byte(s.cib)).LevelsOf(node) {
		got = append(got, strings.Join(l.Devices, ","))
	}
	if !slices.Equal(got, strings.Fields(want)) {
		s.Errorf("the levels of %s are %v, want %s", node, got, want)
	}
}

func (s *site) wantValue(id, name, want string) {
	s.Helper()
	p, exists := parse(s.T, []byte(s.cib)).Primitive(id)
	if got := p.Parameters[name] + p.Meta[name]; got != want || !exists {
		s.Errorf("%s (exists: %v) has %s=%s, want %q", id, exists, name, got, want)
	}
}

func TestSparingFollowsAClustersChanges(t *testing.T) {
	s := newSite(t, "", "")
	s.setup(Input{})
	s.wantLevels("n1", "fence-patience bmc,fence-nova")
	s.wantLevels("ctl1", "fence-rejoin,bmc,fence-nova")
	s.wantLevels("ctl2", "")
	s.wantValue("fence-rejoin", "pcmk_host_list", "ctl1")

	s.hosts = append(s.hosts, "ctl2", "n2")
	s.edit("</resources>", remote("n2")+"</resources>")
	s.edit("</fencing-topology>", levelXML("ctl1", 2, "pdu")+levelXML("n1", 3, "pdu")+"</fencing-topology>")
	s.edit(`name="silence_timeout" value="50"`, `name="silence_timeout" value="90"`)
	s.setup(Input{Patience: true})
	s.wantLevels("n1", "fence-patience bmc,fence-nova pdu,fence-nova")
	s.wantLevels("ctl1", "fence-rejoin,bmc,fence-nova fence-rejoin-2,pdu,fence-nova")
	for id, nodes := range map[string]string{"fence-patience": "n1 n2", "fence-rejoin": "ctl1 ctl2"} {
		s.wantValue(id, "pcmk_host_list", nodes)
		s.wantValue(id, "silence_timeout", "90")
		s.wantValue(id, "pcmk_off_timeout", "120s")
	}
	s.wantValue("fence-rejoin-2", "pcmk_host_list", "ctl1")
	s.wantValue("fence-rejoin-2", "silence_timeout", "")
	s.wantValue("n1", "failure-timeout", "120s")

	// A member that only Nova has lost must remain fenceable.
	s.hosts = []string{"ctl2", "n1", "n2"}
	s.setup(Input{})
	s.wantValue("fence-rejoin", "pcmk_host_list", "ctl1 ctl2")
	off := *s
	off.setup(Input{SpareSilent: new(false)})
	off.wantLevels("ctl1", "bmc,fence-nova pdu,fence-nova")
	off.wantLevels("n1", "bmc,fence-nova pdu,fence-nova")
	if strings.Contains(off.cib, "rejoin") || strings.Contains(off.cib, "patience") {
		t.Errorf("something remains:\n%s", off.cib)
	}

	s.edit(`<node id="1" uname="ctl1"/>`, "")
	s.setup(Input{})
	s.wantValue("fence-rejoin", "pcmk_host_list", "ctl2")
	if strings.Contains(s.cib, "fence-rejoin-2") {
		t.Error("a device without hosts remains")
	}
}

func TestASiteReturnsToItsGracePeriod(t *testing.T) {
	s := newSite(t, "", "")
	hasGracePeriod := func() {
		t.Helper()
		s.wantLevels("ctl1", "bmc,fence-nova")
		s.wantLevels("n1", "fence-patience bmc,fence-nova")
		s.wantValue("fence-patience", "silence_timeout", "")
		s.wantValue("n1", "failure-timeout", "300s")
	}
	s.setup(Input{Patience: true})
	hasGracePeriod()
	s.setup(Input{SpareSilent: new(true)})
	s.wantValue("fence-patience", "silence_timeout", "50")
	s.wantValue("n1", "failure-timeout", "120s")
	s.setup(Input{SpareSilent: new(false)})
	hasGracePeriod()
	s.edit(`"300s"`, `"400s"`)
	s.setup(Input{SpareSilent: new(true)})
	s.wantValue("n1", "failure-timeout", "400s")
}

func TestHostsThatCannotBeSparedAreNamed(t *testing.T) {
	for _, c := range []struct {
		name, resources, levels string
		singletons              []string
		excluded                string
	}{
		{name: "kdump", resources: device("kdump", "fence_kdump"),
			levels: levelXML("n1", 1, "kdump,bmc") + levelXML("ctl1", 1, "kdump,bmc")},
		{name: "a watchdog", levels: levelXML("ctl1", 1, "bmc") + levelXML("ctl1", 2, "watchdog"), excluded: "ctl1"},
		{name: "the remote nodes' ID", resources: agent("fence-patience", "Dummy"), excluded: "n1"},
		{name: "the members' ID", resources: device("fence-rejoin", "fence_kdump"), excluded: "ctl1"},
		{name: "a missing device would begin to succeed", levels: levelXML("ctl1", 1, "fence-rejoin"), excluded: "ctl1"},
		{name: "Masakari", resources: agent("m", "masakari-hostmonitor"), excluded: "n1"},
		{name: "a singleton", singletons: []string{"vip"}, excluded: "n1"},
		{name: "level 9", levels: levelXML("n1", 9, "bmc"), excluded: "n1"},
		{name: "level 8", levels: levelXML("n1", 8, "bmc")},
		{name: "shared levels", levels: `<fencing-level id="l" target-pattern="1$" index="1" devices="bmc"/>`, excluded: "ctl1, n1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSite(t, c.resources, c.levels)
			excluded := ""
			for _, note := range s.setup(Input{singletons: c.singletons, MasakariMonitorStopped: true}).Notes {
				if nodes, _, found := strings.Cut(note, ": not spared"); found {
					excluded += nodes
				}
			}
			if excluded != c.excluded {
				t.Errorf("the notes name %q", excluded)
			}
			for _, node := range s.hosts {
				if spared := parse(t, []byte(s.cib)).SparesSilent(node); spared == strings.Contains(c.excluded, node) {
					t.Errorf("%s is spared: %v", node, spared)
				}
			}
		})
	}
}

func TestAnOperatorsRejoinDeviceIsReplacedWithItsWait(t *testing.T) {
	own := device("own", cib.Rejoin, Pair{"pcmk_host_list", "ctl1"}, Pair{"silence_timeout", "120"})
	s := newSite(t, own, levelXML("ctl1", 1, "own,bmc")+levelXML("ctl1", 2, "pdu,own"))
	s.setup(Input{})
	s.wantLevels("ctl1", "fence-rejoin,bmc,fence-nova fence-rejoin-2,pdu,fence-nova")
	s.wantValue("fence-rejoin", "silence_timeout", "120")
}

func TestAnUndoLeavesNoLevelWithADeletedDevice(t *testing.T) {
	s := newSite(t, "", "")
	s.setup(Input{})
	s.edit("</fencing-topology>", levelXML("ctl1", 2, "pdu,fence-nova")+"</fencing-topology>")
	if _, err := Undo([]byte(s.undo), []byte(s.cib)); !errors.Is(err, ErrChanged) {
		t.Error(err)
	}
}

func TestARejoinDeviceMustRunSomewhere(t *testing.T) {
	s := newSite(t, "", "")
	plan := s.setup(Input{})
	err := plan.Simulate(parse(t, []byte(s.cib)), fakeSimulator{"": where{"fence-nova": {"ctl1"}}.simulation()})
	if err != nil || !plan.Blocked() {
		t.Error(err, plan.Problems)
	}
}

func TestAnOperatorsSilenceTimeout(t *testing.T) {
	for _, c := range []struct {
		timeout, limit, wantLimit string
		wantProblems              int
	}{
		{"2min", "80s", "150s", 0},
		{"50", "3min", "80s", 0}, // this cluster's fencer ignores the unit
		{"soon", "80s", "80s", 2},
		{"0", "80s", "80s", 2},
	} {
		s := newSite(t, "", "")
		s.setup(Input{})
		s.edit(`"silence_timeout" value="50"`, `"silence_timeout" value="`+c.timeout+`"`)
		s.edit(`value="80s"`, `value="`+c.limit+`"`)
		problems := fmt.Sprint(s.setup(Input{}).Problems)
		if strings.Count(problems, `silence_timeout is "`+c.timeout) != c.wantProblems {
			t.Errorf("%+v: %s", c, problems)
		}
		if strings.Count(s.cib, `"pcmk_off_timeout" value="`+c.wantLimit+`"`) != 2 {
			t.Errorf("%+v: the devices have other limits:\n%s", c, s.cib)
		}
	}
}
