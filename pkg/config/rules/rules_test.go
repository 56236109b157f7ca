package rules

import (
	"os"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestTheFirstRuleThatFitsCounts(t *testing.T) {
	web := nova.Server{Name: "web/1", Project: "p1", Flavor: "m1.large", ExtraSpecs: map[string]string{"evacuable": "True"},
		Metadata: map[string]string{"HA_Enabled": "true", "a:b": "c=d"}, Tags: []string{"ha"}, Image: "i"}
	on := HostFacts{HasAggregates: true, Zone: "az1",
		Images:     map[string]nova.Image{"i": {Tags: []string{"gold"}, Properties: map[string]string{"os_type": "Windows"}}},
		Aggregates: []nova.Aggregate{{Name: "rack-1", Metadata: map[string]string{"ha": "yes"}}}}
	counted := map[string]bool{} // subjects
	for _, c := range []struct {
		rules string
		on    HostFacts
		want  string // the rule that counts, empty for none; or "asks"
	}{
		{"", on, ""},
		{"leave all", on, "leave all"},
		{"evacuate metadata:HA_Enabled=True, leave all", on, "evacuate metadata:HA_Enabled=True"},
		{"leave metadata:HA_Enabled=false", on, ""},
		{"leave metadata:HA_Enable=true, leave metadata:other=", on, "error"},
		{"leave metadata:a:b=c=d", on, "leave metadata:a:b=c=d"},
		{"leave tag:h, leave tag:HA", on, ""},
		{"Leave Tag:ha", on, "leave tag:ha"},
		{"leave name:web", on, ""},
		{"leave name:web*", on, "leave name:web*"},
		{"leave name:web?[12]", on, "leave name:web?[12]"},
		{"leave project:p, evacuate project:p1", on, "evacuate project:p1"},
		{"leave flavor:m1, leave flavor:m1.large", on, "leave flavor:m1.large"},
		{"leave flavor:not-evacuable=true, evacuate flavor:evacuable=true", on, "evacuate flavor:evacuable=true"},
		{"leave aggregate:rack, leave aggregate:rack-1", on, "leave aggregate:rack-1"},
		{"leave aggregate:ha=no, leave aggregate:ha=yes", on, "leave aggregate:ha=yes"},
		{"leave zone:az, leave zone:az1", on, "leave zone:az1"},
		{"leave image:os_type, leave image:gol, leave image:gold", on, "leave image:gold"},
		{"leave image:os_type=linux, leave image:os_type=windows", on, "leave image:os_type=windows"},
		{"leave tag:ha, leave image:gold", HostFacts{HasAggregates: true}, "leave tag:ha"},
		{"leave image:gold, leave tag:ha", HostFacts{HasAggregates: true}, "asks"},
		{"leave tag:ha, leave aggregate:rack-1", HostFacts{}, "leave tag:ha"},
		{"leave aggregate:rack-1, leave tag:ha", HostFacts{}, "asks"},
	} {
		if list, _ := Parse(c.want); list != nil {
			counted[list[0].What] = true
		}
		t.Run(c.rules, func(t *testing.T) {
			list, err := Parse(c.rules)
			if err != nil {
				if c.want != "error" {
					t.Error(err)
				}
				return
			}
			got := Set{Instances: list, LocalDisks: Evacuate}.Of(web, c.on)
			rule := got.Rule.String()
			if got.Missing != Nothing {
				rule = "asks"
			}
			if strings.TrimSpace(rule) != c.want || (got.Skip == ByRule) != strings.HasPrefix(c.want, Leave) {
				t.Errorf("%+v, expected %q", got, c.want)
			}
		})
	}
	for _, s := range subjects {
		if !counted[s.name] {
			t.Errorf("%s: show here a rule that counts because of it", s.name)
		}
	}
}

func TestARuleSaysWhichInstancesAndLocalDisksWhatOfThem(t *testing.T) {
	list, err := Parse("evacuate tag:ha, leave all")
	if err != nil {
		t.Fatal(err)
	}
	rules := Set{Instances: list, LocalDisks: Leave}
	if got := rules.Of(nova.Server{Tags: []string{"ha"}, FromImage: true}, HostFacts{HasAggregates: true}); got.Skip != LocalDisk {
		t.Errorf("%+v", got)
	}
	if got := rules.Of(nova.Server{FromImage: true}, HostFacts{}); got.Skip != ByRule {
		t.Errorf("%+v", got)
	}
}

func TestARuleMayHaveInstancesStoppedAfterTheirEvacuation(t *testing.T) {
	rule := Rule{Action: Stopped, What: "tag", Name: "db"}
	rules := Set{Instances: List{rule}, LocalDisks: Leave}
	able := HostFacts{HasAggregates: true, CanEvacuateStopped: true}
	db := func(vmState string) nova.Server { return nova.Server{Tags: []string{"db"}, VMState: vmState} }
	onDisk := db("active")
	onDisk.FromImage = true
	for _, c := range []struct {
		name   string
		server nova.Server
		on     HostFacts
		want   Decision
	}{
		{"one that runs is stopped", db("active"), able, Decision{Rule: rule, Stopped: true}},
		{"one that is stopped stays so, whatever the version of Nova", db("stopped"), HostFacts{HasAggregates: true}, Decision{Rule: rule}},
		{"one that Nova would start is left", db("active"), HostFacts{HasAggregates: true}, Decision{Skip: CannotStop, Rule: rule, Stopped: true}},
		{"its disk counts all the same", onDisk, able, Decision{Skip: LocalDisk, Rule: rule, Stopped: true}},
		{"others run", nova.Server{VMState: "active"}, able, Decision{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := rules.Of(c.server, c.on); got != c.want {
				t.Errorf("%+v, expected %+v", got, c.want)
			}
		})
	}
}

func TestARuleThatCannotBeReadIsNamed(t *testing.T) {
	for text, want := range map[string]string{
		"leave tag:a, drop tag:b":     `"drop tag:b": begin it with evacuate, leave or stopped`,
		"leave":                       `"leave": give one of metadata:KEY=VALUE`,
		"leave host:a":                `"leave host:a": give one of metadata:KEY=VALUE`,
		"leave tag:":                  `"leave tag:": tag needs a colon, and a name behind it`,
		"leave all:x":                 `"leave all:x": all has nothing behind it`,
		"leave metadata:ha":           `"leave metadata:ha": metadata needs KEY=VALUE`,
		"leave flavor:=true":          `"leave flavor:=true": flavor needs KEY=VALUE`,
		"leave name:[a":               `"leave name:[a": "[a" is no pattern`,
		"leave name:a evacuate tag:b": "",
	} {
		_, err := Parse(text)
		if got := ""; err != nil {
			if got = err.Error(); !strings.HasPrefix(got, want) || want == "" {
				t.Errorf("%s: %s", text, got)
			}
		} else if want != "" {
			t.Errorf("%s is taken", text)
		}
	}
}

// If the fact that a rule asks for is not known yet, the rule must not count as one
// that does not fit: the instance would be evacuated against the operator's word.
func TestASubjectIsKnownByTheInstanceOrAskedFor(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/configuring.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range subjects {
		if (s.byServer == nil) == (s.byFacts == nil) {
			t.Errorf("%s: it looks at the instance alone (of), or at more (on)", s.name)
		}
		for _, form := range append(s.forms, "") {
			if text := strings.TrimSuffix(s.name+":"+form, ":"); !strings.Contains(string(manual), "`"+text) {
				t.Errorf("docs/configuring.md does not say what `%s` is, under instance_rules", text)
			}
		}
	}
}
