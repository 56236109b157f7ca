package chaos

import "testing"

func TestScenariosMissAWrongBMCWhenAGuardIsOff(t *testing.T) {
	const missed = "does not page for the BMC"
	expectGuardsMatter(t, []guardedStory{
		{"bmc-address-taken", guards{noBMCProof: true}, missed},
		{"bmc-device-edited", guards{noDeviceChanges: true}, missed},
		{"bmc-device-edited", guards{noBMCNote: true}, missed},
	})
}
