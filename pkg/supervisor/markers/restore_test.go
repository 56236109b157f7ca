package markers

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

var t0 = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

// marker is Nova's marker of a generation of the record id. Generations are a minute apart.
func marker(id string, gen int, claim string) record.NovaMarker {
	return record.NovaMarker{Gen: gen, ID: id, Since: t0.Add(time.Duration(gen) * time.Minute), Claim: claim}
}

// stored is a generation of the record "a".
func stored(gen int, claim, owner string, phase record.Phase) record.Record {
	m := marker("a", gen, claim)
	return record.Record{Host: "compute-1", Phase: phase, Gen: gen, ID: m.ID, Since: m.Since,
		Claim: claim, Owner: owner}
}

func TestWhetherNovaKnowsBetterThanARecord(t *testing.T) {
	for _, c := range []struct {
		name    string
		stored  record.Record
		witness record.NovaMarker
		later   bool
	}{
		{"it went back a generation", stored(1, "ctl2/a", "ctl2", record.Evacuating),
			marker("a", 2, "ctl3/a"), true},
		{"it went back a generation, which was evacuated", stored(1, "ctl2/a", "", record.Evacuated),
			marker("a", 2, ""), true},
		{"it is of the same fencing", stored(2, "ctl2/a", "ctl2", record.Evacuating),
			marker("a", 2, "ctl3/a"), false},
		{"it is another record, which is at work", stored(2, "ctl2/a", "ctl2", record.Evacuating),
			marker("b", 3, "ctl3/a"), false},
		{"it is another one, and finished", stored(2, "ctl2/a", "", record.Evacuated),
			marker("b", 1, "ctl3/a"), true},
		{"it is of a later fencing", stored(3, "", "", record.Fenced),
			marker("a", 2, "ctl3/a"), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if later := laterInNova(c.witness, c.stored); later != c.later {
				t.Error(later)
			}
		})
	}
}
