package lifesign

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
)

var epoch = time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)

func at(second int) time.Time { return epoch.Add(time.Duration(second) * time.Second) }

// reading has its time and its mark in seconds since the claim.
type reading struct {
	at, mark int
	isSilent bool
}

const silent, ordinary = true, false

// still returns a reading of one mark every five seconds.
func still(from, to, mark int, isSilent bool) (all []reading) {
	for second := from; second <= to; second += 5 {
		all = append(all, reading{second, mark, isSilent})
	}
	return all
}

func trailOf(readings []reading) (t trail) {
	hasClaim := false
	for _, r := range readings {
		if r.at >= 0 && !hasClaim {
			t.sinceClaim, hasClaim = sinceClaim{}, true
		}
		t = t.after(instancemonitor.DiskAnswer{Mark: at(r.mark), MarkInSilence: r.isSilent}, at(r.at))
	}
	if !hasClaim {
		t.sinceClaim = sinceClaim{}
	}
	t.sinceClaim.began = epoch
	return t
}

func TestRulesJudgeEachClaim(t *testing.T) {
	type byClaim struct{ fenced, declared, proven Verdict }
	var none byClaim
	waits, refuted := byClaim{MayWrite, MayWrite, NoObjection}, byClaim{Writes, Writes, Writes}
	allWait := byClaim{MayWrite, MayWrite, MayWrite}
	advancing := []reading{{0, 0, silent}, {2, 2, silent}, {4, 4, silent}}
	for _, c := range []struct {
		name     string
		readings []reading
		now      int
		want     byClaim
	}{
		{"no reading yet", nil, 59, byClaim{Unread, Unread, NoObjection}},
		{"no reading for a minute", nil, 60, none},
		{"only a reading from before the claim", []reading{{-1, -200, ordinary}}, 0, byClaim{Unread, Unread, NoObjection}},

		{"a crash long ago", []reading{{0, -90, ordinary}}, 0, none},
		{"a crash just now", []reading{{0, -89, ordinary}}, 0, byClaim{declared: MayWrite}},
		{"a crash, and a clock that is ahead", still(0, 90, 600, ordinary), 90, none},
		{"a crash, and a last mark read late", []reading{{0, -300, ordinary}, {2, -240, ordinary}}, 2,
			byClaim{declared: MayWrite}},

		{"a silent mark", []reading{{0, -3, silent}}, 14, allWait},
		{"it is not read for 15 s", []reading{{0, -3, silent}}, 15, waits},
		{"it stands still for 15 s", still(0, 15, -1, silent), 15, waits},
		{"a silent mark, and another read late", []reading{{-5, -9, silent}, {0, -3, silent}, {2, -1, silent}}, 2, allWait},
		{"it stands still for 55 s", still(0, 55, -1, silent), 59, waits},
		{"it stands still for a minute", still(0, 60, -1, silent), 60, none},
		{"it has stood still before the claim", still(-60, 0, -70, silent), 0, none},
		{"it advances after its standstill", append(still(0, 60, -1, silent), reading{65, 64, silent}), 65, allWait},
		{"the storage hangs for 59 s", []reading{{0, -1, silent}}, 59, waits},
		{"the storage hangs for a minute", []reading{{0, -1, silent}}, 60, none},
		{"the storage answers again", []reading{{0, -1, silent}, {100, -1, silent}}, 100, waits},
		{"a neighbour of 0.9.0 reads it too", []reading{{0, -1, silent}, {2, -1, ordinary}}, 2, allWait},
		{"a copy of the storage is read", append(advancing[:1:1], still(5, 55, -9000, ordinary)...), 55, waits},
		{"the host was reached, and crashed", []reading{{-200, -201, silent}, {0, -195, ordinary}}, 0,
			byClaim{declared: MayWrite}},

		{"two advances", advancing, 4, refuted},
		{"two advances, and then no answer", advancing, 3600, refuted},
		{"two advances, and a stall of 55 s", append(advancing[:3:3], still(9, 59, 4, silent)...), 59, refuted},
		{"two advances, and a standstill", append(advancing[:3:3], still(9, 64, 4, silent)...), 64, none},

		{"two ordinary advances before the claim", []reading{{-130, -130, ordinary}, {-70, -70, ordinary},
			{-10, -10, ordinary}, {0, -10, ordinary}}, 0, waits},
		{"two ordinary advances since", []reading{{0, -10, ordinary}, {50, 50, ordinary}, {110, 110, ordinary}}, 110, refuted},
		{"their standstill is longer", append([]reading{{0, -10, ordinary}, {50, 50, ordinary}},
			still(110, 195, 110, ordinary)...), 195, refuted},
	} {
		verdict := func(claim Claim) Verdict { return decide(facts{trailOf(c.readings), claim, at(c.now)}) }
		if got := (byClaim{verdict(Fenced), verdict(Declared), verdict(CutByProvenBMC)}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestClaimCountsAProvenBMCOnlyIfThatHasSwitchedTheHost(t *testing.T) {
	for found, want := range map[record.PowerFound][2]Claim{
		record.FoundUnknown: {Fenced, Fenced},
		record.FoundOn:      {Fenced, CutByProvenBMC},
		record.FoundOff:     {Fenced, CutByProvenBMC},
		record.ConfirmedOff: {Declared, Declared},
	} {
		if got := [2]Claim{ClaimOf(found, false), ClaimOf(found, true)}; got != want {
			t.Errorf("found=%s: got %v without and with a proven BMC, want %v", found, got, want)
		}
	}
}

func TestLastWriteNeedsAnAdvanceInTheSilence(t *testing.T) {
	advance := []reading{{0, 0, silent}, {5, 4, silent}}
	for _, c := range []struct {
		name     string
		readings []reading
		now      int
		want     Write
	}{
		{"one silent mark", still(0, 10, 0, silent), 10, Write{}},
		{"one ordinary advance", []reading{{0, -60, ordinary}, {5, 0, ordinary}}, 5, Write{}},
		{"two", []reading{{0, -60, ordinary}, {5, 0, ordinary}, {60, 60, ordinary}}, 60, Write{at(60), true}},
		{"a silent advance", advance, 64, Write{at(5), true}},
		{"no reading since", advance, 65, Write{at(5), false}},
		{"a standstill since", append(advance[:2:2], still(10, 65, 4, silent)...), 65, Write{at(5), false}},
	} {
		if got := trailOf(c.readings).lastWrite(at(c.now)); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// A standstill that is no longer than the pause between two marks would take a living host for stopped.
func TestTiming(t *testing.T) {
	if silentStandstill <= instancemonitor.SlowSilentMarkInterval+instancemonitor.LookTimeout+usualPause {
		t.Error("the standstill of a silent mark does not cover a slow one")
	}
	if provenStandstill <= instancemonitor.SlowSilentMarkInterval+holdPause {
		t.Error("the standstill after a proven cut does not cover a slow mark")
	}
	if ordinaryStandstill <= instancemonitor.MarkInterval+instancemonitor.LookTimeout+usualPause {
		t.Error("the standstill of an ordinary mark does not cover a slow one")
	}
}
