package chaos

import "testing"

func TestScenariosWaitForABlindOwnerWhenAGuardIsOff(t *testing.T) {
	expectGuardsMatter(t, []guardedStory{{"silence-blind-supervisor", guards{noEarshot: true}, "want it to run on"}})
}
