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

// migrationProbeAge is the age of the oldest evacuation record that the check requests, only to test whether the user
// may read them.
const migrationProbeAge = 24 * time.Hour

// queryCloud queries Nova and placement. It queries nothing if the first account cannot log in.
func queryCloud(ctx context.Context, client *nova.Client, accounts []Credentials, set rules.Set) Cloud {
	cloud := Cloud{Accounts: accounts, Reached: accounts[0].Err == nil}
	if !cloud.Reached {
		return cloud
	}
	cloud.Microversion, _ = client.Microversion(ctx) // known since the services were listed
	cloud.Services = result(client.Services(ctx))
	cloud.MissingServices = result(client.MissingServices(ctx))
	cloud.MayChangeErr = client.MayChangeServices(ctx)
	for _, s := range cloud.Services.Value {
		if !s.Partial { // one host is enough: a policy hides the records of all hosts
			_, cloud.MigrationsErr = client.Evacuations(ctx, s.Host, time.Now().Add(-migrationProbeAge))
			break
		}
	}
	cloud.QueryInventory(ctx, client, set)
	cloud.Migrated = result(queryEach(ctx, slices.Collect(maps.Keys(cloud.Instances)),
		func(ctx context.Context, host string) (map[string]nova.Migration, error) {
			return client.LiveMigrations(ctx, host, cloud.Instances[host].Value, time.Now())
		}))
	cloud.ActionsErr = probeActions(ctx, client, listedInstances(cloud))
	cloud.Dangling = set.Dangling(ctx, client)
	cloud.Masakari = result(client.MasakariHosts(ctx, time.Now().Add(-MasakariReportMaxAge)))
	cloud.Skew = client.Skew()
	return cloud
}

func result[T any](value T, err error) Result[T] {
	return Result[T]{Value: value, Err: err}
}

// QueryInventory fills in the instances of each host, the capacity, and the data that the rules in set match on.
// cloud.Services must be filled already. An error is stored in the field that it concerns.
func (cloud *Cloud) QueryInventory(ctx context.Context, client *nova.Client, set rules.Set) {
	var hosts []string
	for _, s := range cloud.Services.Value {
		if !s.Partial {
			hosts = append(hosts, s.Host)
		}
	}
	// Each host's result has its own error.
	cloud.Instances, _ = queryEach(ctx, hosts, func(ctx context.Context, host string) (Result[[]nova.Server], error) {
		return result(client.ServersWithPins(ctx, host)), nil
	})
	cloud.queryCapacity(ctx, client)
	cloud.queryImages(ctx, client)
	cloud.StopsEvacuated, _ = client.CanEvacuateStopped(ctx) // Nova's version is known since the services were listed
	cloud.NewerThanFlamingo, _ = client.IsNewerThanFlamingo(ctx)
	cloud.RootOnVolume = queryInstances(ctx, cloud.unknownRootDisks(set), client.RootOnVolume)
	cloud.Shares = queryInstances(ctx, cloud.mayHaveShares(), func(ctx context.Context, i nova.Server) (bool, error) {
		return client.HasShares(ctx, i.ID)
	})
	cloud.VNICs = result(client.SpecialVNICs(ctx))
	if slices.ContainsFunc(listedInstances(*cloud), func(i nova.Server) bool { return len(i.Volumes) > 0 }) {
		cloud.queryVolumes(ctx, client)
	}
}

// queryCapacity fills in what the hosts have room for, and what restricts them.
func (cloud *Cloud) queryCapacity(ctx context.Context, client *nova.Client) {
	if has, err := client.HasPlacement(ctx); err == nil && !has {
		cloud.NoPlacement = true
	} else {
		cloud.Placement = result(queryPlacement(ctx, client))
	}
	cloud.Aggregates = result(client.Aggregates(ctx))
	cloud.Groups = result(client.Groups(ctx))
}

// queryImages fills in the images of cloud.Instances.
func (cloud *Cloud) queryImages(ctx context.Context, client *nova.Client) {
	ids := map[string]bool{}
	for _, i := range listedInstances(*cloud) {
		ids[i.Image] = true
	}
	delete(ids, "") // an instance on a volume has no image
	cloud.Images = result(queryEach(ctx, slices.Collect(maps.Keys(ids)), client.Image))
}

// queryInstances runs query for each of the instances, which are keyed by ID. It omits those that were deleted in the
// meantime.
func queryInstances(
	ctx context.Context, instances map[string]nova.Server, query func(context.Context, nova.Server) (bool, error),
) Result[map[string]bool] {
	return result(queryEach(ctx, slices.Collect(maps.Keys(instances)),
		func(ctx context.Context, id string) (bool, error) {
			value, err := query(ctx, instances[id])
			if errors.Is(err, nova.ErrNotFound) {
				err = errGone
			}
			return value, err
		}))
}

// unknownRootDisks returns the instances whose evacuation depends on whether their root disk is a volume, by id.
func (c *Cloud) unknownRootDisks(set rules.Set) map[string]nova.Server {
	unknown := map[string]nova.Server{}
	factsOf := c.hostFacts()
	for host, instances := range c.Instances {
		facts := factsOf(host)
		for _, i := range instances.Value {
			if set.Missing(i, facts) == rules.RootDisk || c.Images.Value[i.Image].Deleted && len(i.Volumes) > 0 {
				unknown[i.ID] = i
			}
		}
	}
	return unknown
}

// mayHaveShares returns the instances to which Nova would attach a Manila share, by id. They need virtiofs and shared
// memory (nova/virt/hardware.py, check_shares_supported). No list shows shares, so each of them costs a request.
func (c *Cloud) mayHaveShares() map[string]nova.Server {
	candidates := map[string]nova.Server{}
	for _, h := range c.Placement.Value.Hypervisors {
		traits := c.Placement.Value.Usage[h.ID].Traits
		if !slices.Contains(traits, "COMPUTE_STORAGE_VIRTIO_FS") {
			continue
		}
		fileBacked := slices.Contains(traits, "COMPUTE_MEM_BACKING_FILE")
		for _, i := range c.Instances[h.Host].Value {
			if fileBacked || i.ExtraSpecs["hw:mem_page_size"] != "" {
				candidates[i.ID] = i
			}
		}
	}
	return candidates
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
	placement.Usage, err = queryEach(ctx, slices.Collect(maps.Keys(providers)),
		func(ctx context.Context, id string) (nova.ProviderUsage, error) {
			usage, err := client.ProviderUsage(ctx, providers[id])
			if errors.Is(err, nova.ErrNotFound) {
				err = errGone // deleted since placement listed it
			}
			return usage, err
		})
	return placement, err
}

// errGone is what a query returns for something that no longer exists. queryEach then omits its ID.
var errGone = errors.New("gone")

// queryEach runs query for each ID, a few at a time. It stops at the first error, and returns the values so far.
func queryEach[T any](
	ctx context.Context, ids []string, query func(ctx context.Context, id string) (T, error),
) (map[string]T, error) {
	values := map[string]T{}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentQueries)
	for _, id := range ids {
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil // another query has failed
			}
			value, err := query(ctx, id)
			if errors.Is(err, errGone) {
				return nil
			}
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				values[id] = value
			}
			return err
		})
	}
	err := group.Wait()
	return values, err
}
