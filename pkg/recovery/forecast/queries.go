package forecast

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// MaxConcurrentQueries limits the requests that are in flight to Nova, and those to placement.
const MaxConcurrentQueries = 4

// QueryInventory fills in the instances of each host, the capacity, and the data that the rules in set match on.
// c.Services must be filled already. An error is stored in the field that it concerns.
func (c *Cloud) QueryInventory(ctx context.Context, client *nova.Client, set rules.Set) {
	var hosts []string
	for _, s := range c.Services.Value {
		if !s.Partial {
			hosts = append(hosts, s.Host)
		}
	}
	var capacity sync.WaitGroup // most of its requests go to placement
	capacity.Go(func() { c.queryCapacity(ctx, client) })
	// Each host's result has its own error.
	c.Instances, _ = QueryEach(ctx, hosts, func(ctx context.Context, host string) (Result[[]nova.Server], error) {
		return ResultOf(client.ServersWithPins(ctx, host)), nil
	})
	capacity.Wait()
	c.queryImages(ctx, client)
	c.StopsEvacuated, _ = client.CanEvacuateStopped(ctx) // Nova's version is known since the services were listed
	c.NewerThanFlamingo, _ = client.IsNewerThanFlamingo(ctx)
	if slices.ContainsFunc(c.ListedInstances(), func(i nova.Server) bool { return len(i.Volumes) > 0 }) {
		c.queryVolumes(ctx, client)
	}
	unknown := c.unknownRootDisks(set)
	c.RootOnVolume = QueryInstances(ctx, unknown, func(ctx context.Context, i nova.Server) (bool, error) {
		if isOnVolume, isShown := c.listedRootOf(i); isShown {
			return isOnVolume, nil
		}
		return client.RootOnVolume(ctx, i)
	})
	c.Shares = QueryInstances(ctx, c.mayHaveShares(), func(ctx context.Context, i nova.Server) (bool, error) {
		return client.HasShares(ctx, i.ID)
	})
	c.VNICs = ResultOf(client.SpecialVNICs(ctx))
	if !nova.IsUnreachable(c.VNICs.Err) { // one timeout of Neutron is enough
		c.NetworkAgents = ResultOf(client.NetworkAgents(ctx))
	}
}

// queryCapacity fills in what the hosts have room for, and what restricts them.
func (c *Cloud) queryCapacity(ctx context.Context, client *nova.Client) {
	if has, err := client.HasPlacement(ctx); err == nil && !has {
		c.NoPlacement = true
	} else {
		c.Placement = ResultOf(queryPlacement(ctx, client))
	}
	c.Aggregates = ResultOf(client.Aggregates(ctx))
	c.Groups = ResultOf(client.Groups(ctx))
}

// queryImages fills in the images of c.Instances.
func (c *Cloud) queryImages(ctx context.Context, client *nova.Client) {
	ids := map[string]bool{}
	for _, i := range c.ListedInstances() {
		ids[i.Image] = true
	}
	delete(ids, "") // an instance on a volume has no image
	c.Images = ResultOf(QueryEach(ctx, slices.Collect(maps.Keys(ids)), client.Image))
}

// QueryInstances runs query for each of the instances, which are keyed by ID. It omits those that were deleted in the
// meantime.
func QueryInstances(
	ctx context.Context, instances map[string]nova.Server, query func(context.Context, nova.Server) (bool, error),
) Result[map[string]bool] {
	return ResultOf(QueryEach(ctx, slices.Collect(maps.Keys(instances)),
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
	factsOf := c.HostFacts()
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
	placement.Usage, err = QueryEach(ctx, slices.Collect(maps.Keys(providers)),
		func(ctx context.Context, id string) (nova.ProviderUsage, error) {
			usage, err := client.ProviderUsage(ctx, providers[id])
			if errors.Is(err, nova.ErrNotFound) {
				err = errGone // deleted since placement listed it
			}
			return usage, err
		})
	return placement, err
}

// errGone is what a query returns for something that no longer exists. QueryEach then omits its ID.
var errGone = errors.New("gone")

// QueryEach runs query for each ID, a few at a time. It stops at the first error, and returns the values so far.
func QueryEach[T any](
	ctx context.Context, ids []string, query func(ctx context.Context, id string) (T, error),
) (map[string]T, error) {
	values := map[string]T{}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(MaxConcurrentQueries)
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
