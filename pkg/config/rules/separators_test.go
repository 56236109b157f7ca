package rules

import (
	"fmt"
	"strings"
	"testing"
)

// parsers has the parser of each kind of rules, by an action of that kind.
var parsers = map[string]func(string) (rules string, warnings []string, err error){
	Evacuate: func(text string) (string, []string, error) {
		list, err := Parse(text)
		return fmt.Sprintf("%q", list), list.Warnings(), err
	},
	Restart: func(text string) (string, []string, error) {
		list, err := ParseRestarts(text)
		return fmt.Sprintf("%q", list), list.Warnings(), err
	},
	Watch: func(text string) (string, []string, error) {
		list, err := ParseHangs(text)
		return fmt.Sprintf("%q", list), list.Warnings(), err
	},
	"900": func(text string) (string, []string, error) {
		list, err := ParseTiers(text)
		return fmt.Sprintf("%q", list), list.Warnings(), err
	},
}

func TestALineBreakSeparatesRulesAsACommaDoes(t *testing.T) {
	for _, form := range []string{
		"DO name:a b*\nDO tag:c\nDO all",
		"\n  DO name:a b*\r\n\r\n\tDO tag:c \r\n  DO all\r\n",
		"DO name:a b*\rDO tag:c\rDO all",
		"DO name:a b*,\nDO tag:c\n, DO all",
		// as Pacemaker 2.1.5 stores them
		`DO name:a b*\nDO tag:c\nDO all\n`,
		`\nDO name:a b*\r\n\r\n    DO tag:c,\r\nDO all\r\n`,
	} {
		for action, parse := range parsers {
			text := strings.ReplaceAll(form, "DO", action)
			want := []string{action + " name:a b*", action + " tag:c", action + " all"}
			got, warnings, err := parse(text)
			if got != fmt.Sprintf("%q", want) || len(warnings) > 0 || err != nil {
				t.Errorf("%q: got %s, %q, %v; want %q", text, got, warnings, err, want)
			}
			if stored, err := ForStorage(text); stored != strings.Join(want, ", ") || err != nil {
				t.Errorf("%q is stored as %q: %v", text, stored, err)
			}
		}
	}
}

func TestLinesThatAreNotAllRulesRemainOneRule(t *testing.T) {
	for form, want := range map[string]string{
		"DO tag:a\nskip tag:b\nDO all":  "one of its lines is no rule",
		`DO tag:a\nskip tag:b`:          "one of its lines is no rule",
		`DO tag:a\nDO tags:b`:           "one of its lines is no rule",
		"DO tag:a\n# the rest\nDO all":  "a comment",
		`DO tag:a\n# the rest\nDO all`:  "a comment",
		"DO name:\na*":                  "one of its lines is no rule",
		"DO tag:a DO tag:b":             "is read as a part of the rule before it",
		"DO \nname:a*":                  "",
		`DO name:corp\\node, DO tag:db`: "",
	} {
		for action, parse := range parsers {
			text := strings.ReplaceAll(form, "DO", action)
			got, warnings, err := parse(text)
			if err != nil || strings.Count(got, `" "`) != strings.Count(text, ",") {
				t.Errorf("%q: got %s, %v; want one rule between commas", text, got, err)
			}
			if len(warnings) != min(len(want), 1) || !strings.Contains(strings.Join(warnings, ""), want) {
				t.Errorf("%q: got the warnings %q, want %q", text, warnings, want)
			}
		}
	}
}

func TestAnErrorQuotesTheInvalidLine(t *testing.T) {
	_, err := Parse("leave all\nskip tag:b")
	if err == nil || !strings.HasPrefix(err.Error(), `"skip tag:b": begin it with`) {
		t.Error(err)
	}
}

func TestRulesThatRunTogetherAreNotStored(t *testing.T) {
	for text, want := range map[string]string{
		"leave name:a leave tag:b":           `"leave tag:b"`,
		"leave tag:x, leave all Stopped all": `"Stopped all"`,
		"leave tag:a;evacuate all":           `"evacuate all"`,
		"1 tag:db\t900 project:p\n5 all":     `"900 project:p"`,

		"leave name:Windows 10 image*": "",
		"leave name:do not leave me":   "",
		"leave name:leave allowance":   "",
		"leave name:db 2 port:80":      "",
		"leave name:a[ ]leave[ ]all":   "",
	} {
		stored, err := ForStorage(text)
		switch {
		case want == "" && (err != nil || stored != text):
			t.Errorf("%q is stored as %q: %v", text, stored, err)
		case want != "" && (err == nil || !strings.HasPrefix(err.Error(), want)):
			t.Errorf("%q: got %v, want an error about %s", text, err, want)
		}
	}
}
