package record

import (
	"strings"
	"testing"
	"time"
)

func TestTheFirstFencingOfAnOutageDecidesHowThePowerWasFound(t *testing.T) {
	for _, c := range []struct {
		name               string
		power              PowerSeen
		first, later, want PowerFound
	}{
		{"a repetition finds what the first fencing has cut", PowerOff, FoundOn, FoundOff, FoundOn},
		{"likewise if the first could not tell", PowerOff, FoundUnknown, FoundOff, FoundUnknown},
		{"an operator's word counts at any time", PowerOff, FoundOn, ConfirmedOff, ConfirmedOff},
		{"somebody has switched it off during its boot", PowerOn, FoundOn, FoundOff, FoundOff},
		{"it hangs during its boot", PowerOn, FoundOn, FoundOn, FoundOn},
		{"a technician has switched it on too early", PowerOn, FoundOff, FoundOn, FoundOff},
		{"a confirmation outlasts that too", PowerOn, ConfirmedOff, FoundOff, ConfirmedOff},
		{"it has run since, so this is another outage", ComputeRunning, ConfirmedOff, FoundOn, FoundOn},
	} {
		r := Record{Phase: Evacuated, Gen: 1, Power: c.power, Found: c.first}
		if got := r.FoundAfter(c.later); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestHowThePowerWasFoundLastsUntilTheHostHasRun(t *testing.T) {
	now := Stamp{At: time.Unix(1e9, 0).UTC()}
	for found := range ConfirmedOff + 1 {
		r := NewlyFenced("compute-1", "", now).WithFound(found)
		if got, err := Parse(r.Host, r.NextGeneration("", now).Encode()); err != nil || got.Found != found {
			t.Errorf("after another fencing: got %q, %v; want %q", got.Found, err, found)
		}
		if got := r.Finished(now.At).Returned("", now.At).Found; got != FoundUnknown {
			t.Errorf("%q, after its nova-compute has started: got %q, want nothing", found, got)
		}
	}
}

func TestARecordThatIsRestoredFromItsMarkerKeepsItsHostOff(t *testing.T) {
	now := time.Unix(1e9, 0).UTC()
	for _, found := range []PowerFound{FoundOff, ConfirmedOff} {
		reason := NewlyFenced("compute-1", "", Stamp{At: now}).WithFound(found).NovaMarker().DisabledReason()
		marker, _ := ParseMarker(reason)
		if got := FromMarker("compute-1", marker, now).Found; got != found {
			t.Errorf("%s: got %q, want %q", reason, got, found)
		}
		bare, _ := AppendMarker("", strings.Replace(reason, found.field(), "", 1))
		longest := strings.Repeat("x", maxReason-len(" "+bare))
		if got, fits := AppendMarker(longest, reason); !fits {
			t.Errorf("%q crowds the marker out of %q", found, got)
		}
	}
}

func TestEachRequestIsDueAPowerOn(t *testing.T) {
	now := time.Unix(1e9, 0).UTC()
	asked := NewlyFenced("compute-1", "", Stamp{At: now}).Finished(now).WithRequest(RequestAdmit, now)
	stored, err := Parse(asked.Host, asked.PoweringOn("ctl1", now).Encode())
	if err != nil || !stored.RequestHadPowerOn || stored.PoweredOnIn != 1 {
		t.Fatalf("got %s, %v; want the power-on counted", stored.Encode(), err)
	}
	if failed := stored.AfterFailedPowerOn(asked); failed.RequestHadPowerOn || failed.PoweredOnIn != 0 {
		t.Errorf("after a failure: got %s, want no power-on counted", failed.Encode())
	}
	if again := stored.WithRequest(RequestAdmit, now); again.RequestHadPowerOn || again.PoweredOnIn != 1 {
		t.Errorf("after another request: got %s, want only the fencing's power-on counted", again.Encode())
	}
}
