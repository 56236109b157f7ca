package record

import "testing"

func TestSilentIsVoidOnceAnOlderReleaseHasChangedTheCounts(t *testing.T) {
	r := NewlyFenced("compute-1", "", Stamp{})
	r.Counts = Counts{Total: 3, Skipped: 3, Silent: 2}
	for _, c := range []struct{ skipped, want int }{{3, 2}, {1, 0}} {
		got := Counts{Total: 3, Skipped: c.skipped}
		if got.parseSilent(r.encodeSilent()); got.Silent != c.want {
			t.Errorf("with %d skipped: got %d, want %d", c.skipped, got.Silent, c.want)
		}
	}
}
