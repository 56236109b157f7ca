package rules

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestTheFirstRuleThatFitsGivesTheTier(t *testing.T) {
	web := nova.Server{Name: "web-1", Project: "p1", Flavor: "m1.large", ExtraSpecs: map[string]string{"ha:tier": "7", "far": "5000"},
		Metadata: map[string]string{"instanceha:restart_priority": "900", "odd": "high", "role": "web"}, Tags: []string{"ha"}}
	for rules, want := range map[string]int{
		"":                                    500,
		"1 tag:database":                      500,
		"1 tag:database, 900 all":             900,
		"20 metadata:role=Web, 10 name:web-*": 20,
		"10 project:p1":                       10,
		"0 flavor:m1.large":                   0,
		"tier flavor:ha:tier":                 7,
		"tier flavor:far":                     1000,
		"tier metadata:odd, 3 all":            3,
		"Tier metadata:missing":               500,
		"priority metadata:instanceha:restart_priority": 100,
	} {
		tiers, err := ParseTiers(rules)
		if err != nil {
			t.Errorf("%s: %v", rules, err)
		}
		if got := tiers.Of(web); got != want {
			t.Errorf("%q: %d, expected %d", rules, got, want)
		}
	}
}

func TestThePriorityOfInstanceHAIsATier(t *testing.T) {
	tiers, err := ParseTiers("priority metadata:instanceha:restart_priority")
	if err != nil {
		t.Fatal(err)
	}
	for priority, want := range map[string]int{"1000": 0, "999": 1, "500": DefaultTier, "": DefaultTier, "1": 999, "-3": 1000, "4000": 0} {
		if got := tiers.Of(nova.Server{Metadata: map[string]string{"instanceha:restart_priority": priority}}); got != want {
			t.Errorf("%q: %d, expected %d", priority, got, want)
		}
	}
}

func TestATierThatCannotBeReadIsNamed(t *testing.T) {
	const begin = "begin it with a tier from 0 to 1000, or with tier or priority"
	for text, want := range map[string]string{
		"1 tag:a, first tag:b":    `"first tag:b": ` + begin,
		"1001 all":                `"1001 all": ` + begin,
		"tag:a":                   `"tag:a": ` + begin,
		"1":                       `"1": give one of metadata:KEY=VALUE`,
		"1 host:a":                `"1 host:a": give one of metadata:KEY=VALUE`,
		"1 metadata:ha":           `"1 metadata:ha": metadata needs KEY=VALUE`,
		"1 aggregate:rack":        `"1 aggregate:rack": aggregate tells no order: give one of metadata:KEY=VALUE`,
		"1 zone:a":                `"1 zone:a": zone tells no order`,
		"1 image:a":               `"1 image:a": image tells no order`,
		"tier tag:a":              `"tier tag:a": give metadata:KEY or flavor:SPEC, whose value is the tier`,
		"priority metadata:a=100": `"priority metadata:a=100": give metadata:KEY or flavor:SPEC, whose value is the priority`,
	} {
		if _, err := ParseTiers(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
