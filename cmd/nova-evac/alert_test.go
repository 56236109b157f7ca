package main

import (
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
)

// TestAnAlertOfAFencingIsToldFromOthers: after such an alert the supervisor reads the fencing history.
func TestAnAlertOfAFencingIsToldFromOthers(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("state_dir", dir)
	told := make(chan control.Notice)
	go func() { _ = control.Listen(t.Context(), dir, func(n control.Notice) { told <- n }) }()
	for err := control.ErrNotRunning; errors.Is(err, control.ErrNotRunning); {
		err = control.Notify(t.Context(), dir, control.Recorded)
	}
	<-told
	for kind, want := range map[string]control.Notice{"fencing": control.FencingEnded, "node": control.Alerted, "resource": control.Alerted} {
		t.Setenv("CRM_alert_kind", kind)
		if code := runAlert(t.Context()); code != exitDone {
			t.Fatalf("%s: exit code %d", kind, code)
		}
		if got := <-told; got != want {
			t.Errorf("%s: %c", kind, got)
		}
	}
}
