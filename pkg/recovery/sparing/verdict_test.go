package sparing

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func TestASparingForDisarmIsASparingToRelease090(t *testing.T) {
	v := Verdict{SparedDisarmed, cluster.ReportedOn, true, time.Unix(7, 0).UTC(), time.Unix(9, 0).UTC()}
	got := ParseVerdicts(map[string]string{"n1": v.String()})["n1"]
	if want := "silent 1 true 7 9 silent disarmed"; v.String() != want || got != v {
		t.Errorf("%q, want %q, is read as %+v", v, want, got)
	}
}

func TestVerdictsOfRelease080AreRead(t *testing.T) {
	v := Verdict{SparedSilent, cluster.ReportedOn, true, time.Unix(7, 0).UTC(), time.Unix(9, 0).UTC()}
	parse := func(value string) Verdict { return ParseVerdicts(map[string]string{"n1": value})["n1"] }
	for _, v.Outcome = range []Outcome{SparedSilent, SparedAlive, SparedNoDevice} {
		if got := parse(v.String()); got != v || parse("silent 1 true 7 9 "+string(v.Outcome)) != v {
			t.Errorf("%q is read as %+v", v, got)
		}
	}
}
