package nova

import (
	"context"
	"errors"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Ironic is the hypervisor type of a bare-metal node. Its nova-compute runs elsewhere, often on a controller. If
// that host fails, the instance keeps running, and Nova does not evacuate it.
const Ironic = "ironic"

// Hypervisor is a compute node in Nova's os-hypervisors API. A host has one, or many with ironic.
type Hypervisor struct {
	// ID is also the id of its resource provider in placement.
	ID string
	// Host is the compute host.
	Host string
	// Type is QEMU, ironic or another one.
	Type string
	// Address is the host's IP address: my_ip in its nova.conf.
	Address string
	// Version is that of QEMU, such as 7002015 for 7.2.15.
	Version int
}

// HasOwnAddress reports whether Address leads to this host from another machine. A loopback address would lead to the
// machine that connects.
func (h Hypervisor) HasOwnAddress() bool {
	ip, err := netip.ParseAddr(h.Address)
	return err == nil && !ip.IsLoopback() && !ip.IsUnspecified()
}

// SupportsEvacuation reports whether the hypervisor's driver can evacuate instances (supports_evacuate of each
// driver in nova/virt). If it cannot, Nova still accepts the request, and the instance ends in error.
func (h Hypervisor) SupportsEvacuation() bool {
	return !slices.Contains([]string{Ironic, "VMware vCenter Server", "hyperv", "zvm"}, h.Type)
}

// WithoutIronic returns the services except those that manage ironic nodes.
func WithoutIronic(services []Service, hypervisors []Hypervisor) []Service {
	return lists.Without(services, func(s Service) bool {
		return slices.ContainsFunc(hypervisors, func(h Hypervisor) bool { return h.Host == s.Host && h.Type == Ironic })
	})
}

// hypervisor is a hypervisor in Nova's JSON.
type hypervisor struct {
	ID      string `json:"id"`
	Type    string `json:"hypervisor_type"`
	Address string `json:"host_ip"`
	Version int    `json:"hypervisor_version"`
	Service struct{ Host string }
	Servers []struct {
		ID string `json:"uuid"`
	}
}

func (h hypervisor) id() string {
	if h.Service.Host == "" {
		return ""
	}
	return h.ID
}

func (h hypervisor) hypervisor() Hypervisor {
	return Hypervisor{ID: h.ID, Host: h.Service.Host, Type: h.Type, Address: h.Address, Version: h.Version}
}

// noUptime is the highest microversion at which Nova does not query hosts for their uptime. Above it, Nova responds
// with 500 after a minute if a host is dead but still considered up (seen on Nova 26.2).
const noUptime microversion = 87

// Hypervisors lists the hypervisors of all hosts.
func (c *Client) Hypervisors(ctx context.Context) ([]Hypervisor, error) {
	return c.hypervisorsBy(ctx, "list hypervisors", url.Values{"limit": {pageSize}})
}

// hypervisorsBy lists the hypervisors that match a query, and caches them.
func (c *Client) hypervisorsBy(ctx context.Context, op string, query url.Values) ([]Hypervisor, error) {
	all, err := list[hypervisor](ctx, c, request{
		op: op, path: "os-hypervisors/detail", query: query, maxVersion: noUptime,
	}, "hypervisors")
	var hypervisors []Hypervisor
	for _, h := range all {
		one := h.hypervisor()
		hypervisors = append(hypervisors, one)
		c.hypervisors.Store(one.Host, one)
		c.providers.Store(one.ID, one.Host)
	}
	return hypervisors, err
}

// Hypervisor returns the hypervisor of a host, from a cache if possible. The result is zero if the host has none,
// and therefore no instances.
func (c *Client) Hypervisor(ctx context.Context, host string) (Hypervisor, error) {
	if h, known := c.hypervisors.Load(host); known {
		return h.(Hypervisor), nil
	}
	// Most hypervisor names contain the host name, so search for that first and fall back to listing all
	// hypervisors. The search is not paginated, and returns ErrNotFound if nothing matches.
	for _, query := range []url.Values{{"hypervisor_hostname_pattern": {host}}, {"limit": {pageSize}}} {
		all, err := c.hypervisorsBy(ctx, "find the hypervisor of "+host, query)
		if mayBeCellFailure(err) && c.onlyAnotherCellIsDown(ctx, host) {
			if h, found := c.hypervisorByProvider(ctx, host); found {
				all, err = []Hypervisor{h}, nil
			}
		}
		if err != nil && !errors.Is(err, ErrNotFound) {
			return Hypervisor{}, err
		}
		for _, h := range all {
			if strings.EqualFold(h.Host, host) {
				c.hypervisors.Store(host, h)
				return h, nil
			}
		}
	}
	return Hypervisor{}, nil
}

func (c *Client) showHypervisor(ctx context.Context, op, id string, query url.Values) (hypervisor, error) {
	r := request{op: op, path: "os-hypervisors/" + url.PathEscape(id), query: query, maxVersion: noUptime}
	return get[hypervisor](ctx, c, r, "hypervisor")
}

// InstanceIDsOn returns the IDs of all instances on a host, across projects, in no particular order. The list is
// always complete.
//
// It fetches the hypervisor with its servers. For that, Nova reads only the database of the host's cell, and returns
// an error if that database is unavailable (nova/compute/api.py, target_host_cell; seen on Nova 26.2).
func (c *Client) InstanceIDsOn(ctx context.Context, host string) ([]string, error) {
	op, withServers := "read which instances are on "+host, url.Values{"with_servers": {"true"}}
	for retried := false; ; retried = true {
		h, err := c.Hypervisor(ctx, host)
		if err != nil || h.ID == "" {
			return nil, err
		}
		fetched, err := c.showHypervisor(ctx, op, h.ID, withServers)
		if errors.Is(err, ErrNotFound) && !retried { // the cached hypervisor is stale
			c.hypervisors.Delete(host)
			continue
		}
		if err == nil && fetched.Address != "" { // a host may be renumbered, and is probed at this address
			h.Address = fetched.Address
			c.hypervisors.Store(host, h)
		}
		ids := make([]string, 0, len(fetched.Servers))
		for _, s := range fetched.Servers {
			ids = append(ids, s.ID)
		}
		return ids, err
	}
}
