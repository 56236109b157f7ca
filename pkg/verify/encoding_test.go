package verify

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var t0 = time.Date(2026, 3, 1, 3, 0, 8, 0, time.UTC)

func TestEncoding(t *testing.T) {
	const value = "source=compute-1 since=2026-03-01T03:00:08Z " +
		"19=needs_look,port_down,,12,i,%22web%22+1%2C+%3D%C3%A4,compute-2,p 17=working,,21,31 18=starting"
	v := Verification{Host: "c1", Source: "compute-1", Since: t0, Results: []Result{
		{Evacuation: 17, State: Working, SilentAt: t0.Add(21 * time.Second), AliveAt: t0.Add(31 * time.Second)},
		{Evacuation: 18, State: Starting},
		{Evacuation: 19, State: NeedsLook, Cause: PortDown, Instance: "i", Name: `"web" 1, =ä`, Host: "compute-2", Subject: "p",
			AliveAt: t0.Add(12 * time.Second)},
	}}
	if got := v.Encode(); got != value {
		t.Errorf("got %s", got)
	}
	got, err := Parse("c1", value+" 20=later_state later_key=1 x")
	if diff := cmp.Diff(v, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	for _, bad := range []string{"", "source=a", "since=2026-03-01T03:00:08Z 1=working"} {
		if _, err := Parse("c1", bad); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// A value has to fit into an argument of cibadmin, and has to be the same after a round trip, or supervisors would
// rewrite it for ever.
func TestEncodingOfALargeHost(t *testing.T) {
	v := Verification{Host: "c1", Source: "compute-1", Since: t0}
	for n := range 10_000 {
		r := Result{Evacuation: 1_000_000 + n, State: Working, AliveAt: t0.Add(time.Hour)}
		if n%10 == 9 {
			r = Result{Evacuation: r.Evacuation, State: NeedsLook, Cause: NoWrites, Instance: fmt.Sprint(n), Name: strings.Repeat("語", 255)}
		}
		v.Results = append(v.Results, r)
	}
	value := v.Encode()
	stored, err := Parse("c1", value)
	if err != nil || len(value) > MaxEncoded || stored.Count(NeedsLook) != 1000 {
		t.Fatalf("%d bytes, %d findings, %v", len(value), stored.Count(NeedsLook), err)
	}
	if stored.Encode() != value || v.Merge(stored).Encode() != value {
		t.Error("the value changes in a round trip")
	}
}

// Whatever two supervisors have found, they agree after each has read the other's write, and no result has gone back.
func TestMergeConverges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func() Verification {
		v := Verification{Host: "c1", Source: "c1", Since: t0.Add(-time.Duration(random.IntN(3)) * time.Minute)}
		for id := 1; id < 6; id++ {
			r := []Result{
				{State: Starting}, {State: Working, AliveAt: t0.Add(time.Duration(1+random.IntN(9)) * time.Second)},
				{State: NeedsLook, Cause: NoWrites, Instance: "i"}, {State: NeedsLook, Cause: PortDown, Instance: "i", AliveAt: t0.Add(time.Minute)},
				{State: Unverified, Cause: NoNova}, {State: Exempt, Cause: Dismissed}, {},
			}[random.IntN(7)]
			if r.Evacuation = id; r.State != "" {
				v.Results = append(v.Results, r)
			}
		}
		return v
	}
	stored := func(v Verification) Verification {
		v, _ = Parse(v.Host, v.Encode())
		return v
	}
	for range 1000 {
		a, b := some(), some()
		b2 := b.Merge(stored(a))
		a2 := a.Merge(stored(b2))
		if b3 := b2.Merge(stored(a2)); a2.Encode() != b3.Encode() {
			t.Fatalf("%s\nand %s\nbecome %s\nand %s", a.Encode(), b.Encode(), a2.Encode(), b3.Encode())
		}
		if a2.Since.After(a.Since) || a2.Since.After(b.Since) {
			t.Fatalf("%s\nand %s\nbecome %s, which covers fewer evacuations", a.Encode(), b.Encode(), a2.Encode())
		}
		for _, before := range append(a.Results, b.Results...) {
			after, _ := a2.Find(before.Evacuation)
			reopened := before.State == Unverified && after.State == NeedsLook
			if after.State == "" || after.State.progress() < before.State.progress() && !reopened {
				t.Fatalf("%+v has become %+v", before, after)
			}
		}
	}
}

// A supervisor that lacks evidence may wait minutes for its turn to write, while another one finds a fault.
func TestMissingEvidenceDoesNotReplaceAStoredFinding(t *testing.T) {
	ours := Verification{Results: []Result{{Evacuation: 1, State: Unverified, Cause: NoDiagnostics}}}
	stored := Verification{Results: []Result{{Evacuation: 1, State: NeedsLook, Cause: NoPackets}}}
	if got := ours.Merge(stored); got.Count(NeedsLook) != 1 {
		t.Errorf("the finding has become %s", got.Encode())
	}
}
