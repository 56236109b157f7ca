package promise

import (
	"regexp"
	"testing"
)

func TestTheManualStatesEachTime(t *testing.T) {
	t.Chdir("..") // as deep as the labs' packages
	unit := regexp.MustCompile(`\d s\b|seconds|min`)
	for _, p := range []Time{PowerLoss, Hang, ThreeHang, PulledPlug, Hyperconverged, Blackout, GuestCrash, PowerOn,
		SilenceAlert, StorageAlert, PowerCutRecord, PanicRecord} {
		if stated, err := p.stated(); err != nil || !unit.MatchString(stated) {
			t.Errorf("%s: the manual states %q, and the error is %v", p.what, stated, err)
		}
	}
}
