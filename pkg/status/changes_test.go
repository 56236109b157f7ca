package status

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestALineIsPrintedOnlyForNews(t *testing.T) {
	const (
		six       = "c1: evacuating, 6 of 24 instances on other hosts"
		seven     = "c1: evacuating, 7 of 24 instances on other hosts"
		evacuated = "c1: evacuated, 6 of 24 instances on other hosts"
	)
	urgent := func(h *Host) { h.Urgency, h.WaitingFor = record.ActionRequired, "Add capacity." }
	broken := func(h *Host) { h.Arrivals = Arrivals{NeedsLook: 1, Certain: 1} }
	working := func(h *Host) { h.Arrivals.Working = 6 }
	finished := func(h *Host) { h.Phase = record.Evacuated }
	moved := func(h *Host) { h.Done++ }
	reworded := func(h *Host) { h.WaitingFor = "Other words." }
	cleared := func(h *Host) { *h = h.WithStatus(record.Status{}) }
	for _, tt := range []struct {
		name           string
		before, change func(*Host)
		want           string
	}{
		{"nothing", unchanged, unchanged, ""},
		{"other words for the same reason", unchanged, reworded, ""},
		{"a routine text ends", unchanged, cleared, ""},
		{"instances work during the evacuation", unchanged, working, ""},
		{"progress", working, moved, seven + ", owner ctl1"},
		{"a takeover", unchanged, func(h *Host) { h.Owner = "ctl2" }, six + ", owner ctl2"},
		{"another fencing", unchanged, func(h *Host) { h.Gen++ }, six + ", generation 2, owner ctl1"},
		{"another reason", reworded, func(h *Host) { h.Reason = record.ReasonUnconfirmed },
			six + ", owner ctl1. Other words."},
		{"a failure", reworded, func(h *Host) { h.Failed++ }, six + ", 1 failed, owner ctl1. Other words."},
		{"an instance stays", reworded, func(h *Host) { h.Skipped++ }, six + ", 1 remain, owner ctl1. Other words."},
		{"an operator is needed", unchanged, urgent, six + ", owner ctl1. Add capacity."},
		{"an operator is still needed", urgent, unchanged, ""},
		{"other advice", urgent, reworded, six + ", owner ctl1. Other words."},
		{"progress keeps the advice", urgent, moved, seven + ", owner ctl1. Add capacity."},
		{"the advice ends", urgent, cleared, six + ", owner ctl1"},
		{"a finding", unchanged, broken, six + ", owner ctl1 | Evacuated instances: 1 needs a look."},
		{"progress keeps a broken instance", broken, moved, seven + ", owner ctl1 | Evacuated instances: 1 needs a look."},
		{"the end", working, finished, evacuated + " | Evacuated instances: 6 working."},
		{"instances work after the end", finished, working, evacuated + " | Evacuated instances: 6 working."},
		{"a step of the return", finished, reworded, evacuated + ". Other words."},
	} {
		after := midway(tt.before)
		tt.change(&after[0])
		if got := strings.Join(Changes(midway(tt.before), after), "\n"); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
