package nova

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// Servers lists the instances that Nova has on a host, of all projects, except for soft-deleted ones. None is missing,
// but some may be Partial: see Complete.
func (c *Client) Servers(ctx context.Context, host string) ([]Server, error) {
	return ReconcileLists(ctx, host, c.listing, c.Server)
}

// Listing is Nova's two answers to the question which instances a host has. They differ in three cases. The list of
// servers leaves out soft-deleted instances (nova/api/openstack/compute/servers.py, _get_servers). It silently leaves out
// a cell whose database does not answer (nova/compute/multi_cell_list.py; seen on Nova 26.2). And an instance may come
// or go between the two requests.
type Listing struct {
	// Servers is the list of servers.
	Servers []Server
	// InstanceIDsOn has the ids that the host's hypervisor names. None is missing.
	OnHost []string
}

// unlisted returns the ids of the instances that the list of servers lacks.
func (l Listing) unlisted() []string {
	listed := map[string]bool{}
	for _, s := range l.Servers {
		listed[s.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(l.OnHost), func(id string) bool { return listed[id] })
}

const (
	// showAtOnce is how many instances are fetched by id concurrently.
	showAtOnce = 8
	// showTimeout is short because all instances of the host wait for the answer.
	showTimeout = 5 * time.Second
)

// ReconcileLists returns the instances of a host. It fetches by id each one that the listing's servers lack, and keeps it
// unless it is soft-deleted or on another host. An instance that Nova does not show after two listings is Partial, and
// has the error as its Fault. Complete fails only if list does.
func ReconcileLists(ctx context.Context, host string, list func(ctx context.Context, host string) (Listing, error),
	show func(ctx context.Context, id string) (Server, error)) ([]Server, error) {
	for last := false; ; last = true {
		l, err := list(ctx, host)
		if err != nil {
			return nil, err
		}
		unlisted := l.unlisted()
		if len(unlisted) > showAtOnce && !last {
			continue // most likely a query was lost, and another listing is cheaper
		}
		shown := slices.DeleteFunc(showEach(ctx, unlisted, show), func(s Server) bool {
			return !s.Partial && (s.VMState == softDeleted || !strings.EqualFold(s.Host, host))
		})
		if last || !slices.ContainsFunc(shown, func(s Server) bool { return s.Partial }) {
			return append(l.Servers, shown...), nil
		}
	}
}

// softDeleted is the vm_state of an instance that its user has deleted, and can still restore.
const softDeleted = "soft-delete"

// showEach fetches instances by id. One that Nova does not show is Partial. After a timeout no more are asked for.
func showEach(ctx context.Context, ids []string, show func(context.Context, string) (Server, error)) []Server {
	servers := make([]Server, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(showAtOnce)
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

// listing asks for both lists of a host's instances.
func (c *Client) listing(ctx context.Context, host string) (l Listing, err error) {
	op := "list instances of " + host
	if l.Servers, err = c.serversAsListed(ctx, op, host); err != nil {
		return l, err
	}
	l.OnHost, err = c.InstanceIDsOn(ctx, host)
	if !c.failedElsewhere(ctx, err, host) {
		return l, err
	}
	again, err := c.serversAsListed(ctx, op, host)
	for _, s := range again {
		l.OnHost = append(l.OnHost, s.ID)
	}
	return l, err
}

// failedElsewhere reports whether a question about a host has failed, but not because of the host's cell: the user's
// role lacks a policy, or only another cell is down. Then the caller asks for the list a second time instead. It is
// unlikely that both lists lack the same instance.
func (c *Client) failedElsewhere(ctx context.Context, err error, host string) bool {
	if !errors.Is(err, ErrAnswered) {
		return errors.Is(err, ErrRefused)
	}
	services, err := c.Services(ctx)
	down := func(s Service) bool { return s.Partial }
	ours := func(s Service) bool { return s.Partial && s.Host == host }
	return err == nil && slices.ContainsFunc(services, down) && !slices.ContainsFunc(services, ours)
}

// serversAsListed gives Nova's list, which may lack instances.
func (c *Client) serversAsListed(ctx context.Context, op, host string) ([]Server, error) {
	all, err := list[server](ctx, c, request{op: op, path: "servers/detail", query: onHost(host)}, "servers")
	if err != nil {
		return nil, err
	}
	servers := make([]Server, 0, len(all))
	for _, s := range all {
		if err := s.check(op, host); err != nil {
			return nil, err
		}
		servers = append(servers, s.server())
	}
	return servers, nil
}
