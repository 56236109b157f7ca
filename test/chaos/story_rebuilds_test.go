package chaos

import "testing"

func TestScenariosHoldAnEvacuationWhenAnOldFaultCounts(t *testing.T) {
	expectGuardsMatter(t, []guardedStory{
		{"old-fault-stuck-compute", guards{noOnlineHosts: true}, "vm-1 is waiting on compute-1"},
		{"old-fault-host-in-repair", guards{noFencingAge: true}, "vm-2 is waiting on compute-2"},
	})
}
