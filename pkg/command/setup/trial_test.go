package setup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
)

var trial = record.NewTrial(time.Date(2027, 1, 8, 12, 0, 0, 0, time.UTC), "ctl1")

func trialInput(t *testing.T, text []byte) Input {
	t.Helper()
	return Input{
		Cluster: parse(t, text), Services: hosts("compute-1", "compute-2", "compute-3"), Parameters: credentials,
		Trial: &trial,
	}
}

func trialPatch(t *testing.T) Patch {
	t.Helper()
	text := readFile(t, "testdata/crmsh.xml")
	patch, err := NewPatch(text, New(trialInput(t, text)).Missing())
	if err != nil {
		t.Fatal(err)
	}
	return patch
}

func isInTrial(c cib.Config) bool {
	return record.ParseDisarmed(record.AllHosts, c.Notes["disarmed"]).IsTrial()
}

func TestATrialBeginsInTheWriteThatCreatesTheResources(t *testing.T) {
	batches := trialPatch(t).batches(1)
	if len(batches) < 2 {
		t.Fatalf("batches: got %d, want several", len(batches))
	}
	for n, batch := range batches {
		c := parse(t, written(batch))
		if isLast := n == len(batches)-1; IsInstalled(c) != isLast || isInTrial(c) != isLast {
			t.Errorf("after batch %d of %d: installed: %t, disarmed: %t", n+1, len(batches), IsInstalled(c), isInTrial(c))
		}
	}
}

func TestATrialNeverDisarmsAnExistingSite(t *testing.T) {
	complete := strings.Replace(string(written(trialPatch(t))), `name="disarmed"`, `name="other"`, 1)
	for name, text := range map[string]string{
		"a complete site":  complete,
		"only a hook":      strings.Replace(complete, `type="nova-evacuate"`, `type="Dummy"`, 1),
		"only supervisors": strings.Replace(complete, `type="fence_nova_evac"`, `type="fence_dummy"`, 1),
	} {
		plan := New(trialInput(t, []byte(text)))
		disarms := slices.ContainsFunc(plan.Steps, func(s Step) bool { _, is := s.Change.(BeginTrial); return is })
		saysSo := slices.ContainsFunc(plan.Notes, func(note string) bool { return strings.Contains(note, "--disarmed") })
		if disarms || !saysSo {
			t.Errorf("%s: disarms: %t, notes: %q", name, disarms, plan.Notes)
		}
	}
}

func TestATrialIsRefusedBesideMasakari(t *testing.T) {
	in := trialInput(t, readFile(t, "testdata/crmsh.xml"))
	in.Cluster.Primitives = append(in.Cluster.Primitives, cib.Primitive{ID: "monitor", Type: "masakari-hostmonitor"})
	if !New(in).Blocked() {
		t.Error("the plan is not blocked")
	}
}

func TestASetupWithATrialCanBeUndoneAfterArm(t *testing.T) {
	patch := trialPatch(t)
	armed := after(t, State{CIB: written(patch)}, []Step{{Change: Delete{"nvpair", "nova-evac-disarmed"}}})
	undo, err := Undo([]byte(patch.UndoText()), armed.CIB)
	if err != nil || isInTrial(armed.Config) || IsInstalled(parse(t, written(undo))) {
		t.Errorf("the undo fails, or leaves resources: %v", err)
	}
}

func TestARemovalEndsATrialAfterTheResourcesHaveStopped(t *testing.T) {
	s := after(t, installed(t), []Step{{Change: BeginTrial{trial}}})
	s.Windows = []record.Disarmed{trial}
	r := PlanRemoval(s, Uninstallation{})
	if r.Blocked() {
		t.Fatalf("the removal is refused: %v", r.Problems)
	}
	if stopped, gone := after(t, s, r.First), after(t, s, r.All()); !isInTrial(stopped.Config) || isInTrial(gone.Config) {
		t.Errorf("disarmed while stopping: %t, and afterwards: %t", isInTrial(stopped.Config), isInTrial(gone.Config))
	}
}
