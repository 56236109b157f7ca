package lifecycle

import (
	"maps"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// Each way to a start of nova-compute is open without a lacking proof, and closed with one.
func TestNoComputeStartsWhileAProofIsLacking(t *testing.T) {
	on := func(h *State) { h.Record, _ = h.WithPowerSeen(record.PowerOn, t0) }
	requesting := func(request record.OperatorRequest) func(*State) { return func(h *State) { h.Request = request } }
	isAction := func(a Action) func(Step) bool { return func(s Step) bool { return s.Action == a } }
	done := nova.Migration{Instance: "a", Source: "compute-1", Status: nova.StatusDone}
	for name, c := range map[string]struct {
		known  func(*State)
		facts  map[Query]Result
		starts func(Step) bool
	}{
		"a power-on":        {func(*State) {}, nil, isAction(PowerOn)},
		"an admit":          {requesting(record.RequestAdmit), nil, isAction(PowerOn)},
		"a forget":          {requesting(record.RequestForget), nil, isAction(Forget)},
		"a waiting gate":    {on, map[Query]Result{QueryGate: {OK: true}}, isAction(ReleaseGate)},
		"a host of no node": {func(h *State) { h.View.Nodes = nil }, nil, isAction(ReleaseGate)},
		"advice to press the button": {func(h *State) { h.Settings.KeepOff = true }, nil,
			func(s Step) bool { return s.Next.Status.Reason == record.ReasonPowerOn }},
		"a held host that was booted": {func(h *State) { on(h); h.Hold = record.HeldByOperator },
			map[Query]Result{QueryGate: {OK: true}}, isAction(ReleaseGate)},
		"a second power-on": {func(h *State) {
			on(h)
			h.Now, h.RecordedOnAt, h.UnreachableSince = t0.Add(6*time.Minute), t0, t0
		}, nil, isAction(PowerOn)},
		"the end of forced_down": {func(h *State) { on(h); h.Unreleased = false },
			map[Query]Result{QueryComputeOverdue: {OK: true}}, isAction(ClearForcedDown)},
		"a restart": {func(h *State) { on(h); h.ComputeAlive, h.ComputeProven = true, true }, map[Query]Result{
			QueryRestartWatch: {OK: true},
			QueryEvacuations:  {Evacuations: []nova.Migration{done}},
		}, func(s Step) bool { return s.Next.Restart.Number > 0 }},
	} {
		decideWith := func(facts map[Query]Result, isCellDown bool) Step {
			h := State{
				Record: record.NewlyFenced("compute-1", "", record.Stamp{At: t0}).Finished(t0),
				Self:   "ctl1", HasPower: true, Now: t0, FencedAt: t0, Ownership: Ownership{State: Claimable},
				View: cluster.View{Quorum: true,
					Nodes: map[string]cluster.Node{"compute-1": {Online: true, Remote: true}}},
				Match: hostname.Match{State: hostname.Unique,
					Service: nova.Service{Host: "compute-1", ForcedDown: true, Partial: isCellDown,
						DisabledReason: record.ReasonPrefix}},
			}
			c.known(&h)
			maps.Copy(facts, c.facts)
			s, _ := decided(h, facts)
			return s
		}
		decide := func(proofs Result, isCellDown bool) Step {
			return decideWith(map[Query]Result{QueryUnprovenDisks: proofs}, isCellDown)
		}
		if s := decide(Result{OK: true}, false); !c.starts(s) {
			t.Errorf("%s, with all proofs: got action %d, %s", name, s.Action, s.Next.Encode())
		}
		if s := decide(Result{OK: true}, true); c.starts(s) {
			t.Errorf("%s: it goes ahead while Nova cannot list the evacuations", name)
		}
		lapsed := Result{OK: true, Unproven: []verify.Result{{Instance: "a", Proof: disks.ProofMissing}}}
		s := decideWith(map[Query]Result{QueryUnprovenDisks: {OK: true}, QueryLapsedProofs: lapsed}, false)
		// That advice may stand for months. The hosts are asked again when the gate waits.
		if c.starts(s) && s.Next.Status.Reason != record.ReasonPowerOn {
			t.Errorf("%s: it goes ahead although a proof has lapsed", name)
		}
		for proof, want := range map[disks.Proof]record.Urgency{
			disks.ProofAwaited: record.NoAction, disks.ProofUnanswered: record.ActionRequired,
			disks.ProofMissing: record.ActionRequired,
		} {
			s := decide(Result{OK: true, Unproven: []verify.Result{{Instance: "a", Proof: proof}}}, false)
			got := s.Next.Status
			if c.starts(s) || s.Action != Write || got.Reason != record.ReasonDiskUnproven || got.Urgency != want ||
				s.Next.Request != "" {
				t.Errorf("%s, with a proof that is %s: got action %d, %s", name, proof, s.Action, s.Next.Encode())
			}
		}
	}
}
