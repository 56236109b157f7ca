package record

import (
	"strings"
	"testing"
)

func TestNormalize(t *testing.T) {
	long := strings.Repeat("a", maxTextLength)
	for text, want := range map[string]string{
		"": "", "a b.": "a b.", " a": "a", "a ": "a", "a  b": "a b", "a\tb": "a b", "a\x7fb": "a b", `"a"`: "'a'",
		`a\b`: "a/b", "%C3%A4": "ä", "a\u00a0b": "a b", long: long, long + "a": long[3:] + "...",
	} {
		if got := normalize(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
