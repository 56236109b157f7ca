package nova

import "testing"

func TestLastResizeFindsAMoveAcrossCellsByItsEvents(t *testing.T) {
	migrations := []Migration{{ID: 4, Evacuation: true}, {ID: 3, Live: true}, {ID: 2}, {ID: 1}}
	for event, want := range map[string]bool{
		"compute_finish_resize":                        false,
		"compute_finish_snapshot_based_resize_at_dest": true,
	} {
		events := [][]ActionEvent{nil, {{Name: event}}, {{Name: "compute_prep_snapshot_based_resize_at_source"}}}
		log := ActionLog{
			Actions: []Action{{Name: "lock"}, {Name: "migrate"}, {Name: "resize"}},
			Events:  func(n int) ([]ActionEvent, error) { return events[n], nil },
		}
		if got, err := log.LastResize(migrations); err != nil || got.ID != 2 || got.IsCrossCell != want {
			t.Errorf("%s: got %+v (%v), want record 2 with IsCrossCell %v", event, got, err, want)
		}
	}
}
