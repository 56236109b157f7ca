package drain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/prefetch"
)

// instances returns the input of a decision, in the order of the migrations.
func (d *Drain) instances() []instance {
	var all []instance
	factsOf, groups := d.cloud.HostFacts(), map[string]string{}
	for _, g := range d.cloud.Groups.Value {
		for _, id := range g.Members {
			groups[id] = g.ID
		}
	}
	for _, known := range d.known {
		i := *known
		i.mayGoDown, i.group = d.MayGoDown.Select(i.Server, factsOf(i.source)), groups[i.ID]
		i.unchanged, i.limit = d.Now().Sub(i.changedAt), d.Timeout
		all = append(all, i)
	}
	slices.SortFunc(all, func(a, b instance) int {
		return cmp.Or(cmp.Compare(a.source, b.source), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return all
}

// observe polls Nova, and then the monitors, so that a guest is seen which starts in between. A thorough poll also finds
// the instances that are arriving.
func (d *Drain) observe(ctx context.Context, isThorough bool) error {
	services, stop := prefetch.Start(ctx, d.Nova.Services)
	defer stop()
	for _, host := range d.Hosts {
		if err := d.observeHost(ctx, host, isThorough); err != nil {
			return err
		}
	}
	listed, err := services()
	if err != nil {
		return err
	}
	d.services = hostname.Distinct(listed)
	for _, s := range d.services {
		if _, isKnown := d.before[s.Host]; s.Up || !isKnown {
			d.before[s.Host] = s
		}
	}
	if err := d.observeDomains(ctx); err != nil {
		return err
	}
	for _, i := range d.known {
		// The conductor writes its message last, so a thorough poll reads it again.
		if i.judge().cause == Failed && (i.failure == "" || isThorough) {
			message, _ := d.Nova.MigrationFailure(ctx, i.ID) // the failure is reported all the same
			i.failure = cmp.Or(message, i.FaultCause(), i.failure, "only the log of nova-compute has the cause")
		}
	}
	return nil
}

func (d *Drain) observeHost(ctx context.Context, host string, isThorough bool) error {
	var allocated []string
	var err error
	if isThorough { // before the listing: an instance that arrives in between is then in both, and not in neither
		allocated, err = d.Nova.AllocationsOn(ctx, host)
	}
	if err != nil {
		d.note("placement does not answer, so an instance that is arriving may go unseen")
	}
	listed, err := d.Nova.Servers(ctx, host)
	if err != nil {
		return err
	}
	findDoubts, stop := prefetch.Start(ctx, func(ctx context.Context) (map[string]nova.Migration, error) {
		return d.Nova.LiveMigrations(ctx, host, listed, d.Now())
	})
	defer stop()
	listRecords, stop := prefetch.Start(ctx, func(ctx context.Context) ([]nova.Migration, error) {
		return d.Nova.Migrations(ctx, host, d.began.Add(-nova.MaxLiveMigrationAge))
	})
	defer stop()
	othersErr := d.observeUnlisted(ctx, host, listed, allocated)
	records, recordsErr := listRecords()
	doubts, doubtsErr := findDoubts()
	if err := cmp.Or(othersErr, recordsErr, doubtsErr); err != nil {
		return err
	}
	for _, server := range listed {
		d.update(host, server)
	}
	d.updateMigrations(host, records, doubts)
	return nil
}

// observeUnlisted fetches the instances that have left a host, and those that have an allocation there.
func (d *Drain) observeUnlisted(ctx context.Context, host string, listed []nova.Server, allocated []string) error {
	ids := slices.DeleteFunc(slices.Clone(allocated), func(id string) bool { return d.known[id] != nil })
	for id, i := range d.known {
		state := i.judge().state
		if i.source == host && (state != Moved && state != Deleted || slices.Contains(allocated, id)) {
			ids = append(ids, id)
		}
	}
	ids = slices.DeleteFunc(ids, func(id string) bool {
		return slices.ContainsFunc(listed, func(s nova.Server) bool { return s.ID == id })
	})
	return d.fetch(ctx, host, ids)
}

// fetch updates instances by their IDs. One that Nova does not know is named by its ID.
func (d *Drain) fetch(ctx context.Context, host string, ids []string) error {
	for _, id := range ids {
		server, err := d.Nova.Server(ctx, id)
		switch {
		case errors.Is(err, nova.ErrNotFound) && d.known[id] == nil:
			d.known[id] = &instance{Server: nova.Server{ID: id, Name: id}, source: host, isGone: true}
		case errors.Is(err, nova.ErrNotFound):
			i := d.known[id]
			i.isGone, i.Partial, i.TaskState = true, false, ""
		case err != nil:
			return err
		default:
			d.update(host, server)
		}
	}
	return nil
}

// update takes Nova's view of an instance that concerns a host.
func (d *Drain) update(host string, server nova.Server) {
	i := d.known[server.ID]
	if i == nil || server.Host == host && !i.wasLastOn(host) { // it has arrived, so its drain begins anew
		i = &instance{source: host}
		d.known[server.ID] = i
	}
	if !hasSameState(server, i.Server) || !i.isBusy() && !i.isMigrating() {
		i.changedAt = d.Now()
	}
	i.Server, i.isGone = server, false
	i.wasOnSource = i.wasOnSource || server.Host == host
}

func (i instance) wasLastOn(host string) bool {
	return i.source == host && (i.Host == host || i.Partial)
}

// updateMigrations gives each instance of a host its migration. A record from before this run counts only with the task,
// because a failure leaves records under way for ever.
func (d *Drain) updateMigrations(host string, records []nova.Migration, doubts map[string]nova.Migration) {
	newest := nova.NewestFrom(host, records)
	var queued []*instance
	queueAdvances := false
	for id, i := range d.known {
		if i.source != host {
			continue
		}
		m := newest[id]
		isRequested := i.requests > 0 && m.ID > i.newestRecord && m.Live
		isFound := i.requests == 0 && i.Migrating() && m.UnderWay()
		if m.ID != 0 && (m.ID == i.migration.ID || isRequested || isFound) {
			if m.ID != i.migration.ID || m.Status != i.migration.Status {
				i.changedAt = d.Now()
			}
			i.migration = m
		} else if m.ID > i.migration.ID { // another move has followed
			i.migration = nova.Migration{}
		}
		i.newestRecord, i.doubt = m.ID, doubts[id]
		if i.migration.Status == nova.StatusQueued {
			queued = append(queued, i)
		} else if i.migration.UnderWay() && d.Now().Sub(i.changedAt) <= d.Timeout {
			queueAdvances = true
		}
	}
	for _, i := range queued {
		if queueAdvances {
			i.changedAt = d.Now()
		}
	}
}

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
		i.domain = domains[i.source][id]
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
