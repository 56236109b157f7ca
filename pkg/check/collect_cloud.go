package check

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// maxConcurrentQueries limits the requests to Nova and placement that are in flight.
const maxConcurrentQueries = 4

// migrationProbeAge is the age of the oldest evacuation record that the check asks for, only to
// see whether the user may read them.
const migrationProbeAge = 24 * time.Hour

// queryCloud queries Nova and placement. If the first account cannot log in, it asks nothing.
func queryCloud(ctx context.Context, client *nova.Client, accounts []Credentials, set rules.Set) Cloud {
	cloud := Cloud{Accounts: accounts, Reached: accounts[0].Err == nil}
	if !cloud.Reached {
		return cloud
	}
	cloud.Microversion, _ = client.Microversion(ctx) // known since the services were listed
	cloud.Services = result(client.Services(ctx))
	cloud.Missing = result(client.MissingServices(ctx))
	cloud.MayChange = client.MayChangeServices(ctx)
	for _, s := range cloud.Services.Answer {
		if !s.Partial { // one host is enough: a policy hides the records of all hosts
			_, cloud.Migrations = client.Evacuations(ctx, s.Host, time.Now().Add(-migrationProbeAge))
			break
		}
	}
	cloud.QueryInventory(ctx, client, set)
	cloud.Masakari = result(client.MasakariHosts(ctx, time.Now().Add(-MasakariMemory)))
	cloud.Skew = client.Skew()
	return cloud
}

func result[T any](answer T, err error) Asked[T] {
	return Asked[T]{Answer: answer, Err: err}
}

// QueryInventory fills in the instances of each host, the capacity, and the data that the rules in set match on.
// cloud.Services must be filled already. An error is stored in the field that it concerns.
func (cloud *Cloud) QueryInventory(ctx context.Context, client *nova.Client, set rules.Set) {
	var hosts []string
	for _, s := range cloud.Services.Answer {
		if !s.Partial {
			hosts = append(hosts, s.Host)
		}
	}
	// Each answer has its own error.
	cloud.Instances, _ = queryEach(ctx, hosts, func(ctx context.Context, host string) (Asked[[]nova.Server], error) {
		return result(client.Servers(ctx, host)), nil
	})
	if has, err := client.HasPlacement(ctx); err == nil && !has {
		cloud.NoPlacement = true
	} else {
		cloud.Placement = result(queryPlacement(ctx, client))
	}
	cloud.Aggregates = result(client.Aggregates(ctx))
	ids := map[string]bool{}
	for _, of := range cloud.Instances {
		for _, i := range of.Answer {
			ids[i.Image] = true
		}
	}
	delete(ids, "") // an instance on a volume has no image
	cloud.Images = result(queryEach(ctx, slices.Collect(maps.Keys(ids)), client.Image))
	if !set.Instances.Images() {
		cloud.Images.Err = nil // only the traits that images require are missing
	}
	cloud.StopsEvacuated, _ = client.CanEvacuateStopped(ctx) // Nova's version is known since the services were listed
	cloud.Groups = result(client.Groups(ctx))
	open := cloud.UnknownRootDisks(set)
	cloud.RootOnVolume, _ = queryEach(ctx, slices.Collect(maps.Keys(open)), func(ctx context.Context, id string) (bool, error) {
		onVolume, err := client.RootOnVolume(ctx, open[id])
		if errors.Is(err, nova.ErrNotFound) {
			err = errGone
		}
		return onVolume, err
	})
}

func queryPlacement(ctx context.Context, client *nova.Client) (placement Placement, err error) {
	if placement.Hypervisors, err = client.Hypervisors(ctx); err != nil {
		return placement, err
	}
	if placement.Providers, err = client.Providers(ctx); err != nil {
		return placement, err
	}
	providers := map[string]nova.Provider{}
	for _, p := range placement.Providers {
		providers[p.ID] = p
	}
	placement.Rooms, err = queryEach(ctx, slices.Collect(maps.Keys(providers)),
		func(ctx context.Context, id string) (nova.ProviderUsage, error) {
			room, err := client.ProviderUsage(ctx, providers[id])
			if errors.Is(err, nova.ErrNotFound) {
				err = errGone // deleted since placement listed it
			}
			return room, err
		})
	return placement, err
}

// errGone makes queryEach leave out an id: it is the error of ask for something that no longer exists.
var errGone = errors.New("gone")

// queryEach calls ask for each id, some at a time. It ends at the first error, and returns the answers until then.
func queryEach[T any](
	ctx context.Context, ids []string, ask func(ctx context.Context, id string) (T, error),
) (map[string]T, error) {
	answers := map[string]T{}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentQueries)
	for _, id := range ids {
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil // another question has failed
			}
			answer, err := ask(ctx, id)
			if errors.Is(err, errGone) {
				return nil
			}
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[id] = answer
			}
			return err
		})
	}
	err := group.Wait()
	return answers, err
}
