package store

import (
	"maps"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestDrainsStandBesideTheRecordsAndAreNone(t *testing.T) {
	stores(t, func(t *testing.T, records Records) {
		if _, isForSimulations := records.(*Memory); isForSimulations {
			return // no command uses it
		}
		store := records.(Drains)
		from := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
		want := map[string]record.Drained{}
		for _, d := range []record.Drained{
			{Host: "a", From: from}, {Host: "b.example.org", From: from}, {Host: "a", From: from, Until: from.Add(time.Hour)},
		} {
			if err := store.PutDrain(t.Context(), d); err != nil {
				t.Fatal(err)
			}
			want[d.Host] = d
		}
		if got, err := store.Drains(t.Context()); err != nil || !maps.Equal(got, want) {
			t.Errorf("got %+v and %v, want %+v", got, err, want)
		}
		if all := query(t, records); len(all) > 0 {
			t.Errorf("the records are %+v", all)
		}
	})
}
