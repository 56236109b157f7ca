package verify

import (
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

func TestProverAlertsForAnAwaitedProofWhileNovaIsAway(t *testing.T) {
	away := errors.New("Nova does not answer")
	for name, c := range map[string]struct {
		proof     disks.Proof
		err       error
		lasts     time.Duration
		wantAlert bool
	}{
		"a short outage":  {disks.ProofAwaited, away, ProofTimeout - PollInterval, false},
		"a long outage":   {disks.ProofAwaited, away, ProofTimeout, true},
		"a proven disk":   {disks.Proven, away, time.Hour, false},
		"nobody is asked": {"", away, time.Hour, false},
		"Nova answers":    {disks.ProofAwaited, nil, time.Hour, false},
	} {
		began := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		now := began
		p := &Prover{Now: func() time.Time { return now }}
		v := Verification{Host: "c1", Results: []Result{{Evacuation: 1, Instance: "a", State: Working, Proof: c.proof}}}
		for ; now.Sub(began) <= c.lasts; now = now.Add(PollInterval) {
			p.NotePoll(v, c.err)
		}
		for _, found := range p.Found() {
			v = v.WithProofs(found)
		}
		if got := v.Results[0].PagesForDisk(); got != c.wantAlert {
			t.Errorf("%s: critical alert: got %t, want %t", name, got, c.wantAlert)
		}
	}
}

func TestProverCountsAnOutageOfNovaTowardsTheWaitForASilentHost(t *testing.T) {
	silent, doubtful := disks.Verdict{Proof: disks.ProofAwaited}, disks.Verdict{Proof: disks.ProofAwaited, IsInDoubt: true}
	for name, c := range map[string]struct {
		outage  time.Duration
		isOver  bool // a poll has succeeded before the arrival
		verdict disks.Verdict
		want    time.Duration
	}{
		"a short outage":    {time.Minute, false, silent, time.Minute},
		"a long outage":     {time.Hour, false, silent, leastProofTime},
		"an earlier outage": {time.Hour, true, silent, ProofTimeout},
		"a slow storage":    {time.Hour, false, doubtful, ProofTimeout},
	} {
		now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		p, v := &Prover{Now: func() time.Time { return now }}, Verification{Host: "c1"}
		p.NotePoll(v, errors.New("Nova does not answer"))
		now = now.Add(c.outage)
		if c.isOver {
			p.NotePoll(v, nil)
		}
		asked := now
		for p.timeVerdict(v.Host, Result{Evacuation: 1}, c.verdict) == disks.ProofAwaited {
			now = now.Add(time.Second)
		}
		if got := now.Sub(asked); got != c.want {
			t.Errorf("%s: the host has got %v, want %v", name, got, c.want)
		}
	}
}
