package chaos

import "testing"

func TestScenariosExhaustLibvirtWhenAGuardIsOff(t *testing.T) {
	expectGuardsMatter(t, []guardedStory{{"qemus-stop", guards{noOccupiedDomains: true}, "keep a worker of libvirt"}})
}
