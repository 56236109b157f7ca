package lifecycle

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestMaintenanceSilencesOnlyWhatDelaysAReturn(t *testing.T) {
	booted, _ := record.NewlyFenced("c1", "", record.Stamp{At: t0}).Finished(t0).WithPowerSeen(record.PowerOn, t0)
	for name, c := range map[string]struct {
		power      record.PowerSeen
		cause      blocker
		isSilenced bool
	}{
		"not online":           {record.PowerOn, notMember("c1", true), true},
		"a queued request":     {record.PowerOn, record.PurgeMessage("c1", "c1", "A reboot is queued."), true},
		"open evacuations":     {record.PowerOn, evacuationsOpen("c1", record.PowerOn, []string{"a"}), true},
		"guests may run twice": {record.ComputeRunning, evacuationsOpen("c1", record.ComputeRunning, []string{"a"}), false},
		"an unproven disk":     {record.PowerOn, blocker{Reason: record.ReasonDiskUnproven, Problem: "No disk."}, false},
	} {
		for _, inMaintenance := range []bool{true, false} {
			h := State{Record: booted, Now: t0, Disarmed: []record.Disarmed{{Host: "c1", Parks: inMaintenance}}}
			h.Power = c.power
			s := h.wait(c.cause).Next.Status
			isSilent := s.Reason == record.ReasonMaintenance && s.Urgency == record.Deferred && s.Timeout == 0
			if want := c.isSilenced && inMaintenance; isSilent != want {
				t.Errorf("%s, in maintenance: %v: got %q, want it silenced: %v", name, inMaintenance, s, want)
			}
		}
	}
}

func TestConfirmationOverrulesOnlyAMaintenance(t *testing.T) {
	maintenance, all := record.Disarmed{Host: "c1", Parks: true}, record.Disarmed{Host: record.AllHosts}
	for name, c := range map[string]struct {
		found   record.PowerFound
		windows []record.Disarmed
		want    bool
	}{
		"confirmed":                         {record.ConfirmedOff, []record.Disarmed{maintenance}, false},
		"a member's plug was pulled":        {record.FoundOff, []record.Disarmed{maintenance}, true},
		"confirmed, and all hosts disarmed": {record.ConfirmedOff, []record.Disarmed{all, maintenance}, true},
	} {
		if got := !WhyPostponed(c.windows, record.Record{Host: "c1", Found: c.found}, "").IsZero(); got != c.want {
			t.Errorf("%s: postponed: got %v, want %v", name, got, c.want)
		}
	}
}

// The technician switches a machine without the gate off, and ends its maintenance at once.
func TestPowerOnRequestOutlastsTheLastHeartbeats(t *testing.T) {
	booted, _ := record.NewlyFenced("c1", "", record.Stamp{At: t0}).Finished(t0).WithPowerSeen(record.PowerOn, t0)
	for _, isOnline := range []bool{false, true} {
		h := State{Record: booted.AskingForPowerOn(), Now: t0, ComputeAlive: true}
		h.View.Nodes = map[string]cluster.Node{"c1": {Remote: true, Online: isOnline}}
		if got := h.wait(manualAdmit("c1")).Next.IsPowerOnAsked(); got == isOnline {
			t.Errorf("online: %v: the request is kept: %v", isOnline, got)
		}
	}
}
