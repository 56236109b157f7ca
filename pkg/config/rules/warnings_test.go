package rules

import (
	"errors"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestASuspectSelectorGetsAWarning(t *testing.T) {
	for selector, want := range map[string]string{
		"name: amphora-*":            "a space",
		"name:\tamphora-*":           "a space",
		"metadata:ha = no":           "a space",
		"metadata:ha= no":            "a space",
		"flavor:ha =no":              "a space",
		`name:"amphora-*"`:           "quotes",
		`name:\"amphora-*\"`:         "quotes",
		"name:'amphora-*'":           "quotes",
		"name:“amphora-*”":           "quotes",
		"tag:`db`":                   "quotes",
		`metadata:ha="no"`:           "quotes",
		`metadata:"ha=no"`:           "quotes",
		"name:amphora-* # Octavia":   "a comment",
		"name:amphora-*# Octavia":    "a comment",
		"tag:db\n# the databases":    "a comment",
		"metadata:ha=no // tenants":  "a comment",
		"project:p1 ; the lab":       "a comment",
		"tag:db;":                    "a semicolon",
		"name:\u00a0amphora-*":       "invisible",
		"name:amphora-*\u200b":       "invisible",
		"tag:db\nweb":                "one of its lines",
		"metadata:ha==no":            "this =",
		"flavor:m1.*":                "wildcard",
		"metadata:role=*":            "wildcard",
		"name:^amphora-*":            "regular expression",
		"name:amphora-.*":            "regular expression",
		"name:db|web":                "regular expression",
		"name:web-[!1]":              "write [^a]",
		"name:a leave tag:b":         `"leave tag:b" is read as a part`,
		"name:a Leave all\r\n":       `"Leave all" is read as a part`,
		"tag:a;stopped tag:b":        `"stopped tag:b" is read as a part`,
		"tag:db  900 project:p":      `"900 project:p" is read as a part`,
		"tag:db tier flavor:ha:tier": `"tier flavor:ha:tier" is read as a part`,

		"all":                  "",
		"name:amphora-*,\n":    "",
		"name:do not leave me": "",
		"name:web 2 east":      "",
		"name:Bob's vm#2":      "",
		"name:web.*":           "",
		"name:bücher-[^1]?":    "",
		"name:web [#]1":        "",
		`name:["]web["]`:       "",
		"metadata:a:b=c=d":     "",
		"metadata:u=http://a/": "",
	} {
		list, listErr := Parse("leave tag:fine, leave " + selector)
		tiers, tiersErr := ParseTiers("1 tag:fine, 2 " + selector)
		if listErr != nil || tiersErr != nil {
			t.Errorf("%q is rejected: %v, %v", selector, listErr, tiersErr)
		}
		for _, got := range [][]string{list.Warnings(), tiers.Warnings()} {
			if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
				t.Errorf("%q: got %q, want %q", selector, got, want)
			}
		}
	}
}

func TestEachSuspectRuleIsQuoted(t *testing.T) {
	tiers, err := ParseTiers("priority metadata: order, 1 tag:db, 900 tag:'test'")
	got := tiers.Warnings()
	if err != nil || len(got) != 2 || !strings.HasPrefix(got[0], `"priority metadata: order" may match nothing`) ||
		!strings.HasPrefix(got[1], `"900 tag:'test'" may match nothing`) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestASuspectRuleStillProtectsWhatItSpells(t *testing.T) {
	for pattern, name := range map[string]string{
		"web #1": "web #1", "web [#]1": "web #1", `"web"`: `"web"`, `["]web["]`: `"web"`, " web": " web",
	} {
		list, err := Parse("leave name:" + pattern)
		if got := (Set{Instances: list}).Of(nova.Server{Name: name}, HostFacts{}); err != nil || got.Skip != ByRule {
			t.Errorf("%q does not protect %q: %v", pattern, name, err)
		}
	}
}

func TestAShadowedRuleGetsAWarning(t *testing.T) {
	for _, c := range []struct {
		first, second string
		want          int
	}{
		{"all", "name:test-*", 1}, {"name:test-*", "all", 0}, {"name:*", "tag:a", 1},
		{"tag:a", "tag:a", 1}, {"tag:a", "tag:A", 0}, {"tag:a", "name:a", 0},
		{"metadata:ha=True", "metadata:ha=true", 1}, {"metadata:ha=yes", "metadata:ha=no", 0}, {"flavor:a", "flavor:a=b", 0},
		{"name:db-*", "name:db-test-*", 1}, {"name:db-test-*", "name:db-*", 0}, {"name:db-[12]", "name:db-1", 1},
		{"name:db-?", "name:db-*", 0}, {"name:*a*", "name:[ab]", 0},
	} {
		list, listErr := Parse("evacuate " + c.first + ", leave " + c.second)
		restarts, restartsErr := ParseRestarts("restart " + c.first + ", leave " + c.second)
		tiers, tiersErr := ParseTiers("1 " + c.first + ", 2 " + c.second)
		if err := errors.Join(listErr, restartsErr, tiersErr); err != nil {
			t.Fatal(err)
		}
		for _, got := range [][]string{list.Warnings(), restarts.Warnings(), tiers.Warnings()} {
			if len(got) != c.want {
				t.Errorf("%s before %s: %q", c.first, c.second, got)
			}
		}
	}
	for text, want := range map[string]int{
		"1 all, tier flavor:a": 1, "tier flavor:a, priority flavor:a": 1, "tier flavor:a, 1 flavor:a": 0,
	} {
		if tiers, err := ParseTiers(text); err != nil || len(tiers.Warnings()) != want {
			t.Errorf("%s: %q, %v", text, tiers.Warnings(), err)
		}
	}
}
