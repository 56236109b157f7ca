package chaos

import "testing"

func TestScenariosReportAHostAsDeadWhenAGuardIsOff(t *testing.T) {
	expectGuardsMatter(t, []guardedStory{
		{"lost-network", guards{noDetectionEvidence: true}, "as dead, which runs"},
		{"trial", guards{noDetectionVetoes: true}, "as dead, despite a veto"},
	})
}
