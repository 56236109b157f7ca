package store

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/test/support/recorded"
)

// TestEveryPacemakerStoresAlike compares the records and the exit codes on which writing them rests.
func TestEveryPacemakerStoresAlike(t *testing.T) {
	recorded.Each(t, func(t *testing.T, answer func(string) recorded.Answer) {
		for name, want := range map[string]int{
			"records-none": tools.ExitNoSuch, "record-first": tools.ExitNoSuch, "record-made": 0,
			"record-exists": tools.ExitExists, "record-second": 0, "record-again": tools.ExitNoSuch,
			"record-swapped": 0, "record-stale": tools.ExitNoSuch,
			"record-deleted-stale": 0, "record-deleted": 0, "record-gone": tools.ExitNoSuch,
		} {
			if a := answer(name); a.Code != want {
				t.Errorf("%s: %s exited with %d, expected %d", name, a.Call, a.Code, want)
			}
		}
		if pairs, err := parseSet(answer("history-none").Out); err == nil {
			t.Errorf("other XML is read as the records %v", pairs)
		}
		pairs, err := parseSet(answer("records").Out)
		if err != nil {
			t.Fatal(err)
		}
		all, _ := parsePairs(pairs)
		values := map[string]string{}
		for _, s := range all {
			values[s.Host] = s.Raw()
		}
		if diff := cmp.Diff(map[string]string{"compute-1": "2", "compute-2": `it's "a" <b> & 100%`}, values); diff != "" {
			t.Error(diff)
		}
	})
}
