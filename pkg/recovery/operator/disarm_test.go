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

func TestDisarmGivesATrialNoEnd(t *testing.T) {
	windows := store.File{Path: t.TempDir() + "/records"}
	if err := windows.Disarm(t.Context(), record.NewTrial(time.Now(), "ctl1")); err != nil {
		t.Fatal(err)
	}
	window := record.Disarmed{At: time.Now(), Until: time.Now().Add(time.Hour), Reason: "switches"}
	ofAll := Disarm(t.Context(), windows, window, []string{record.AllHosts}, func(string, []string) {})
	ofOne := Disarm(t.Context(), windows, window, []string{host}, func(string, []string) {})
	stored, _ := windows.Disarmed(t.Context())
	if ofAll == nil || ofOne != nil || len(stored) != 2 || !stored[0].IsTrial() {
		t.Errorf("got %v for all, %v for one host, and the windows %+v", ofAll, ofOne, stored)
	}
}
