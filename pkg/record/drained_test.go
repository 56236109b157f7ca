package record

import (
	"testing"
	"time"
)

func TestDrainedIsReadAsItWasStored(t *testing.T) {
	from := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	for value, want := range map[string]Drained{
		"from=2026-03-01T03:00:00Z":                            {"a", from, time.Time{}},
		"from=2026-03-01T03:00:00Z until=2026-03-01T04:00:00Z": {"a", from, from.Add(time.Hour)},
	} {
		got, isValid := ParseDrained("a", value+" later=key")
		if got != want || !isValid || want.Encode() != value {
			t.Errorf("%q: got %+v, want %+v, which is stored as %q", value, got, want, want.Encode())
		}
	}
	for _, value := range []string{"", "until=2026-03-01T04:00:00Z", "from=2026-03-01T03:00:00Z until=soon"} {
		if got, isValid := ParseDrained("a", value); isValid {
			t.Errorf("%q: got %+v, want none", value, got)
		}
	}
}
