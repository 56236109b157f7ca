package drain

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// observeDomains notes where each instance has a guest, and adds the guests that only libvirt has on a source.
func (d *Drain) observeDomains(ctx context.Context) error {
	domains, errs := d.askMonitors(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	d.monitorErrs = errs
	for _, host := range d.Hosts {
		unlisted := slices.DeleteFunc(slices.Collect(maps.Keys(domains[host])), func(id string) bool {
			return d.known[id] != nil || !domains[host].isActive(id)
		})
		if err := d.fetch(ctx, host, unlisted); err != nil {
			return err
		}
	}
	hosts := slices.Sorted(maps.Keys(domains))
	for id, i := range d.known {
		i.activeOn = slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
			return host == i.source || !domains[host].isActive(id)
		})
		i.isOnOtherSource = slices.ContainsFunc(d.Hosts, func(host string) bool { return slices.Contains(i.activeOn, host) })
		i.domain, i.ownDomain = domains[i.source][id], domains[i.Host][id]
	}
	return nil
}

type domainsByID map[string]*instancemonitor.Domain

func (d domainsByID) isActive(id string) bool { return d[id] != nil && d[id].IsActive() }

// askMonitors returns the domains of each host whose monitor has listed them, and the other hosts' errors.
func (d *Drain) askMonitors(ctx context.Context) (map[string]domainsByID, map[string]error) {
	domains, errs := map[string]domainsByID{}, map[string]error{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for host, ask := range d.Monitors {
		requests.Go(func() {
			report, err := ask(ctx)
			if err == nil && report.LibvirtError != "" {
				err = fmt.Errorf("libvirt: %s", report.LibvirtError)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs[host] = err
				return
			}
			domains[host] = domainsByID{}
			for _, domain := range report.Domains {
				domains[host][domain.ID] = &domain
			}
		})
	}
	requests.Wait()
	return domains, errs
}
