package store

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestTheNoteOfSharedDisksChangesByCompareAndSwap(t *testing.T) {
	var hosts []string
	for n := range 1000 {
		hosts = append(hosts, fmt.Sprintf("compute-%04d.rack-%02d.region-one.cloud.example.com", n, n/40))
	}
	large := "groups=" + strings.Join(hosts, ",")
	stores(t, func(t *testing.T, records Records) {
		store := records.(Sharings)
		replace := func(old, value string, wantErr error, want string) {
			t.Helper()
			err := store.ReplaceSharing(t.Context(), old, value)
			got, readErr := store.SharingValue(t.Context())
			if !errors.Is(err, wantErr) || readErr != nil || got != want {
				t.Fatalf("got %.40q with the errors %.200v and %v, want %.40q and %v", got, err, readErr, want, wantErr)
			}
		}
		replace("groups=x", "groups=a,b", ErrConflict, "")
		replace("", "groups=a,b", nil, "groups=a,b")
		if _, err := records.Create(t.Context(), record.NewlyFenced("a", "", record.Stamp{At: t0})); err != nil {
			t.Fatal(err)
		}
		replace("", "groups=c,d", ErrConflict, "groups=a,b")
		replace("groups=a", "groups=c,d", ErrConflict, "groups=a,b")
		replace("groups=a,b", large, nil, large)
		replace(large, large+",one-more", nil, large+",one-more")
		replace(large, "groups=", ErrConflict, large+",one-more")
		if all := query(t, records); len(all) != 1 || all[0].Err != nil {
			t.Errorf("the records are %+v", all)
		}
	})
}
