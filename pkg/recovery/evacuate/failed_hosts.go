package evacuate

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// A fault only suggests whether its rebuild has started a guest. So this file asks the hosts on which an instance's
// rebuilds have failed, just before it goes to another. A missing domain proves nothing: the rebuild's thread may live.

// failedHosts returns the value of Send.FailedHosts, for a request that names dest.
func (s Situation) failedHosts(inst history.Instance, dest string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(inst.FailedRebuilds())), func(host string) bool {
		service, isListed := s.History.ServiceOf(host)
		return host == dest || !isListed || service.ForcedDown // a fenced host keeps the domains of its dead guests
	})
}

// findDomain returns one of Send.FailedHosts that has a domain of the instance, or "".
func (e *Engine) findDomain(ctx context.Context, send Send) string {
	hasDomain := make([]bool, len(send.FailedHosts))
	var asking sync.WaitGroup
	for n, host := range send.FailedHosts {
		asking.Go(func() { hasDomain[n] = e.hasDomain(ctx, host, send.ID, !slices.Contains(send.OldDomains, host)) })
	}
	asking.Wait()
	if n := slices.Index(hasDomain, true); n >= 0 {
		return send.FailedHosts[n]
	}
	return ""
}

// hasDomain reports whether a host's monitor shows an active domain of an instance, or one that is shut off if that
// counts. It is false without a report.
func (e *Engine) hasDomain(ctx context.Context, host, id string, countsShutOff bool) bool {
	if !e.AsksMonitors {
		return false
	}
	report, _ := e.Monitors.Report(ctx, host)
	return slices.ContainsFunc(report.Domains, func(d instancemonitor.Domain) bool {
		return d.ID == id && (d.IsActive() || countsShutOff)
	})
}
