package rules

import "testing"

func TestRunOn(t *testing.T) {
	for text, want := range map[string]string{
		"leave name:a leave tag:b":             "leave tag:b",
		"leave name:a\r\nLeave all\r\n":        "Leave all",
		"leave all, leave tag:a;stopped tag:b": "stopped tag:b",
		"1 tag:db\n900 project:p":              "900 project:p",
		"1 tag:db tier flavor:ha:tier":         "tier flavor:ha:tier",
		"leave name:a,\n  leave tag:b":         "",
		"leave name:do not leave me":           "",
		"leave name:web 2 east":                "",
		"":                                     "",
	} {
		if got := RunOn(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
