package nova

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/url"
	"slices"
)

// Provider is a resource provider of placement: a hypervisor, a part of one such as a GPU, or storage that hosts
// share.
type Provider struct {
	ID   string `json:"uuid"`
	Name string `json:"name"`
	// Root is the id of the provider that this one is a part of. It is the same as ID if this one is a part of none.
	Root string `json:"root_provider_uuid"`
}

func (p Provider) id() string {
	if p.Root == "" {
		return ""
	}
	return p.ID
}

// Inventory is how much a provider has of one class of resources, such as MEMORY_MB.
type Inventory struct {
	Total    int64   `json:"total"`
	Reserved int64   `json:"reserved"`
	Ratio    float64 `json:"allocation_ratio"`
	// One instance may take from Least to Most, in steps of Step.
	MinUnit int64 `json:"min_unit"`
	MaxUnit int64 `json:"max_unit"`
	Step    int64 `json:"step_size"`
}

// Capacity is how much all instances may take (placement/objects/resource_provider.py, Inventory.capacity).
func (i Inventory) Capacity() int64 { return int64(float64(i.Total-i.Reserved) * i.Ratio) }

// Accepts reports whether one instance may take this amount. It does not say whether so much is free.
func (i Inventory) Accepts(amount int64) bool {
	return amount >= i.MinUnit && (i.MaxUnit == 0 || amount <= i.MaxUnit) && (i.Step == 0 || amount%i.Step == 0)
}

// ProviderUsage is what placement knows of one resource provider.
type ProviderUsage struct {
	// Inventories are by resource class.
	Inventories map[string]Inventory
	Traits      []string
	// Allocations are what each consumer has, by the consumer's id and the resource class. A consumer is an
	// instance or a migration.
	Allocations map[string]map[string]int64
}

// HasPlacement reports whether the catalogue has an endpoint of placement, of the right type and region.
func (c *Client) HasPlacement(ctx context.Context) (bool, error) {
	s, err := c.login(ctx, nil)
	if err != nil {
		return false, notSent("find placement", err)
	}
	return s.endpoints[placement] != "", nil
}

// Providers lists the resource providers of placement.
func (c *Client) Providers(ctx context.Context) ([]Provider, error) {
	r := request{op: "list placement's resource providers", service: placement, path: "resource_providers"}
	return list[Provider](ctx, c, r, "resource_providers")
}

// ofProvider is a question about a provider.
func ofProvider(op, id, what string) request {
	return request{op: op, service: placement, path: "resource_providers/" + url.PathEscape(id) + "/" + what}
}

// ProviderUsage gives what placement knows of a provider. It costs three requests.
func (c *Client) ProviderUsage(ctx context.Context, p Provider) (room ProviderUsage, err error) {
	op := "read placement's inventory of " + p.Name
	room.Inventories, err = get[map[string]Inventory](ctx, c, ofProvider(op, p.ID, "inventories"), "inventories")
	if err == nil {
		room.Traits, err = get[[]string](ctx, c, ofProvider(op, p.ID, "traits"), "traits")
	}
	if err == nil {
		room.Allocations, err = c.allocations(ctx, op, p.ID)
	}
	return room, err
}

// allocations are what each consumer has of a provider.
func (c *Client) allocations(ctx context.Context, op, provider string) (map[string]map[string]int64, error) {
	type allocation struct{ Resources map[string]int64 }
	all, err := get[map[string]allocation](ctx, c, ofProvider(op, provider, "allocations"), "allocations")
	resources := map[string]map[string]int64{}
	for consumer, a := range all {
		resources[consumer] = a.Resources
	}
	return resources, err
}

// AllocationsOn gives the ids of the consumers for which placement has set room aside on a host, sorted:
//
//   - instances that are there, or on their way there;
//   - instances that were evacuated from there since its nova-compute was last started;
//   - migrations, in the place of instances that are on their way from there to another host.
//
// It gives none if the catalogue has no placement.
func (c *Client) AllocationsOn(ctx context.Context, host string) ([]string, error) {
	if has, err := c.HasPlacement(ctx); err != nil || !has {
		return nil, err
	}
	h, err := c.Hypervisor(ctx, host)
	if err != nil || h.ID == "" {
		return nil, err
	}
	all, err := c.allocations(ctx, "read for whom placement has set room aside on "+host, h.ID)
	return slices.Sorted(maps.Keys(all)), err
}

// AllocatedHosts names the hosts on which placement has set room aside for an instance, sorted. During an evacuation
// these are the source and, as soon as the scheduler has chosen it, the destination. The evacuation record names
// the destination only later. It costs one request, and one more for each resource provider that is seen for the
// first time.
func (c *Client) AllocatedHosts(ctx context.Context, id string) ([]string, error) {
	op := "find the hosts that placement reserved for instance " + id
	r := request{op: op, service: placement, path: "allocations/" + url.PathEscape(id)}
	allocations, err := get[map[string]json.RawMessage](ctx, c, r, "allocations")
	if err != nil {
		return nil, err
	}
	hosts := map[string]bool{}
	for provider := range allocations {
		host, err := c.hostOf(ctx, op, provider)
		if err != nil {
			return nil, err
		}
		hosts[host] = host != ""
	}
	delete(hosts, "")
	return slices.Sorted(maps.Keys(hosts)), nil
}

// hostOf gives the host of a resource provider. If the provider is a hypervisor, Nova knows it by the same id. Any
// other provider has no host here: it is storage that hosts share, or a part of a hypervisor. An instance that uses
// such a part also has memory of the hypervisor itself.
func (c *Client) hostOf(ctx context.Context, op, provider string) (string, error) {
	if host, known := c.providers.Load(provider); known {
		return host.(string), nil
	}
	h, err := c.showHypervisor(ctx, op, provider, nil)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return "", err
	}
	c.providers.Store(provider, h.Service.Host)
	return h.Service.Host, nil
}
