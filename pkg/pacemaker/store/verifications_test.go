package store

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

func TestVerificationsAreStoredBesideTheRecords(t *testing.T) {
	stores(t, func(t *testing.T, records Records) {
		store := records.(Verifications)
		of := func(host string, r verify.Result) verify.Verification {
			return verify.Verification{Host: host, Source: host, Since: t0, Results: []verify.Result{r}}
		}
		expect := func(err error, want ...verify.Verification) {
			t.Helper()
			got, readErr := verify.Load(t.Context(), store)
			if diff := cmp.Diff(want, got); diff != "" || err != nil || readErr != nil {
				t.Fatal(diff, err, readErr)
			}
		}
		starting, other := of("a", verify.Result{Evacuation: 1, State: verify.Starting}), of("b", verify.Result{Evacuation: 2, State: verify.Working})
		finding := of("a", verify.Result{Evacuation: 1, State: verify.NeedsLook, Cause: verify.NoWrites, Name: `<a> "b" & 'c'`})
		expect(verify.Save(t.Context(), store, []verify.Verification{other, starting}), starting, other)
		_, err := records.Create(t.Context(), record.NewlyFenced("a", "", record.Stamp{At: t0}))
		expect(err, starting, other)
		expect(verify.Save(t.Context(), store, []verify.Verification{finding}), finding, other)
		for range 2 {
			expect(store.DeleteVerification(t.Context(), "a"), other)
		}
		if all := query(t, records); len(all) != 1 || all[0].Err != nil {
			t.Errorf("the records are %+v", all)
		}
	})
}
