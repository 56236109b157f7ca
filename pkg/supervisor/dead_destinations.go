package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file reports what remains when a destination dies during an evacuation, and the instance goes elsewhere: a second
// evacuation record on the source, and an allocation on the destination.

// restartRequest returns the blocker of a host that has open evacuations, with the reason why they are open.
func (h *hostState) restartRequest() blocker {
	host, all := h.match.Service.Host, h.resultOf(queryEvacuations).evacuations
	passedOver := func(open nova.Migration) bool {
		return open.Source == host && open.AwaitsSource() && slices.ContainsFunc(all, func(m nova.Migration) bool {
			return m.Instance == open.Instance && m.Source == host && m.ID > open.ID && m.Status == nova.StatusCompleted
		})
	}
	if h.Power != record.ComputeRunning && slices.ContainsFunc(all, passedOver) {
		return evacuationsRepeated(host, h.openEvacuations())
	}
	return evacuationsOpen(host, h.Power, h.openEvacuations())
}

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
