package chaos

import "testing"

func TestScenariosOfMovedInstancesFailWhenAGuardIsOff(t *testing.T) {
	expectGuardsMatter(t, []guardedStory{
		{"disks-moved-and-shelved", guards{noRebuilder: true}, "a critical alert has fired"},
		{"disks-moved-rebuilder-loses-mount", guards{noRebuilder: true}, "the last copy of its data is deleted"},
		{"disks-moved-next-host-loses-mount", guards{noOldFiles: true}, "the last copy of its data is deleted"},
	})
}
