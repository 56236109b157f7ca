package evacuate

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Our claim is ctl1/b of generation 2. The record's earlier claim is ctl3/a.
func TestAClaimAndTheOneThatNovaNames(t *testing.T) {
	gen := func(n int, claim string) record.NovaMarker {
		since := time.Date(2026, 3, 1, 3, n, 0, 0, time.UTC)
		return record.NovaMarker{Gen: n, ID: "a", Since: since, Claim: claim}
	}
	other := func(n int, claim string) record.NovaMarker {
		w := gen(n, claim)
		w.ID = "b"
		return w
	}
	fresh, compared, named := novaClaim{}, novaClaim{compared: true}, novaClaim{compared: true, forcedDownConfirmed: true}
	for _, c := range []struct {
		name             string
		claim            novaClaim
		told             record.NovaMarker
		superseded, lost bool
	}{
		{"the same", named, gen(2, "ctl1/b"), false, false},
		{"none yet: the hook wrote it", fresh, gen(2, ""), false, false},
		{"the one before", fresh, gen(2, "ctl3/a"), false, false},
		{"one of an earlier fencing", named, gen(1, "ctl2/c"), false, false},
		{"an operator's words", named, record.NovaMarker{}, false, false},
		{"one that the record has lost", fresh, gen(2, "ctl2/c"), false, true},
		{"one that the record has lost, and that was counted", compared, gen(2, "ctl2/c"), false, false},
		{"another one after ours", named, gen(2, "ctl2/c"), true, false},
		{"the one before, after ours", named, gen(2, "ctl3/a"), true, false},
		{"a later fencing", fresh, gen(3, ""), true, false},
		{"of another record, whose claim is not known", fresh, other(3, "ctl2/c"), false, true},
		{"of another record, after ours", named, other(1, "ctl2/c"), true, false},
		{"of another record, which the hook wrote", fresh, other(3, ""), false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := Engine{Marker: gen(2, "ctl1/b"), PriorClaim: "ctl3/a", novaClaim: c.claim}
			if superseded, lost := e.compareClaim(c.told); superseded != c.superseded || lost != c.lost {
				t.Errorf("superseded %v, lost %v", superseded, lost)
			}
		})
	}
}
