package status

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// Each kind of entry is paired with each later one, for the same host.
func TestBuildListsAHostOnceWithItsFirstEntry(t *testing.T) {
	const host = "compute-1"
	known := func(phase record.Phase, cause Cause) func(*Sources) {
		return func(s *Sources) { s.Known = append(s.Known, Host{Host: host, Phase: phase, Cause: cause}) }
	}
	kinds := []struct {
		phase record.Phase
		cause Cause
		add   func(*Sources)
	}{
		{record.Evacuating, "", func(s *Sources) {
			s.Records = []record.Stored{{Host: host, Gen: 1, Phase: record.Evacuating}}
		}},
		{Unfenced, FencingFailed, known(Unfenced, FencingFailed)},
		{Asked, "", func(s *Sources) { s.Asked = []Host{{Host: host, Phase: Asked}} }},
		{Disarmed, "", func(s *Sources) { s.Disarmed = []record.Disarmed{{Host: host}} }},
		{Guests, Crashed, known(Guests, Crashed)},
		{Unprotected, NoHook, known(Unprotected, NoHook)},
		{Draining, "", func(s *Sources) { s.Census = &Census{Draining: []string{host}} }},
		{Verifying, "", func(s *Sources) {
			s.Verifications = []verify.Verification{{Host: host, Results: []verify.Result{starting}}}
		}},
		{Unprotected, Unstable, known(Unprotected, Unstable)},
		{Unprotected, NotMonitored, func(s *Sources) { s.Controllers.WithoutPacemaker = []string{host} }},
	}
	for n, first := range kinds {
		for _, later := range append(slices.Clone(kinds[n+1:]), first) {
			var s Sources
			later.add(&s)
			first.add(&s)
			before := slices.Clone(s.Known)
			got := Build(s).Hosts
			want := first
			if first.phase == Verifying && later.cause == NotMonitored { // a verification hides no fault
				want = later
			}
			if len(got) != 1 || got[0].Phase != want.phase || got[0].Cause != want.cause {
				t.Errorf("%s %s beside %s %s: got %+v, want only %s", first.phase, first.cause, later.phase,
					later.cause, got, want.phase)
			}
			if !reflect.DeepEqual(s.Known, before) {
				t.Errorf("%s beside %s: the supervisor's entries were modified", first.phase, later.phase)
			}
		}
		s := Sources{Known: []Host{{Host: host, Phase: Unprotected, Cause: WrongBMC, WaitingFor: "Wrong BMC."}}}
		first.add(&s)
		got := Build(s).Hosts
		if len(got) != 1 || got[0].Urgency != record.ActionRequired || !strings.Contains(got[0].WaitingFor, "Wrong BMC.") {
			t.Errorf("%s %s hides a wrong BMC: %+v", first.phase, first.cause, got)
		}
	}
}

func TestInstancesStayListedAsDownWhenTheirWindowEnds(t *testing.T) {
	census := &Census{Hosts: 2, Protected: 1, Maintenance: []string{"c1"}, Waiting: []Waiting{{Host: "c1", Node: "c1", Down: 3}}}
	for _, windows := range [][]record.Disarmed{{{Host: "c1"}}, nil} {
		if got := Build(Sources{Disarmed: windows, Census: census}).Headline(time.Now()); !strings.Contains(got, "3 instances of c1") {
			t.Errorf("with the windows %v: got %q, want the instances that are down", windows, got)
		}
	}
}
