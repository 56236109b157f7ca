package setup

import (
	"context"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file installs nova-evac disarmed, so that a new site can watch it before trusting it.

// TrialFlag is the flag with which an operator asks for that.
const TrialFlag = "disarmed"

// IsFirst reports whether the cluster has neither a hook nor a supervisor, under any of their names.
func (in Input) IsFirst() bool {
	return len(in.Cluster.OfType(hookType))+len(in.Cluster.OfType(agentType)) == 0
}

// planTrial plans the window of the trial. It is written together with the hook and the supervisors, because only the
// changes of other resources are split into batches.
func (b *builder) planTrial() {
	switch {
	case b.Trial == nil:
	case b.IsFirst():
		b.addStep(Step{
			Change: BeginTrial{*b.Trial},
			Why:    "begin with a trial, in which nova-evac reports failed hosts, and recovers none",
		})
	default:
		b.note("nova-evac is set up already, so --%s neither disarms nor arms it", TrialFlag)
	}
}

// BeginTrial stores the window of a trial.
type BeginTrial struct{ Window record.Disarmed }

// Summary names the command that ends the trial.
func (BeginTrial) Summary() string { return "the whole cloud disarmed, until you run 'nova-evac arm'" }

// Neither shell can add to a property set of our own, so this uses cibadmin.
func (c BeginTrial) crmsh() (string, bool) { return c.pcs(), false }

func (c BeginTrial) pcs() string {
	text := oneLine(cib.NewElement("crm_config").Add(store.SetWithWindow(c.Window)))
	return runCibadmin + "--modify --allow-create --scope crm_config --xml-text " + shellQuote(text) + "\n"
}

func (c BeginTrial) edit(t *tree) error {
	t.merge(t.section("crm_config"), store.SetWithWindow(c.Window))
	return nil
}

// isInRecordsSet reports whether a change of a patch concerns the property set of the records and the windows.
func isInRecordsSet(change *cib.Element) bool {
	return strings.Contains(change.Attr("path"), pathSegment(cib.NewElement("cluster_property_set", "id", cib.RecordsSetID)))
}

// endTrial deletes the window of a trial, if there is one. It would otherwise disarm the next installation.
func endTrial(ctx context.Context) error {
	windows, err := store.Pacemaker{}.Disarmed(ctx)
	if n := slices.IndexFunc(windows, record.Disarmed.IsTrial); n >= 0 {
		return store.Pacemaker{}.Arm(ctx, windows[n])
	}
	return err
}
