package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// This file reports the allocations that remain on a destination which died during an evacuation.

// leakQueryTimeout limits how long the search for leaked allocations delays the deletion of a record.
const leakQueryTimeout = 10 * time.Second

// logLeakedAllocations logs the allocations that a returned host has for instances of other hosts. They only cost
// capacity, so a failure does not hold the host back. 'nova-evac check' reports them for as long as they exist.
func (c *claim) logLeakedAllocations(host string) {
	ctx, cancel := context.WithTimeout(c.ctx, leakQueryTimeout)
	defer cancel()
	leaked, err := leakedAllocations(ctx, c.s.Nova, host)
	var provider nova.Hypervisor
	if err == nil && len(leaked) > 0 {
		provider, err = c.s.Nova.Hypervisor(ctx, host)
	}
	if err != nil {
		c.log.Infof("look for leaked allocations: %v; 'nova-evac check' does that too", err)
		return
	}
	for _, i := range leaked {
		c.log.WithField("instance", i.ID).Warnf("it is on %s, but still has an allocation on this host. "+
			"Unless it has moved here since, free that: %s", i.Host, nova.UnsetAllocationCommand(provider.ID, i.ID))
	}
}

// leakedAllocations returns the instances that have settled on another host, and have allocations on both.
func leakedAllocations(ctx context.Context, cloud Nova, host string) ([]nova.Server, error) {
	consumers, err := cloud.AllocationsOn(ctx, host)
	if err != nil || len(consumers) == 0 {
		return nil, err
	}
	own, err := cloud.Servers(ctx, host)
	if err != nil {
		return nil, err
	}
	var leaked []nova.Server
	for _, id := range consumers {
		if slices.ContainsFunc(own, func(i nova.Server) bool { return i.ID == id }) {
			continue
		}
		i, err := cloud.Server(ctx, id)
		var hosts []string
		if err == nil && i.Settled() && i.Host != host {
			hosts, err = cloud.AllocatedHosts(ctx, id)
		}
		switch {
		case errors.Is(err, nova.ErrNotFound): // the consumer is a migration, or the instance was deleted
		case err != nil:
			return nil, err
		case slices.Contains(hosts, i.Host) && slices.Contains(hosts, host):
			leaked = append(leaked, i)
		}
	}
	return leaked, nil
}
