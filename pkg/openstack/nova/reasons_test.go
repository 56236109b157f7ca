package nova

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

// questions has everything that the program asks about a service's disabled_reason.
var questions = []struct {
	name   string
	answer func(Service) bool
}{
	{"by-operator", Service.DisabledByOperator},
	{"by-nova", isDisabled(ByNova)},
	{"by-us", Service.DisabledByUs},
	{"for-maintenance", isDisabled(ForMaintenance)},
	{"for-drain", isDisabled(ForDrain)},
	{"for-network", isDisabled(ForNetwork)},
	{"reserved", isDisabled(ForReserve, ForOperatorsReserve)},
	{"meant-enabled", Service.MeantToBeEnabled},
	{"in-use", Service.InUse},
	{"out-of-use", Service.TakenOutOfUse},
	{"veto", Service.HasVeto},
	{"marked", Service.Marked},
	{"fenced", Service.Fenced},
	{"out-of-service", Service.OutOfService},
	{"maintenance-replaces", mayReplace(BeginMaintenance)},
	{"drain-replaces", mayReplace(BeginDrain)},
	{"take-back-replaces", mayReplace(ResumeDrain)},
	{"RETURN-ENABLES", mayEnable(ReturnToService)},
	{"ADMIT-ENABLES", mayEnable(Admit)},
	{"NETWORK-ENABLES", mayEnable(NetworkIsBack)},
	{"RESERVE-ENABLES", mayEnable(UseReserve)},
	{"END-OF-MAINTENANCE-ENABLES", mayEnable(EndMaintenance)},
	{"END-OF-DRAIN-ENABLES", mayEnable(EndDrain)},
}

func isDisabled(reasons ...DisableReason) func(Service) bool {
	return func(s Service) bool { return slices.Contains(reasons, s.WhyDisabled()) }
}

func mayReplace(a Actor) func(Service) bool { return func(s Service) bool { return s.MayReplace(a) } }

func mayEnable(a Actor) func(Service) bool { return func(s Service) bool { return s.MayEnable(a) } }

// storedReasons are literals, because clouds hold these texts: a constant that changes must fail the test.
var storedReasons = []string{
	"", "bad DIMM", "AUTO:matic doors", "see AUTO: below", "AUTO: lost", "AUTO: no reserve",
	"nova-evac gen=1", "nova-evac test of the reserve",
	"nova-evac: the host has run since its fencing; 'nova-evac admit' enables it",
	"Masakari detected host failed.", "Masakari detected host failed. Keep it off",
	"fenced; an operator had nova-evac forget the host",
	"held in reserve by nova-evac", "Reserved for HA",
	"in maintenance by nova-evac", "in maintenance by nova-evac, keep it off",
	"being drained by nova-evac", "being drained by nova-evac, keep it off",
	"disabled by nova-evac until its network agent is alive",
	"disabled by nova-evac until its network agent is alive, keep it off",
}

// A line that gains a word in capitals lets nova-evac enable a host that it has left alone so far.
func TestReasonsKeepTheirMeaning(t *testing.T) {
	var out strings.Builder
	for _, reason := range storedReasons {
		for _, text := range []string{reason, strings.TrimSpace(reason + " [nova-evac gen=1]")} {
			fmt.Fprintf(&out, "%q\n", text)
			describeService(&out, "disabled", Service{DisabledReason: text})
			describeService(&out, "disabled, down", Service{DisabledReason: text, ForcedDown: true})
			describeService(&out, "enabled", Service{DisabledReason: text, Enabled: true})
			describeService(&out, "enabled, down", Service{DisabledReason: text, Enabled: true, ForcedDown: true})
		}
	}
	golden.Compare(t, "testdata/reasons.golden", out.String())
}

// describeService writes the questions that are true of s, and the reasons that s would get.
func describeService(out *strings.Builder, state string, s Service) {
	fmt.Fprintf(out, "  %-15s", state+":")
	for _, q := range questions {
		if q.answer(s) {
			out.WriteString(" " + q.name)
		}
	}
	written := func(change ServiceChange) string {
		if change.DisabledReason == nil {
			return ""
		}
		return *change.DisabledReason
	}
	fenced, _ := s.ForceDownUpdate("nova-evac gen=2")
	fmt.Fprintf(out, "\n    fence: %q", fenced)
	if _, hasMarker := (Service{DisabledReason: s.DisabledReason, Up: true}).OutlivedMarker(); hasMarker || s.Marked() {
		fmt.Fprintf(out, " unmark: %q", written(s.Unmarked()))
	}
	if s.Marked() {
		fmt.Fprintf(out, " forget: %q", written(s.Disowned()))
	}
	out.WriteString("\n")
}

func TestEachRowOfTheReasonsIsRecorded(t *testing.T) {
	decodes := map[int]bool{}
	for _, text := range storedReasons {
		decodes[slices.IndexFunc(reasonRules, func(r reasonRule) bool { return r.matches(text) })] = true
	}
	for n := range reasonRules {
		if !decodes[n] {
			t.Errorf("row %d decodes none of storedReasons: add its text there, or move the row up", n)
		}
	}
}

func TestAForgottenHostThatIsFencedAgainIsNoLongerForgotten(t *testing.T) {
	for text, want := range map[string]DisableReason{
		DisownedReason: ByForget, DisownedReason + " [nova-evac gen=1]": ByOperator,
	} {
		if got := (Service{DisabledReason: text}).WhyDisabled(); got != want {
			t.Errorf("%q: got the reason %d, want %d", text, got, want)
		}
	}
}
