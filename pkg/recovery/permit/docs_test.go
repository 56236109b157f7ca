package permit

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

// inManual has each veto's name in the manual, and what it is.
var inManual = map[Vetoes][2]string{
	Held:               {"hold", "`nova-evac hold HOST`, for a fenced host that is not back in service"},
	Disarmed:           {"disarm", "`nova-evac disarm`, for this host or for all. `nova-evac maintenance` disarms the host too"},
	ShutDown:           {"clean shutdown", "the host had left cleanly before it was fenced, or has not come back from a cold start"},
	ConfirmedOff:       {"confirmed off", "you have confirmed or declared that the host is off"},
	FoundOff:           {"not needed", "the host was already off, is no controller, and no running instance waits for it"},
	KeepOff:            {"`power_on=never`", "the parameter of that name"},
	ClusterMaintenance: {"maintenance mode", "Pacemaker's property `maintenance-mode`"},
	NodeMaintenance:    {"node maintenance", "the node's attribute `maintenance`"},
	ConnectionStopped:  {"stopped connection", "you have stopped or unmanaged a remote node's connection resource"},
	Standby:            {"standby", "the node is in standby"},
	Disabled:           {"disabled", "you have disabled the host's nova-compute service in Nova"},
}

// names lists vetoes, with those of the one rule as one item.
func names(v Vetoes) string {
	var all []string
	if v&handsOff == handsOff {
		all, v = []string{"every hands-off veto"}, v&^handsOff
	}
	for _, veto := range columns {
		if v.Has(veto) {
			all = append(all, inManual[veto][0])
		}
	}
	return strings.Join(all, ", ")
}

func TestTheReferenceHasTheTable(t *testing.T) {
	const page = "../../../docs/automatic-actions.md"
	answer := map[bool]string{true: "yes", false: "no"}
	vetoes := [][]string{{"veto", "what it is", "hands-off", "critical alert"}}
	for _, veto := range columns {
		about, known := inManual[veto]
		if !known {
			t.Errorf("the manual lacks the veto %q", veto)
		}
		vetoes = append(vetoes, []string{about[0], about[1], answer[veto.Has(handsOff)], answer[!veto.Has(ChosenWait)]})
	}
	golden.Table(t, page, "vetoes", vetoes)

	actions := [][]string{{"action", "when", "vetoes that stop it"}}
	for _, action := range golden.Constants(t, "table.go", "The actions.") {
		row, known := table[Action(action.Value)]
		if !known {
			t.Errorf("the table has no row for %q, so nothing prevents it", action.Value)
		}
		prevented := names(row.vetoes)
		if row.exception != "" {
			prevented = "only " + prevented
		}
		actions = append(actions, []string{action.Value, action.About, prevented})
	}
	golden.Table(t, page, "actions", actions)
}
