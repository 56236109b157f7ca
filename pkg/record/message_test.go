package record

import (
	"testing"
	"time"
)

func TestWhatHasTakenTooLongIsSaidSo(t *testing.T) {
	waits := Join(NoActionNeeded("The host boots.", "It returns by itself.").Unless(15*time.Minute, "look at its console."))
	for _, c := range []struct {
		stood time.Duration
		want  string
	}{
		{15 * time.Minute, "Nothing to do, unless that takes more than 15 minutes: look at its console."},
		{16 * time.Minute, "This has taken more than 15 minutes: look at its console."},
	} {
		if got := waits.After(c.stood).String(); got != "The host boots. It returns by itself. "+c.want {
			t.Errorf("after %v: %s", c.stood, got)
		}
	}
}

func TestEachActHasItsOwnLine(t *testing.T) {
	says := Join(Message{Problem: "It is on again.", Action: Steps("To keep it: admit", "To move it: fence")})
	if got := says.Lines(); len(got) != 2 || got[0] != "It is on again. To keep it: admit" || got[1] != "To move it: fence" {
		t.Errorf("%q", got)
	}
	if says.Calm(0) {
		t.Error("nobody has to act")
	}
}
