package nova

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
)

// Ironic is the type of a hypervisor that is a whole machine for one instance. Its nova-compute runs elsewhere,
// often on a controller. If that host dies, the instance runs on, and Nova does not evacuate it.
const Ironic = "ironic"

// Hypervisor is Nova's row of a machine that runs instances of a host. A host has one hypervisor, or many with ironic.
type Hypervisor struct {
	// ID is also the id of its resource provider in placement.
	ID string
	// Host is the compute host, and Name the hypervisor's own name.
	Host, Name string
	// Type is QEMU, ironic or another one.
	Type string
	// Address is the host's IP address, as its nova.conf has it (my_ip).
	Address string
}

// SupportsEvacuation reports whether Nova can evacuate the instances of such a hypervisor (nova/virt, supports_evacuate of each
// driver). If it cannot, Nova accepts the request all the same, and the instance ends in error.
func (h Hypervisor) SupportsEvacuation() bool {
	return !slices.Contains([]string{Ironic, "VMware vCenter Server", "hyperv", "zvm"}, h.Type)
}

// WithoutIronic gives the services without those that manage machines of ironic.
func WithoutIronic(services []Service, hypervisors []Hypervisor) []Service {
	return slices.DeleteFunc(slices.Clone(services), func(s Service) bool {
		return slices.ContainsFunc(hypervisors, func(h Hypervisor) bool { return h.Host == s.Host && h.Type == Ironic })
	})
}

// hypervisor is a hypervisor in Nova's JSON.
type hypervisor struct {
	ID      string `json:"id"`
	Name    string `json:"hypervisor_hostname"`
	Type    string `json:"hypervisor_type"`
	Address string `json:"host_ip"`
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

// noUptime is the highest microversion with which Nova does not ask the hosts for their uptime. With a higher one, Nova
// answers 500 after a minute if a host is dead and Nova does not know it (seen on Nova 26.2).
const noUptime microversion = 87

// Hypervisors lists the hypervisors of all hosts.
func (c *Client) Hypervisors(ctx context.Context) ([]Hypervisor, error) {
	return c.hypervisorsBy(ctx, "list hypervisors", url.Values{"limit": {pageSize}})
}

// hypervisorsBy lists the hypervisors that a query selects, and remembers them.
func (c *Client) hypervisorsBy(ctx context.Context, op string, query url.Values) ([]Hypervisor, error) {
	all, err := list[hypervisor](ctx, c, request{
		op: op, path: "os-hypervisors/detail", query: query, most: noUptime,
	}, "hypervisors")
	var hypervisors []Hypervisor
	for _, h := range all {
		one := Hypervisor{ID: h.ID, Host: h.Service.Host, Name: h.Name, Type: h.Type, Address: h.Address}
		hypervisors = append(hypervisors, one)
		c.hypervisors.Store(one.Host, one)
		c.providers.Store(one.ID, one.Host)
	}
	return hypervisors, err
}

// Hypervisor gives the hypervisor of a host. It is empty if the host has none, and so no instances.
func (c *Client) Hypervisor(ctx context.Context, host string) (Hypervisor, error) {
	if h, known := c.hypervisors.Load(host); known {
		return h.(Hypervisor), nil
	}
	// Most hypervisors have the host's name in their own. So the first request searches for that name, and the second
	// one lists all hypervisors. The search has no pages, and ErrNotFound means that it has found nothing.
	for _, query := range []url.Values{{"hypervisor_hostname_pattern": {host}}, {"limit": {pageSize}}} {
		all, err := c.hypervisorsBy(ctx, "find the hypervisor of "+host, query)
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
	r := request{op: op, path: "os-hypervisors/" + url.PathEscape(id), query: query, most: noUptime}
	return get[hypervisor](ctx, c, r, "hypervisor")
}

// InstanceIDsOn gives the ids of the instances that Nova has on a host, of all projects, in no order. None is missing.
//
// It asks for the hypervisor with its servers. For that, Nova reads only the database of the host's cell, and answers
// with an error if the database does not answer (nova/compute/api.py, target_host_cell; seen on Nova 26.2).
func (c *Client) InstanceIDsOn(ctx context.Context, host string) ([]string, error) {
	op, withServers := "read which instances are on "+host, url.Values{"with_servers": {"true"}}
	for again := false; ; again = true {
		h, err := c.Hypervisor(ctx, host)
		if err != nil || h.ID == "" {
			return nil, err
		}
		shown, err := c.showHypervisor(ctx, op, h.ID, withServers)
		if errors.Is(err, ErrNotFound) && !again { // the host has got another hypervisor since it was remembered
			c.hypervisors.Delete(host)
			continue
		}
		ids := make([]string, 0, len(shown.Servers))
		for _, s := range shown.Servers {
			ids = append(ids, s.ID)
		}
		return ids, err
	}
}
