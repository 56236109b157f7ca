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
	// Root is the ID of the root of this provider's tree. It equals ID for a provider without a parent.
	Root string `json:"root_provider_uuid"`
}

func (p Provider) id() string {
	if p.Root == "" {
		return ""
	}
	return p.ID
}

// Inventory is a provider's amount of one resource class, such as MEMORY_MB.
type Inventory struct {
	Total    int64   `json:"total"`
	Reserved int64   `json:"reserved"`
	Ratio    float64 `json:"allocation_ratio"`
	// A single allocation must be between MinUnit and MaxUnit, and a multiple of Step.
	MinUnit int64 `json:"min_unit"`
	MaxUnit int64 `json:"max_unit"`
	Step    int64 `json:"step_size"`
}

// Capacity returns the total amount that can be allocated (placement/objects/resource_provider.py,
// Inventory.capacity).
func (i Inventory) Capacity() int64 { return int64(float64(i.Total-i.Reserved) * i.Ratio) }

// Accepts reports whether amount is a valid size for a single allocation. It does not check that so much is free.
func (i Inventory) Accepts(amount int64) bool {
	return amount >= i.MinUnit && (i.MaxUnit == 0 || amount <= i.MaxUnit) && (i.Step == 0 || amount%i.Step == 0)
}

// ProviderUsage holds the inventories, traits and allocations of one resource provider.
type ProviderUsage struct {
	// Inventories are by resource class.
	Inventories map[string]Inventory
	Traits      []string
	// Allocations are the allocated amounts by consumer ID and resource class. A consumer is an instance or a
	// migration.
	Allocations map[string]map[string]int64
}

// HasPlacement reports whether the catalogue has a placement endpoint of the configured type and region.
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

// providerRequest returns a request for a subresource of a provider.
func providerRequest(op, id, what string) request {
	return request{op: op, service: placement, path: "resource_providers/" + url.PathEscape(id) + "/" + what}
}

// ProviderUsage fetches the inventories, traits and allocations of a provider. It costs three requests.
func (c *Client) ProviderUsage(ctx context.Context, p Provider) (usage ProviderUsage, err error) {
	op := "read placement's inventory of " + p.Name
	usage.Inventories, err = get[map[string]Inventory](ctx, c, providerRequest(op, p.ID, "inventories"), "inventories")
	if err == nil {
		usage.Traits, err = get[[]string](ctx, c, providerRequest(op, p.ID, "traits"), "traits")
	}
	if err == nil {
		usage.Allocations, err = c.allocations(ctx, op, p.ID)
	}
	return usage, err
}

// allocations fetches a provider's allocations, by consumer ID and resource class.
func (c *Client) allocations(ctx context.Context, op, provider string) (map[string]map[string]int64, error) {
	type allocation struct{ Resources map[string]int64 }
	all, err := get[map[string]allocation](ctx, c, providerRequest(op, provider, "allocations"), "allocations")
	resources := map[string]map[string]int64{}
	for consumer, a := range all {
		resources[consumer] = a.Resources
	}
	return resources, err
}

// AllocationsOn returns the sorted IDs of the consumers with allocations on a host:
//
//   - instances that are there, or on their way there;
//   - instances that were evacuated from there since its nova-compute was last started;
//   - migrations, which hold the allocations of instances that are migrating away.
//
// It returns nil if the catalogue has no placement.
func (c *Client) AllocationsOn(ctx context.Context, host string) ([]string, error) {
	if has, err := c.HasPlacement(ctx); err != nil || !has {
		return nil, err
	}
	h, err := c.Hypervisor(ctx, host)
	if err != nil || h.ID == "" {
		return nil, err
	}
	all, err := c.allocations(ctx, "read placement's allocations on "+host, h.ID)
	return slices.Sorted(maps.Keys(all)), err
}

// UnsetAllocationCommand returns the command that frees an instance's allocation on one resource provider, and keeps its
// others. It needs the client's plugin osc-placement.
func UnsetAllocationCommand(provider, instance string) string {
	return "openstack --os-placement-api-version 1.12 resource provider allocation unset --provider " + provider + " " +
		instance
}

// AllocatedHosts returns the sorted names of the hosts on which an instance has allocations. During an evacuation
// these are the source and, as soon as the scheduler has chosen it, the destination; the evacuation record shows the
// destination only later. It costs one request, plus one per resource provider not yet cached.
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

// hostOf returns the host of a resource provider that is a hypervisor, which has the same ID in Nova. It returns ""
// for shared storage and for child providers; an instance that uses a child provider also has a memory allocation on
// the hypervisor itself.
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
