package nova

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestNovaIsToldNothingThatTakesAnOperatorsDisableAway(t *testing.T) {
	const reason = "nova-evac gen=2"
	for _, c := range []struct {
		name    string
		service Service
		disable string
		needed  bool
	}{
		{"a service that is up is disabled too", Service{Enabled: true}, reason, true},
		{"one that was forced down and enabled is disabled", Service{Enabled: true, ForcedDown: true}, reason, true},
		{"a reason of ours is renewed", Service{DisabledReason: "nova-evac gen=1", ForcedDown: true}, reason, true},
		{"a reason of ours stays that is right, where forced_down was cleared", Service{DisabledReason: reason}, "", true},
		{"an operator's disable stays", Service{DisabledReason: "bad DIMM"}, "bad DIMM [nova-evac gen=2]", true},
		{"a disable without a reason stays", Service{}, "[nova-evac gen=2]", true},
		{"an appended marker is renewed", Service{DisabledReason: "x [nova-evac gen=1]"}, "x [nova-evac gen=2]", true},
		{"nova-compute's own reason is replaced", Service{DisabledReason: "AUTO: lost"}, reason, true},
		{"so it is with a marker of 0.3.0", Service{DisabledReason: "AUTO: lost [nova-evac gen=2]", ForcedDown: true}, reason, true},
		{"Nova knows it all", Service{DisabledReason: reason, ForcedDown: true}, "", false},
		{"Nova knows it, and the disable is an operator's", Service{DisabledReason: "bad DIMM [nova-evac gen=2]", ForcedDown: true}, "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if disable, needed := c.service.ForceDownUpdate(reason); disable != c.disable || needed != c.needed {
				t.Errorf("%q, %v", disable, needed)
			}
		})
	}
}

func TestWhoHasDisabledAService(t *testing.T) {
	for _, c := range []struct {
		reason                        string
		operator, nova, us, fenced    bool
		afterReturn, afterBeingForgot string // empty for a service without a marker
	}{
		{"", true, false, false, false, "", ""},
		{"bad DIMM", true, false, false, false, "", ""},
		{"AUTO:matic doors", true, false, false, false, "", ""},
		{"see AUTO: below", true, false, false, false, "", ""},
		{ReserveReason, true, false, false, false, "", ""},
		{DisownedReason, true, false, false, false, "", ""},
		{"bad DIMM [nova-evac gen=1]", true, false, false, true, "bad DIMM", "bad DIMM"},
		{"AUTO: lost", false, true, false, false, "", ""},
		{"AUTO: lost [nova-evac gen=1]", false, true, true, true, "AUTO: lost", DisownedReason},
		{"nova-evac gen=1", false, false, true, true, ReturnedReason, DisownedReason},
		{MasakariReason, false, false, true, true, ReturnedReason, DisownedReason},
		{ReturnedReason, false, false, true, false, ReturnedReason, DisownedReason},
	} {
		t.Run(c.reason, func(t *testing.T) {
			s := Service{DisabledReason: c.reason, ForcedDown: true}
			got := [...]bool{s.DisabledByOperator(), s.WhyDisabled() == ByNova, s.DisabledByUs(), s.Fenced(),
				s.MeantToBeEnabled()}
			if want := [...]bool{c.operator, c.nova, c.us, c.fenced, c.nova && !c.us}; got != want {
				t.Errorf("by an operator, by Nova, by us, fenced, meant to be enabled: %v, want %v", got, want)
			}
			if s.Marked() != (c.afterReturn != "") {
				t.Fatalf("marked: %v", s.Marked())
			}
			if !s.Marked() {
				return
			}
			returned, forgotten := *s.Unmarked().DisabledReason, *s.Disowned().DisabledReason
			if returned != c.afterReturn || forgotten != c.afterBeingForgot {
				t.Errorf("after its return: %q; forgotten: %q", returned, forgotten)
			}
			if _, restored := (Service{DisabledReason: returned, ForcedDown: true}).FencingMarker(); restored {
				t.Errorf("a record would be restored from %q", returned)
			}
		})
	}
}

// The CIB can lose a record whose owner has died with requests under way.
func TestTheHookLeavesAClaimInNovaThatTheRecordHasLost(t *testing.T) {
	fenced := record.NovaMarker{Gen: 1, ID: "new"}
	claimed := fenced
	claimed.Claim = "ctl1/1"
	for _, c := range []struct {
		name    string
		told    string
		down    bool
		record  record.NovaMarker
		disable string
		needed  bool
	}{
		{"the record has lost it", "nova-evac gen=1 id=old claim=ctl1/1", true, fenced, "", false},
		{"the record has lost it, and forced_down was cleared", "nova-evac gen=1 id=old claim=ctl1/1", false, fenced, "", true},
		{"the record has it", "nova-evac gen=1 id=old claim=ctl1/1", true, claimed, claimed.DisabledReason(), true},
		{"nobody had claimed the host", "nova-evac gen=1 id=old", true, fenced, fenced.DisabledReason(), true},
		{"an operator's disable stays", "bad DIMM", false, fenced, "bad DIMM [nova-evac gen=1 id=new since=0001-01-01T00:00:00Z]", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			disable, needed := Service{DisabledReason: c.told, ForcedDown: c.down}.HookUpdate(c.record)
			if disable != c.disable || needed != c.needed {
				t.Errorf("%q, %v", disable, needed)
			}
		})
	}
}
