package silence

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
)

func TestVerdictsAreSharedWithRelease060(t *testing.T) {
	const older = "silent 1 true 7 9"
	v := Verdict{SparedSilent, cluster.ReportedOn, true, time.Unix(7, 0).UTC(), time.Unix(9, 0).UTC()}
	parse := func(value string) Verdict { return ParseVerdicts(map[string]string{"n1": value})["n1"] }
	if got := parse(older); got != v {
		t.Errorf("%q is read as %+v", older, got)
	}
	for _, v.Outcome = range []Outcome{SparedSilent, SparedAlive, SparedNoDevice} {
		if got := parse(v.String()); got != v || !strings.HasPrefix(v.String(), older+" ") {
			t.Errorf("%q is read as %+v", v, got)
		}
	}
}
