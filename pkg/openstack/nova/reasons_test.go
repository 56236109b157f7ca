package nova

import (
	"fmt"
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
	{"by-nova", Service.DisabledByNova},
	{"by-us", Service.DisabledByUs},
	{"for-maintenance", Service.DisabledForMaintenance},
	{"for-drain", Service.DisabledForDrain},
	{"for-network", Service.DisabledForNetwork},
	{"reserved", isReserved},
	{"meant-enabled", Service.MeantToBeEnabled},
	{"in-use", Service.InUse},
	{"out-of-use", Service.TakenOutOfUse},
	{"veto", func(s Service) bool {
		return s.TakenOutOfUse() && s.DisabledReason != ReserveReason && !s.DisabledForMaintenance()
	}},
	{"marked", Service.Marked},
	{"fenced", Service.Fenced},
	{"out-of-service", Service.OutOfService},
	{"maintenance-replaces", Service.NeedsMaintenanceReason},
	{"drain-replaces", func(s Service) bool { return s.InUse() && !s.DisabledForDrain() && !s.ForcedDown }},
	{"take-back-replaces", func(s Service) bool { return s.AwaitsEndOfMaintenance() || s.NeedsMaintenanceReason() }},
	{"RETURN-ENABLES", func(s Service) bool {
		isOurs := s.DisabledByUs() && !s.DisabledByNova() || s.DisabledForMaintenance() || s.DisabledForNetwork()
		return s.Marked() && isOurs
	}},
	{"ADMIT-ENABLES", Service.AwaitsNetwork},
	{"NETWORK-ENABLES", Service.AwaitsNetwork},
	{"RESERVE-ENABLES", func(s Service) bool { return isReserved(s) && !s.ForcedDown }},
	{"END-OF-MAINTENANCE-ENABLES", Service.AwaitsEndOfMaintenance},
	{"END-OF-DRAIN-ENABLES", Service.AwaitsEndOfDrain},
}

func isReserved(s Service) bool {
	return s.DisabledByOperator() && strings.Contains(strings.ToLower(s.OperatorReason()), "reserve")
}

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
