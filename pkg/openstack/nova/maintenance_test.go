package nova

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestWhatAMaintenanceChangesInNova(t *testing.T) {
	marker := record.NovaMarker{Gen: 1, ID: "dgr3yvgc6io0", Since: time.Now(), FencedAt: time.Now(),
		Claim: "controller-2.example.org/mmy7f3k1/1048576"}.DisabledReason()
	appended, fits := record.AppendMarker(MaintenanceReason, marker)
	if !fits {
		t.Fatal("the reason leaves no room for a marker")
	}
	for name, c := range map[string]struct {
		service         Service
		begin, end, own bool
	}{
		"enabled":                     {Service{Enabled: true}, true, false, false},
		"disabled by nova-compute":    {Service{DisabledReason: AutoPrefix + "Connection to libvirt lost"}, true, false, false},
		"in maintenance":              {Service{DisabledReason: MaintenanceReason}, false, true, true},
		"and fenced":                  {Service{DisabledReason: appended, ForcedDown: true}, false, false, true},
		"and on its way back":         {Service{DisabledReason: appended}, false, false, true},
		"and forced down":             {Service{DisabledReason: MaintenanceReason, ForcedDown: true}, false, false, true},
		"forced down":                 {Service{Enabled: true, ForcedDown: true}, false, false, false},
		"fenced":                      {Service{DisabledReason: marker, ForcedDown: true}, false, false, false},
		"disabled by an operator":     {Service{DisabledReason: "new disks"}, false, false, false},
		"who has extended our reason": {Service{DisabledReason: MaintenanceReason + ", keep it off"}, false, false, false},
		"or has given none":           {Service{}, false, false, false},
		"reserved":                    {Service{DisabledReason: ReserveReason}, false, false, false},
		"its cell is down":            {Service{Partial: true}, false, false, false},
	} {
		s := c.service
		begin, end, own := s.MayReplace(BeginMaintenance), s.MayEnable(EndMaintenance), s.WhyDisabled() == ForMaintenance
		if begin != c.begin || end != c.end || own != c.own {
			t.Errorf("%s: disable: %v, enable: %v, ours: %v", name, begin, end, own)
		}
	}
	s := Service{DisabledReason: MaintenanceReason}
	if _, isMarker := record.ParseMarker(MaintenanceReason); isMarker || s.Marked() || !s.DisabledByOperator() {
		t.Error("the reason does not count as an operator's")
	}
	if forgotten := (Service{DisabledReason: appended}).Disowned(); *forgotten.DisabledReason != DisownedReason {
		t.Errorf("a forgotten host gets the reason %q, with which --end would enable it", *forgotten.DisabledReason)
	}
}
