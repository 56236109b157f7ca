package store

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestWhatIsDisarmedStandsBesideTheRecordsAndIsNone(t *testing.T) {
	stores(t, func(t *testing.T, store Records) {
		words := store.(Disarmings)
		disarmed := func(want ...string) []record.Disarmed {
			t.Helper()
			all, err := words.Disarmed(t.Context())
			if err != nil || len(all) != len(want) {
				t.Fatalf("%+v %v, expected %q", all, err, want)
			}
			for n, d := range all {
				if d.Host+" "+d.Reason != want[n] {
					t.Errorf("%+v, expected %s", d, want[n])
				}
			}
			return all
		}
		disarmed()
		say := func(host, reason string) {
			t.Helper()
			if err := words.Disarm(t.Context(), record.Disarmed{Host: host, At: t0, Until: t0.Add(time.Hour), By: "ctl1", Reason: reason}); err != nil {
				t.Fatal(err)
			}
		}
		say("compute-1", `a <new> "PSU" & 'cables'`)
		say(record.AllHosts, "the switch")
		if _, err := store.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: t0})); err != nil {
			t.Fatal(err)
		}
		if all := query(t, store); len(all) != 1 || all[0].Err != nil {
			t.Errorf("the records are %+v", all)
		}
		before := disarmed("* the switch", "compute-1 a <new> 'PSU' & 'cables'")
		say("compute-1", "it takes longer")
		if err := words.Arm(t.Context(), before[1]); err != nil {
			t.Errorf("what was replaced: %v", err)
		}
		now := disarmed("* the switch", "compute-1 it takes longer")
		for range 2 {
			if err := words.Arm(t.Context(), now[1]); err != nil {
				t.Errorf("as it stands, and once more: %v", err)
			}
		}
		disarmed("* the switch")
		if all := query(t, store); len(all) != 1 {
			t.Errorf("the records are %+v", all)
		}
	})
}
