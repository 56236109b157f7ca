package nova

import (
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/prefetch"
)

// Servers lists the instances on a host, across projects, except soft-deleted ones. The list is complete, but some
// entries may be Partial; see ReconcileLists and Faults.
func (c *Client) Servers(ctx context.Context, host string) ([]Server, error) {
	return c.servers(ctx, host, request{maxVersion: noSystemMetadata})
}

// ServersWithPins is Servers with each instance's Pin, if Nova shows that. It costs Nova more.
func (c *Client) ServersWithPins(ctx context.Context, host string) ([]Server, error) {
	a, err := c.versionFor(ctx, "list instances of "+host, pinsVersion)
	if err != nil {
		return nil, err
	}
	if min(a.highest, c.allowed) < pinsVersion {
		return c.Servers(ctx, host)
	}
	return c.servers(ctx, host, request{exactly: pinsVersion})
}

// servers is Servers at the microversion of r.
func (c *Client) servers(ctx context.Context, host string, r request) ([]Server, error) {
	r.op, r.path, r.query = "list instances of "+host, "servers/detail", onHost(host)
	list := func(ctx context.Context, host string) (Listing, error) { return c.listing(ctx, r, host) }
	servers, err := ReconcileLists(ctx, host, list, c.Server)
	if err != nil { // Nova asks Neutron for the instances' security groups
		return nil, c.withDependencyFailure(ctx, err, Keystone, Neutron)
	}
	c.faults.Complete(ctx, host, servers, c.Server)
	return servers, nil
}

// Listing holds Nova's two lists of a host's instances, which can differ in three cases. The server list omits
// soft-deleted instances (nova/api/openstack/compute/servers.py, _get_servers). It silently omits a cell whose
// database is unavailable (nova/compute/multi_cell_list.py; seen on Nova 26.2). And an instance may arrive or move
// away between the two requests.
type Listing struct {
	// Servers is the result of GET /servers/detail, which may be incomplete.
	Servers []Server
	// OnHost holds the instance IDs from the host's hypervisor, which are complete.
	OnHost []string
}

// unlisted returns the IDs that are in OnHost but not in Servers.
func (l Listing) unlisted() []string {
	listed := map[string]bool{}
	for _, s := range l.Servers {
		listed[s.ID] = true
	}
	return lists.Without(l.OnHost, func(id string) bool { return listed[id] })
}

const (
	// showConcurrency is how many instances are fetched by ID concurrently.
	showConcurrency = 8
	// showTimeout is short because all instances of the host wait for the response.
	showTimeout = 5 * time.Second
)

// ReconcileLists returns the complete list of a host's instances. It fetches by ID each instance that is missing
// from the Listing's Servers, and includes it unless it is soft-deleted or on another host. An instance that still
// cannot be fetched after a second listing is returned as Partial, with the error in Fault. ReconcileLists fails
// only if list does.
func ReconcileLists(ctx context.Context, host string, list func(ctx context.Context, host string) (Listing, error),
	show func(ctx context.Context, id string) (Server, error)) ([]Server, error) {
	for last := false; ; last = true {
		l, err := list(ctx, host)
		if err != nil {
			return nil, err
		}
		unlisted := l.unlisted()
		if len(unlisted) > showConcurrency && !last {
			continue // most likely a query was lost, and another listing is cheaper
		}
		fetched := slices.DeleteFunc(showEach(ctx, unlisted, show), func(s Server) bool {
			return !s.Partial && (s.VMState == softDeleted || !strings.EqualFold(s.Host, host))
		})
		if last || !slices.ContainsFunc(fetched, func(s Server) bool { return s.Partial }) {
			return append(l.Servers, fetched...), nil
		}
	}
}

// softDeleted is the vm_state of a deleted instance that its user can still restore.
const softDeleted = "soft-delete"

// showEach fetches instances by ID, returning a Partial entry for each that fails. A timeout cancels the remaining
// requests.
func showEach(ctx context.Context, ids []string, show func(context.Context, string) (Server, error)) []Server {
	servers := make([]Server, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(showConcurrency)
	for n, id := range ids {
		group.Go(func() error {
			limited, cancel := context.WithTimeout(ctx, showTimeout)
			defer cancel()
			s, err := show(limited, id)
			if err == nil {
				servers[n] = s
				return nil
			}
			servers[n] = Server{ID: id, Partial: true, Fault: details(err).Message}
			return limited.Err()
		})
	}
	_ = group.Wait() // the servers have the errors
	return servers
}

// listing fetches both lists of a host's instances concurrently.
func (c *Client) listing(ctx context.Context, r request, host string) (l Listing, err error) {
	onHost, stop := prefetch.Start(ctx, func(ctx context.Context) ([]string, error) { return c.InstanceIDsOn(ctx, host) })
	defer stop()
	if l.Servers, err = c.serversAsListed(ctx, r, host); err != nil {
		return l, err
	}
	if l.OnHost, err = onHost(); err == nil && len(l.unlisted()) > 0 {
		// They have probably left between the two lists. That is quicker to rule out for all than for each.
		l.OnHost, err = c.InstanceIDsOn(ctx, host)
	}
	if !c.failedElsewhere(ctx, err, host) {
		return l, err
	}
	second, err := c.serversAsListed(ctx, r, host)
	for _, s := range second {
		l.OnHost = append(l.OnHost, s.ID)
	}
	return l, err
}

// noSystemMetadata is the highest microversion at which Nova lists instances without loading their system metadata,
// which adds a tenth to its work (nova/api/openstack/compute/servers.py, _get_servers; measured on Nova 26.2). Server
// has only one field of a later one, Pin.
const noSystemMetadata microversion = 72

// pinsVersion is the first microversion that shows the zone to which an instance is pinned. It came with Nova 29 (2024.1).
const pinsVersion microversion = 96

// serversAsListed returns Nova's server list for a host, which may be incomplete.
func (c *Client) serversAsListed(ctx context.Context, r request, host string) ([]Server, error) {
	all, err := list[server](ctx, c, r, "servers")
	if err != nil {
		return nil, err
	}
	servers := make([]Server, 0, len(all))
	for _, s := range all {
		if err := s.check(r.op, host); err != nil {
			return nil, err
		}
		servers = append(servers, s.server())
	}
	return servers, nil
}
