package drain

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// observeDomains notes where each instance has a guest, and adds the guests that only libvirt has on a source.
func (d *Drain) observeDomains(ctx context.Context) error {
	domains, marks, errs := d.askMonitors(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	d.marks, d.view, d.monitorErrs = marks, disks.NewView(marks), errs
	for _, host := range d.Hosts {
		unlisted := slices.DeleteFunc(slices.Collect(maps.Keys(domains[host])), func(id string) bool {
			return d.known[id] != nil || !domains[host].isActive(id) || !d.concerns(host, id)
		})
		if err := d.fetch(ctx, host, unlisted); err != nil {
			return err
		}
	}
	hosts := slices.Sorted(maps.Keys(domains))
	for id, i := range d.known {
		i.activeOn = lists.Without(hosts, func(host string) bool {
			return host == i.source || !domains[host].isActive(id)
		})
		i.isOnOtherSource = slices.ContainsFunc(d.Hosts, func(host string) bool { return slices.Contains(i.activeOn, host) })
		i.domain, i.ownDomain = domains[i.source][id], domains[i.Host][id]
		arriving := domains[i.migration.Dest][id]
		i.runsOnDestination = arriving != nil && arriving.Runs()
		i.isWitnessed = i.domain != nil && domains[i.latest.Dest] != nil
	}
	return nil
}

type domainsByID map[string]*instancemonitor.Domain

func (d domainsByID) isActive(id string) bool { return d[id] != nil && d[id].IsActive() }

// askMonitors returns the domains of each host whose monitor has listed them, the marks of all, and the other hosts'
// errors.
func (d *Drain) askMonitors(ctx context.Context) (map[string]domainsByID, disks.Reports, map[string]error) {
	domains, marks, errs := map[string]domainsByID{}, disks.Reports{}, map[string]error{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, host := range d.Witnesses.Hosts {
		requests.Go(func() {
			report, err := d.Witnesses.Monitors.Report(ctx, host)
			mu.Lock()
			defer mu.Unlock()
			marks[host] = disks.ReportOf(report, err)
			if err == nil && report.LibvirtError != "" {
				err = fmt.Errorf("libvirt: %s", report.LibvirtError)
			}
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
	return domains, marks, errs
}

// maxAnswerAge is how long the monitors' answers about disks serve.
const maxAnswerAge = 10 * time.Second

// observeDisks asks the monitors about the sources' disks, if the answers are old, lack an instance, or end the drain.
func (d *Drain) observeDisks(ctx context.Context, isThorough bool) {
	factsOf, servers := d.cloud.HostFacts(), map[string][]nova.Server{}
	for _, i := range d.known {
		servers[i.source] = append(servers[i.source], i.Server)
	}
	var sources []disks.Source
	isDue := isThorough || d.Now().Sub(d.disksAskedAt) >= maxAnswerAge
	isNew := func(id string) bool { return !d.cloud.Disks.Covers(id) }
	for _, host := range d.Hosts {
		if source := disks.SourceOf(d.before[host], factsOf(host), servers[host]); len(source.Instances) > 0 {
			sources = append(sources, source)
			isDue = isDue || slices.ContainsFunc(source.Instances, isNew)
		}
	}
	if isDue {
		d.disksAskedAt = d.Now()
		d.cloud.Disks = d.cloud.Disks.With(d.view.Ask(ctx, d.Witnesses.Monitors, sources))
		d.allowCopies()
	}
}

// allowCopies forgets who else finds the disks of a source, if they may be copied and no destination says yes. They are
// then as good as local. That does not hold on the way back, which is never worth the loss of a shared storage.
func (d *Drain) allowCopies() {
	if !d.CopiesLocalDisks || d.back != nil {
		return
	}
	factsOf, usable, isShared := d.cloud.HostFacts(), d.destinations().usable, map[string]bool{}
	for id, i := range d.known {
		isShared[i.source] = isShared[i.source] || len(disks.ReachOf(factsOf(i.source), id, usable).Hosts[disks.Yes]) > 0
	}
	for _, host := range d.Hosts {
		if !isShared[host] && !factsOf(host).SharesDisks() {
			delete(d.cloud.Disks.Looks, host)
		}
	}
}
