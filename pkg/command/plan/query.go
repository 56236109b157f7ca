package plan

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
)

// Query asks Nova, placement and the monitors, and returns the plan for a host that Nova knows. It changes nothing. It
// fills in f.Cloud itself, and adds settingsNotes to the plan's notes.
func Query(
	ctx context.Context, client *nova.Client, h operator.Host, f forecast.Facts, witnesses disks.Witnesses,
	settingsNotes []string,
) (Plan, error) {
	host, began := h.Service.Host, time.Now().UTC()
	if h.Recorded && h.Record.Err == nil && h.Record.HoldsGate() { // the record of a host that is back decides nothing
		f.Supervisor.Policy = f.Supervisor.Policy.For(h.Record.Record)
	}
	f.Cloud = &forecast.Cloud{Services: forecast.ResultOf(client.Services(ctx)), KnownSharing: witnesses.Known}
	if err := f.Cloud.Services.Err; err != nil {
		return Plan{}, err
	}
	f.Cloud.QueryInventory(ctx, client, f.Supervisor.Policy.Rules)
	f.Cloud.QueryDisks(ctx, client, f.Supervisor.Policy.Rules, witnesses.Monitors, witnesses.Reports(ctx), host)
	predictions, err := evacuate.Predict(ctx, client, host, f.Supervisor.Policy, time.Now,
		evacuate.Destinations{Unhealthy: f.Unhealthy, Forecast: forecast.NewScheduler(f).Forecast(),
			Looks: f.Cloud.Disks.Looks[host]})
	if err != nil {
		return Plan{}, err
	}
	if err := f.Cloud.Instances[host].Err; err != nil {
		return Plan{}, err // its obstacles would go unnoticed
	}
	durations, durationsErr := EvacuationDurations(ctx, client)
	plan := newPlan(f, host, predictions, durations)
	plan.CreatedAt, plan.Notes = began, append(plan.Notes, settingsNotes...)
	names, _ := client.ProjectNames(ctx) // without them, the plan shows the IDs
	for n, i := range plan.Instances {
		plan.Instances[n].ProjectName = names[i.Project]
	}
	if h.Recorded {
		plan.Notes = append(plan.Notes, recordNote(h.Record))
		if node := h.Record.NodeName(); node != host {
			plan.Node = node
		}
	}
	if durationsErr != nil {
		plan.Notes = append(plan.Notes, durationsErr.Error())
	}
	return plan, context.Cause(ctx)
}
