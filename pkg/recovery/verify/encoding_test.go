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

// outage returns the verification of one of so many hosts that were evacuated together. Every tenth guest has written,
// and the others are findings.
func outage(host, hosts, instances int) Verification {
	v := Verification{Host: fmt.Sprint("c", host), Source: fmt.Sprint("compute-", host), Since: t0}
	name := strings.Repeat("語", 255)
	for n := range instances {
		r := Result{Evacuation: 1_000_000 + n*hosts + host, State: Working, AliveAt: t0.Add(time.Hour)}
		if n%10 != 9 {
			r = Result{Evacuation: r.Evacuation, State: NeedsLook, Cause: []Cause{NoWrites, PortDown}[n%2],
				Instance: fmt.Sprintf("%036d", n), Name: name}
		}
		v.Results = append(v.Results, r)
	}
	return v.Among(hosts)
}

func written(t *testing.T, v Verification) Verification {
	t.Helper()
	stored, err := Parse(v.Host, v.Encode())
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

func TestEncodingKeepsEveryStateWithinItsShare(t *testing.T) {
	for _, c := range []struct{ hosts, instances int }{{1, 5000}, {8, 500}, {200, 50}, {2000, 10}} {
		v := outage(1, c.hosts, c.instances)
		stored := written(t, v)
		if limit := min(maxDetails/c.hosts+200+4*c.instances, MaxEncoded); len(v.Encode()) > limit {
			t.Errorf("%+v: %d bytes", c, len(v.Encode()))
		}
		for _, r := range v.Results {
			if got, _ := stored.Find(r.Evacuation); got.State != r.State || got.Cause != r.Cause {
				t.Fatalf("%+v: %+v is stored as %+v", c, r, got)
			}
		}
		restarted := Verification{}.Merge(stored).Among(c.hosts)
		if v.Merge(stored).Adds(stored) || restarted.Adds(stored) {
			t.Errorf("%+v: supervisors would rewrite the value for ever", c)
		}
		if dismissed := written(t, stored.Dismiss().Among(c.hosts)); dismissed.Open() || v.Merge(dismissed).Open() {
			t.Errorf("%+v: findings remain after their dismissal", c)
		}
	}
}

func TestEncodingFitsIntoAnArgument(t *testing.T) {
	v := outage(1, 10_000, 12_000).Among(1) // IDs that are far apart take more room
	if stored := written(t, v); len(v.Encode()) > MaxEncoded || v.Adds(stored) || len(stored.Results) == len(v.Results) {
		t.Errorf("%d bytes, or they would be written again, or all fit", len(v.Encode()))
	}
}

func TestEncodingKeepsTheSignThatAGuestHasWritten(t *testing.T) {
	v := outage(1, 200, 50)
	for n, r := range v.Results {
		if r.State == Working {
			v.Results[n].State = Starting
		}
	}
	if written(t, v).NoneHasWritten() {
		t.Errorf("an operator is paged for %s", v.Encode())
	}
}

func TestEncodingOfBriefLists(t *testing.T) {
	v := Verification{Host: "c1", Source: "c1", Since: t0, Results: []Result{
		{Evacuation: 20, State: NeedsLook, Cause: NoWrites}, {Evacuation: 21, State: NeedsLook, Cause: NoWrites},
		{Evacuation: 22, State: Working}, {Evacuation: 31, State: NeedsLook, Cause: NoWrites},
	}}
	const value = "source=c1 since=2026-03-01T03:00:08Z more,needs_look,no_writes=k,1,a more,working,=m"
	if got := v.Among(maxDetails).Encode(); got != value {
		t.Errorf("got %s", got)
	}
	got, err := Parse("c1", value+",?,1 more,later_state,=5 more,working=6 more,starting,=")
	if diff := cmp.Diff(v, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

// Older versions give each host 100 KiB.
func TestParseReadsAValueBeyondItsShare(t *testing.T) {
	value := "source=c1 since=2026-03-01T03:00:08Z"
	for n := range 2000 {
		value += fmt.Sprintf(" %d=needs_look,no_writes,,,instance-%[1]d,vm,compute-2", n+1)
	}
	stored, err := Parse("c1", value)
	if last, _ := stored.Find(2000); err != nil || stored.Count(NeedsLook) != 2000 || last.Instance != "instance-2000" {
		t.Errorf("%d findings, the last is %+v, %v", stored.Count(NeedsLook), last, err)
	}
	if !stored.ExceedsShare(2) || written(t, stored.Among(2)).ExceedsShare(1) {
		t.Error("only the old value exceeds its share")
	}
}

func TestAdds(t *testing.T) {
	finding := Result{Evacuation: 1, State: NeedsLook, Cause: NoWrites}
	named, alive, silent, resolved := finding, finding, finding, finding
	named.Instance, alive.AliveAt, silent.SilentAt, resolved.State = "i", t0, t0, Working
	for name, c := range map[string]struct {
		ours, stored Result
		hosts        int
		want         bool
	}{
		"nothing":                  {finding, finding, 1, false},
		"a result":                 {finding, Result{Evacuation: 2, State: Working}, maxDetails, true},
		"a state":                  {resolved, finding, maxDetails, true},
		"details":                  {named, finding, 1, true},
		"details without room":     {named, finding, maxDetails, false},
		"fewer details":            {named, named, maxDetails, false},
		"the first write":          {alive, finding, 1, true},
		"a probe without a change": {silent, finding, 1, false},
	} {
		of := func(r Result) Verification { return Verification{Source: "c1", Since: t0, Results: []Result{r}} }
		if got := of(c.ours).Among(c.hosts).Adds(written(t, of(c.stored))); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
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
