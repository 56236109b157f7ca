package nova

import (
	"slices"
	"testing"
	"time"
)

func TestPendingActions(t *testing.T) {
	done := func(name, host string) ActionEvent {
		return ActionEvent{Name: name, Host: host, Finished: time.Unix(1, 0), Result: "Success"}
	}
	conductor, prepared := done("conductor_migrate_server", "ctl1"), done("compute_prep_resize", "b")
	copied, reverted := done("compute_resize_instance", "a"), done("compute_revert_resize", "b")
	noHost := ActionEvent{Name: "conductor_migrate_server", Finished: time.Unix(1, 0), Result: "Error"}
	for _, c := range []struct {
		name, action, host string
		events             []ActionEvent
		pending            bool
	}{
		{"queued", "stop", "a", nil, true},
		{"begun", "stop", "a", []ActionEvent{{Name: "compute_stop_instance", Host: "a"}}, false},
		{"queued", "detach_volume", "a", nil, true},
		{"of a shelved instance", "detach_volume", "a", []ActionEvent{done("api_detach_volume", "ctl1")}, false},
		{"queued at the source", "migrate", "a", []ActionEvent{prepared, conductor}, true},
		{"queued at the source", "resize", "a", []ActionEvent{prepared, conductor}, true},
		{"queued at the destination", "resize", "b", []ActionEvent{copied, prepared, conductor}, true},
		{"interrupted", "resize", "a", []ActionEvent{{Name: "compute_resize_instance", Host: "a"}, prepared}, false},
		{"finished", "resize", "b", []ActionEvent{done("compute_finish_resize", "b"), copied, prepared}, false},
		{"without a destination", "resize", "a", []ActionEvent{noHost}, false},
		{"queued at the source", "revertResize", "a", []ActionEvent{reverted}, true},
		{"finished", "revertResize", "a", []ActionEvent{done("compute_finish_revert_resize", "a"), reverted}, false},
	} {
		t.Run(c.action+"/"+c.name, func(t *testing.T) {
			log := ActionLog{[]Action{{Name: c.action}}, func(int) ([]ActionEvent, error) { return c.events, nil }}
			if found, err := log.PendingActions(c.host); err != nil || (len(found) == 1) != c.pending {
				t.Errorf("PendingActions: %v, %v", found, err)
			}
			if waits, err := log.AwaitsCompute(c.action); err != nil || waits != c.pending {
				t.Errorf("AwaitsCompute: %v, %v", waits, err)
			}
		})
	}
}

func TestLocksCostNoRequest(t *testing.T) {
	actions := append(slices.Repeat([]Action{{Name: "unlock"}, {Name: "lock"}}, 100), Action{Name: "stop"})
	requests := 0
	found, err := ActionLog{actions, func(int) ([]ActionEvent, error) { requests++; return nil, nil }}.PendingActions("a")
	if err != nil || len(found) != 1 || requests != 1 {
		t.Errorf("%v, %v after %d requests", found, err, requests)
	}
}

// The task of an evacuation is also rebuilding, and must not be taken for that of an older request.
func TestAwaitsComputeEndsWithAnEvacuation(t *testing.T) {
	log := ActionLog{[]Action{{Name: "evacuate"}, {Name: "rebuild"}}, func(int) ([]ActionEvent, error) { return nil, nil }}
	if waits, err := log.AwaitsCompute("rebuild"); waits || err != nil {
		t.Errorf("%v, %v", waits, err)
	}
}
