package status

import "testing"

func TestAMissingChoiceHidesNoFaultOfTheHost(t *testing.T) {
	disks := Host{Host: "a", Phase: Unprotected, Cause: LocalDisksNotChosen}
	network := Host{Host: "a", Phase: Unprotected, Cause: NoNetwork}
	for _, known := range [][]Host{{disks, network}, {network, disks}} {
		if got := WithUnprotected(nil, known); len(got) != 1 || got[0].Cause != NoNetwork {
			t.Errorf("%s, then %s: got %+v, want only the cause %s", known[0].Cause, known[1].Cause, got, NoNetwork)
		}
	}
}
