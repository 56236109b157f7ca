package record

import (
	"strings"
	"testing"
	"time"
)

func TestAppendMarker(t *testing.T) {
	marker := NovaMarker{Gen: 2, ID: "x1", Since: time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC), Claim: "ctl1/a/1", Node: "n1"}
	for _, c := range []struct {
		operators string
		fits      bool
	}{
		{"", true},
		{"disk swap: ticket [42] gen=7 claim=mine", true},
		{"ends in a space ", true},
		{strings.Repeat("ü", 150), true},
		{strings.Repeat("x", 200), false},
	} {
		reason, fits := AppendMarker(c.operators, marker.DisabledReason())
		parsed, ours := ParseMarker(reason)
		operators, _, found := CutMarker(reason)
		if fits != c.fits || ours != c.fits || found != c.fits || operators != c.operators || fits && parsed != marker {
			t.Errorf("%q: fits=%v, reason %q, parsed as %q and %+v", c.operators, fits, reason, operators, parsed)
		}
		if strings.HasPrefix(reason, ReasonPrefix) {
			t.Errorf("an older version would take %q for its own, and enable the host", reason)
		}
	}
}

func TestReleaseFitsWhereverTheMarkerDoes(t *testing.T) {
	for length := range maxReason {
		marker := NovaMarker{Gen: 1, ID: "id", Since: time.Unix(1e9, 0).UTC(), Claim: "ctl1/a/1", Node: strings.Repeat("n", length)}
		want, _ := ParseMarker(marker.DisabledReason())
		marker.Released, want.Released = true, true
		if got, _ := ParseMarker(marker.DisabledReason()); got != want || len(marker.DisabledReason()) > maxReason {
			t.Fatalf("%s", marker.DisabledReason())
		}
	}
}
