package operator

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestDisarmKeepsAMaintenance(t *testing.T) {
	windows := store.File{Path: t.TempDir() + "/records"}
	if err := windows.Disarm(t.Context(), record.Disarmed{Host: other, At: time.Now(), Parks: true}); err != nil {
		t.Fatal(err)
	}
	window := record.Disarmed{At: time.Now(), Until: time.Now().Add(time.Hour), Reason: "switches"}
	err := Disarm(t.Context(), windows, window, []string{host, other}, func(string, []string) {})
	stored, _ := windows.Disarmed(t.Context())
	if err == nil || len(stored) != 1 || !stored[0].Parks {
		t.Errorf("got %v and the windows %+v, want a refusal and only the maintenance", err, stored)
	}
}
