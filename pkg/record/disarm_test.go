package record

import (
	"strings"
	"testing"
	"time"
)

var disarmedAt = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

func TestAValueIsReadAsItWasWritten(t *testing.T) {
	d := Disarmed{Host: "compute-1", At: disarmedAt, Until: disarmedAt.Add(2 * time.Hour), By: "ctl1", Reason: `new "PSU" reason=old until=never`}
	const value = "until=2026-03-01T05:00:00Z at=2026-03-01T03:00:00Z by=ctl1 reason=new 'PSU' reason=old until=never"
	if got := d.Encode(); got != value {
		t.Errorf("written as %s", got)
	}
	read := ParseDisarmed("compute-1", value)
	if !read.Until.Equal(d.Until) || !read.At.Equal(d.At) || read.By != d.By ||
		read.Reason != "new 'PSU' reason=old until=never" || read.Encode() != value {
		t.Errorf("read as %+v", read)
	}
}

func TestAReasonIsKeptInWhateverScriptItIs(t *testing.T) {
	d := Disarmed{Host: "compute-1", At: disarmedAt, Until: disarmedAt.Add(time.Hour), Reason: "Müller: 電源交換"}
	if read := ParseDisarmed("compute-1", d.Encode()); read.Reason != d.Reason ||
		strings.ContainsFunc(d.Encode(), func(c rune) bool { return c > '~' }) {
		t.Errorf("%s is read as %+v", d.Encode(), read)
	}
}

func TestWhatCannotBeReadDisarmsUntilAnOperatorEndsIt(t *testing.T) {
	for _, value := range []string{"", "until=tomorrow at=2026-03-01T03:00:00Z", "until=2026-03-01T05:00:00Z", "nonsense"} {
		if d := ParseDisarmed(AllHosts, value); d.Expired(disarmedAt.AddDate(10, 0, 0), "ctl1", time.Time{}) ||
			d.Expired(disarmedAt.AddDate(10, 0, 0), "ctl1", disarmedAt) || d.Encode() != value {
			t.Errorf("%q: %+v", value, d)
		}
	}
}

func TestItEndsWhenAMachineCanTell(t *testing.T) {
	d := Disarmed{At: disarmedAt, Until: disarmedAt.Add(time.Hour), By: "ctl1"}
	ahead := disarmedAt.Add(20 * time.Minute) // by a clock that is wrong
	for _, c := range []struct {
		name    string
		now     time.Time
		machine string
		seen    time.Time
		want    bool
	}{
		{"by the clock by which it was said, not yet", disarmedAt.Add(time.Hour - time.Second), "ctl1", time.Time{}, false},
		{"by the clock by which it was said, over", disarmedAt.Add(time.Hour), "ctl1", time.Time{}, true},
		{"a clock that is ahead does not end it", ahead.Add(time.Hour), "ctl2", time.Time{}, false},
		{"one that cannot be wrong by so much does", disarmedAt.Add(time.Hour + MaxClockSkew), "ctl2", time.Time{}, true},
		{"who saw it appear counts, and not yet", ahead.Add(time.Hour - time.Second), "ctl2", ahead, false},
		{"who saw it appear counts, and it is over", ahead.Add(time.Hour), "ctl2", ahead, true},
		{"machines without a name are not the same", disarmedAt.Add(time.Hour), "", time.Time{}, false},
	} {
		if got := d.Expired(c.now, c.machine, c.seen); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
