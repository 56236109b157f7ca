package facts

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

func TestWhatTheAnswersOfAFencedHostProve(t *testing.T) {
	on, silent := cluster.Reachable, cluster.Unreachable
	for _, c := range []struct {
		name             string
		back             record.PowerSeen
		answers          []cluster.ProbeResult // one every 5 seconds, since it was fenced
		wasOff, neverOff bool
	}{
		{"nobody has asked it", record.PowerOff, nil, false, true},
		{"it has answered ever since", record.PowerOff, []cluster.ProbeResult{on, on, on}, false, true},
		{"one answer was lost", record.PowerOff, []cluster.ProbeResult{on, silent, on}, false, true},
		{"it went off", record.PowerOff, []cluster.ProbeResult{on, silent, silent, silent}, true, false},
		{"it was off, and is on again", record.PowerOn, []cluster.ProbeResult{silent, silent, silent, on}, true, false},
		{"it is on by its record, and nobody has asked it", record.PowerOn, nil, false, false},
	} {
		m := newProbeHistory()
		r := record.Record{Host: "compute-1", Gen: 1, Power: c.back}
		for n, answer := range c.answers {
			now := time.Unix(0, 0).Add(time.Duration(n) * WatchInterval)
			m.observe(r.Host, answer, now)
			m.ObserveFenced(r, answer.On(), m.IsOff(r.Host, now), n < 3, now)
		}
		if m.WasOff(r) != c.wasOff || m.NeverOff(r) != c.neverOff {
			t.Errorf("%s: was off %v, was never off %v", c.name, m.WasOff(r), m.NeverOff(r))
		}
	}
}

func TestProbesThatFailTogetherCountOnce(t *testing.T) {
	for gap, off := range map[time.Duration]bool{0: false, probeSpacing / 2: false, probeSpacing: true} {
		m, now := newProbeHistory(), time.Unix(0, 0)
		for range cluster.MinProbes {
			now = now.Add(gap)
			m.observe("compute-1", cluster.Unreachable, now)
		}
		if m.IsOff("compute-1", now) != off {
			t.Errorf("probes %v apart: off is %v", gap, !off)
		}
	}
}

// Its record may be lost, and nothing else tells whether it was off.
func TestAHostThatIsDownInNovaAndHasNoRecordMayRun(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	f := &Facts{Cache: newRecordCache(), Cluster: &cluster.Power{}}
	f.Now = func() time.Time { return now }
	f.Views.view = cluster.View{Nodes: map[string]cluster.Node{"compute-1": {Remote: true}, "ctl1": {}}}
	down := func(host, claim string, at time.Time) nova.Service {
		return nova.Service{Host: host, ForcedDown: true, DisabledReason: record.NovaMarker{Gen: 1, FencedAt: at, Claim: claim}.DisabledReason()}
	}
	long, lately := now.Add(-time.Hour), now.Add(-10*time.Second)
	for _, c := range []struct {
		name    string
		service nova.Service
		may     bool
	}{
		{"it is a node of this cluster", down("compute-1", "", long), true},
		{"a controller of this cluster evacuates it", down("x", "ctl1/a", long), true},
		{"another cluster evacuates it", down("rack-1", "rackctl1/a", long), false},
		{"another cluster has just fenced it", down("rack-1", "rackctl1/a", lately), true},
		{"an operator has forced it down", nova.Service{Host: "compute-1", ForcedDown: true, DisabledReason: "broken"}, false},
	} {
		may := f.MaybeRunning(hostname.Directory{Services: []nova.Service{c.service}})[c.service.Host]
		if may != c.may {
			t.Errorf("%s: %v", c.name, may)
		}
	}
}

func TestProbesOfAReturnedHostAreForgotten(t *testing.T) {
	m, t0 := newProbeHistory(), time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	gone, other := record.NewlyFenced("compute-1", "", record.Stamp{At: t0}), record.NewlyFenced("compute-2", "", record.Stamp{At: t0})
	m.ObserveFenced(gone, false, true, false, t0)
	m.ObserveFenced(other, false, true, false, t0)
	if m.Forget([]record.Stored{{Record: gone}}); m.WasOff(gone) || !m.WasOff(other) {
		t.Errorf("%v", m.off)
	}
}
