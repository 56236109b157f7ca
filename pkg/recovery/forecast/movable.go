package forecast

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// WhyNotMovable returns what would go wrong if a running host were fenced now, as a clause that can follow "because".
// It returns "" only if every running instance would be recovered on a host that is not among unhealthy, and no instance
// would lose a disk. It changes nothing, and shares no query with other calls.
func (f *Forecaster) WhyNotMovable(
	ctx context.Context, witnesses disks.Witnesses, host string, unhealthy []string,
) (string, error) {
	client, policy := f.client, f.settings.Policy
	cloud := &Cloud{Services: ResultOf(client.Services(ctx)), KnownSharing: witnesses.Known}
	if err := cloud.Services.Err; err != nil {
		return "", err
	}
	cloud.QueryInventory(ctx, client, policy.Rules)
	cloud.QueryDisks(ctx, client, policy.Rules, witnesses.Monitors, witnesses.Reports(ctx), host)
	predictions, err := evacuate.Predict(ctx, client, host, policy, time.Now,
		evacuate.Destinations{Unhealthy: unhealthy, Looks: cloud.Disks.Looks[host]})
	if err != nil {
		return "", err
	}
	mayBeOnVolume := map[string]nova.Server{}
	for _, i := range predictions {
		if i.Server.FromImage && len(i.Server.Volumes) > 0 {
			mayBeOnVolume[i.ID] = i.Server
		}
	}
	roots := QueryInstances(ctx, mayBeOnVolume, client.RootOnVolume)
	err = cmp.Or(cloud.Instances[host].Err, cloud.Placement.Err, cloud.Aggregates.Err, cloud.Groups.Err,
		roots.Err, ctx.Err())
	if err != nil {
		return "", err
	}
	facts := Facts{Cloud: cloud, Supervisor: f.settings, Unhealthy: unhealthy}
	return whyNotMovable(facts, host, predictions, roots.Value), nil
}

// whyNotMovable is the decision of WhyNotMovable. rootOnVolume is as in rules.HostFacts.
func whyNotMovable(f Facts, host string, predictions []evacuate.Prediction, rootOnVolume map[string]bool) string {
	switch {
	case !f.HasHealthyDestination(host):
		return "no healthy host could take its instances"
	case !slices.ContainsFunc(predictions, func(i evacuate.Prediction) bool { return i.Server.Running() }):
		return "Nova has no running instance on it"
	case len(f.Cloud.Gaps()) > 0:
		return "'nova-evac plan " + host + "' cannot judge all of its instances"
	}
	facts := f.Cloud.HostFacts()(host)
	facts.RootOnVolume = rootOnVolume
	for _, i := range FailureOf(f, host, predictions).Prospects {
		instance := "the instance " + record.QuoteName(cmp.Or(i.Name, i.ID))
		hasDisk, _ := facts.HasDiskOf(i.Server)
		switch task := i.Server.TaskState; {
		case i.Turn > 0 && hasDisk && !i.SharedDisk:
			return instance + " would lose its local disk"
		case task == "migrating", strings.HasPrefix(task, "resize"):
			return instance + " is being migrated"
		case !i.Server.Running() && !i.Server.HasGuest(), i.Outcome == Recovered:
		case i.Outcome == NoHost:
			return instance + " fits on no healthy host"
		default:
			return "'nova-evac plan " + host + "' does not show " + instance + " as recovered"
		}
	}
	return ""
}
