package rules

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestWhichInstancesAreRestarted(t *testing.T) {
	web := nova.Server{Name: "web-1", Metadata: map[string]string{"HA_Enabled": "True"}, Image: "i"}
	for _, c := range []struct {
		rules    string
		selected bool
		missing  Fact
	}{
		{"", false, Nothing},
		{"restart all", true, Nothing},
		{"restart metadata:HA_Enabled=true", true, Nothing},
		{"restart tag:ha", false, Nothing},
		{"leave name:web-*, restart all", false, Nothing},
		{"Restart name:web-*, leave image:gold", true, Nothing},
		{"leave image:gold, restart all", false, Image},
		{"leave aggregate:test, restart all", false, Aggregates},
	} {
		rules, err := ParseRestarts(c.rules)
		if err != nil {
			t.Fatal(err)
		}
		if selected, missing := rules.Selects(web, HostFacts{}); selected != c.selected || missing != c.missing {
			t.Errorf("%q: selected is %v, and fact %d is missing", c.rules, selected, missing)
		}
	}
}

func TestEachKindOfRulesHasItsOwnActions(t *testing.T) {
	if _, err := ParseRestarts("evacuate all"); err == nil || !strings.Contains(err.Error(), "with restart or leave") {
		t.Errorf("restart_rules: %v", err)
	}
	if _, err := ParseHangs("restart all"); err == nil || !strings.Contains(err.Error(), "with watch or leave") {
		t.Errorf("hang_rules: %v", err)
	}
	if _, err := Parse("restart all"); err == nil || !strings.Contains(err.Error(), "with evacuate, leave or stopped") {
		t.Errorf("instance_rules: %v", err)
	}
	if rules, _ := ParseRestarts("leave tag:test restart all"); len(rules.Warnings()) != 1 {
		t.Errorf("a missing comma has the warnings %q", rules.Warnings())
	}
}
