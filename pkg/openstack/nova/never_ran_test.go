package nova

import "testing"

func TestNeverRanNeedsNovasWordAndStatesThatAgree(t *testing.T) {
	const onHost, null = `"OS-EXT-SRV-ATTR:host": "one", `, `, "OS-SRV-USG:launched_at": null`
	in := func(state string) string { return onHost + `"OS-EXT-STS:vm_state": "` + state + `"` }
	for fields, want := range map[string]bool{
		in("building") + null: true,
		in("error") + null:    true,
		in("error") + null + `, "OS-EXT-STS:power_state": 4`:                     true,
		in("error") + `, "OS-SRV-USG:launched_at": "2026-03-01T03:00:10.000000"`: false,
		in("error"): false, // the field is hidden
		in("error") + null + `, "OS-EXT-STS:power_state": 1`: false,
		in("active") + null:          false,
		in("stopped") + null:         false,
		`"status": "UNKNOWN"`:        false, // its cell is down
		`"status": "UNKNOWN"` + null: false,
	} {
		got, err := newCloud(t, says(`{"server": {"id": "a", `+fields+`}}`)).client().Server(t.Context(), "a")
		if err != nil || got.NeverRan != want {
			t.Errorf("%s: NeverRan: got %v, want %v (%v)", fields, got.NeverRan, want, err)
		}
	}
}
