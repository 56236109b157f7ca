package check

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// migrationProbeAge is the age of the oldest evacuation record that the check requests, only to test whether the user
// may read them.
const migrationProbeAge = 24 * time.Hour

// queryCloud queries Nova and placement. It queries nothing if the first account cannot log in.
func queryCloud(ctx context.Context, client *nova.Client, accounts []Credentials, supervisor settings.Settings) Cloud {
	set := supervisor.Policy.Rules
	cloud := Cloud{Accounts: accounts, Reached: accounts[0].Err == nil}
	if !cloud.Reached {
		return cloud
	}
	cloud.Microversion, _ = client.Microversion(ctx) // known since the services were listed
	cloud.Services = forecast.ResultOf(client.Services(ctx))
	cloud.MissingServices = forecast.ResultOf(client.MissingServices(ctx))
	cloud.MayChangeErr = client.MayChangeServices(ctx)
	for _, s := range cloud.Services.Value {
		if !s.Partial { // one host is enough: a policy hides the records of all hosts
			_, cloud.MigrationsErr = client.Evacuations(ctx, s.Host, time.Now().Add(-migrationProbeAge))
			break
		}
	}
	cloud.QueryInventory(ctx, client, set)
	if len(cloud.Volumes.Value) > 0 {
		cloud.Attachments = forecast.ResultOf(client.Attachments(ctx))
	}
	cloud.Migrated = forecast.ResultOf(forecast.QueryEach(ctx, slices.Collect(maps.Keys(cloud.Instances)),
		func(ctx context.Context, host string) (map[string]nova.Migration, error) {
			return client.LiveMigrations(ctx, host, cloud.Instances[host].Value, time.Now())
		}))
	cloud.RecentEvacuations = forecast.ResultOf(client.RecentEvacuations(ctx, supervisor.Flapping.Within))
	cloud.ActionsErr = probeActions(ctx, client, cloud.ListedInstances())
	cloud.Dangling = set.Dangling(ctx, client)
	cloud.Masakari = forecast.ResultOf(client.MasakariHosts(ctx, time.Now().Add(-MasakariReportMaxAge)))
	cloud.Skew = client.Skew()
	return cloud
}

// probeActions reads the action log of one instance, as the supervisors do to learn the result of an evacuation.
func probeActions(ctx context.Context, client *nova.Client, listed []nova.Server) error {
	first := slices.IndexFunc(listed, func(i nova.Server) bool { return !i.Partial })
	if first < 0 {
		return nil
	}
	if _, err := client.Actions(ctx, listed[first].ID); !errors.Is(err, nova.ErrNotFound) {
		return err
	}
	return nil // the instance was deleted; Credentials.OtherProjectsErr covers a user who cannot fetch it
}
