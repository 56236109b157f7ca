package drain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/prefetch"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// instances returns the input of a decision, by host and name.
func (d *Drain) instances() []instance {
	var all []instance
	factsOf, groups := d.cloud.HostFacts(), map[string]string{}
	for _, g := range d.cloud.Groups.Value {
		for _, id := range g.Members {
			groups[id] = g.ID
		}
	}
	hosts := d.destinations()
	for _, known := range d.known {
		i := *known
		i.mayGoDown, i.group = d.MayGoDown.Select(i.Server, factsOf(i.source)), groups[i.ID]
		i.unchanged, i.limits = d.Now().Sub(i.changedAt), d.Limits
		i.novaMayErr = d.novaMayErr
		i.obstacle, i.size = d.forecast.Obstacles[i.ID], d.forecast.Sizes[i.ID]
		i.hasLocalDisk = hasUnsharedDisk(i.Server, factsOf(i.source))
		switch {
		case i.needsColdMove():
			i.choice = d.coldChoiceFor(i, hosts, factsOf(i.source))
			if i.obstacle != nil && i.obstacle.ID != forecast.NoHostObstacle { // the others are those of a live migration
				i.obstacle = nil
			}
		case d.back == nil:
			i.choice = hosts.choiceFor(i, factsOf(i.source))
		default:
			i.home = d.back.homeOf[i.ID]
			i.choice = hosts.homeChoiceFor(i, factsOf(i.source), d.Witnesses.Known.Of(i.source) != nil)
		}
		all = append(all, i)
	}
	slices.SortFunc(all, func(a, b instance) int {
		return cmp.Or(cmp.Compare(a.source, b.source), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return all
}

// observe polls Nova, and then the monitors, so that a guest is seen which starts in between. A thorough poll also finds
// the instances that are arriving. A poll fails without the aggregates, which declare the disks that must not be copied.
func (d *Drain) observe(ctx context.Context, isThorough bool) error {
	began := d.Now()
	services, stop := prefetch.Start(ctx, d.Nova.Services)
	defer stop()
	listAggregates, stop := prefetch.Start(ctx, d.Nova.Aggregates)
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
		if err := d.observeHarm(ctx, i); err != nil {
			return err
		}
		i.postponeIfGivenWay()
		if err := d.observeFailure(ctx, i, isThorough); err != nil {
			return err
		}
	}
	aggregates, err := listAggregates()
	if err != nil {
		return fmt.Errorf("it is unknown which hosts share their disks: %w", err)
	}
	d.cloud.Aggregates.Value, d.observedAt = aggregates, began
	d.observeDisks(ctx, isThorough)
	for _, i := range d.known {
		if err := d.observeColdMove(ctx, i); err != nil {
			return err
		}
	}
	d.observeProgress(ctx) // last, so that an abort rests on the newest status
	if isThorough {
		return d.observeVolumeUsers(ctx)
	}
	return nil
}

// observeFailure reads why an instance's migration has failed. The conductor writes its message last, so a thorough poll
// reads it again.
func (d *Drain) observeFailure(ctx context.Context, i *instance, isThorough bool) error {
	m, last := i.migration, i.lastSetback().record
	hasFailed := m.Status == nova.StatusError || m.Status == nova.StatusFailed || i.hasMigration() && i.wasPutInError
	isKnown := last.ID == m.ID && last.Status == m.Status
	if !hasFailed || i.isGone || i.hasGivenWay() || isKnown && !isThorough {
		return nil
	}
	failure, err := d.Nova.MigrationFailure(ctx, m)
	if err != nil {
		return err
	}
	if last.ID == m.ID {
		i.setbacks = i.setbacks[:len(i.setbacks)-1]
	}
	i.setbacks = append(i.setbacks, setback{i.named, m, failure})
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
	listed = slices.DeleteFunc(listed, func(s nova.Server) bool { return !d.concerns(host, s.ID) })
	allocated = slices.DeleteFunc(allocated, func(id string) bool { return !d.concerns(host, id) })
	findDoubts, stop := prefetch.Start(ctx, func(ctx context.Context) (map[string]nova.Migration, error) {
		return d.Nova.LiveMigrations(ctx, host, listed, d.Now())
	})
	defer stop()
	listRecords, stop := prefetch.Start(ctx, func(ctx context.Context) ([]nova.Migration, error) {
		return d.Nova.Migrations(ctx, host, d.began.Add(-nova.MaxLiveMigrationAge))
	})
	defer stop()
	othersErr := d.observeUnlisted(ctx, host, listed, allocated, isThorough)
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

// observeUnlisted fetches the instances that have left a host, and those that have an allocation there. Unless the poll
// is thorough, one list of Nova's changes covers all that have moved earlier.
func (d *Drain) observeUnlisted(
	ctx context.Context, host string, listed []nova.Server, allocated []string, isThorough bool,
) error {
	ids := lists.Filter(allocated, func(id string) bool { return d.known[id] == nil })
	moved := map[string]bool{}
	for id, i := range d.known {
		switch state := i.judge().state; {
		case i.source != host:
		case state != Moved && state != Deleted, slices.Contains(allocated, id), i.isWatched() && isThorough:
			ids = append(ids, id)
		case i.latest.ID != 0:
			moved[id] = true
		}
	}
	ids = slices.DeleteFunc(ids, func(id string) bool {
		return slices.ContainsFunc(listed, func(s nova.Server) bool { return s.ID == id })
	})
	listChanged, stop := prefetch.Start(ctx, func(ctx context.Context) ([]nova.Server, error) {
		if len(moved) == 0 {
			return nil, nil
		}
		// Nova itself fails if its clocks differ by more than this.
		return d.Nova.ServersChangedSince(ctx, d.novaTime(d.observedAt).Add(-timing.ServiceDownTime))
	})
	defer stop()
	fetchErr := d.fetch(ctx, host, ids)
	changed, err := listChanged()
	for _, server := range changed {
		if moved[server.ID] && !server.Partial && server.Host != host {
			d.update(host, server)
		}
	}
	return cmp.Or(fetchErr, err)
}

// fetch updates instances by their IDs. One that Nova does not know is named by its ID.
func (d *Drain) fetch(ctx context.Context, host string, ids []string) error {
	servers, err := d.showEach(ctx, ids)
	for id, server := range servers {
		switch i := d.known[id]; {
		case server.ID != "":
			d.update(host, server)
		case i == nil:
			d.known[id] = &instance{ID: id, Name: id, source: host, isGone: true}
		default:
			i.isGone, i.Partial, i.TaskState = true, false, ""
		}
	}
	return err
}

// showEach returns instances by their IDs. One that Nova does not know is zero.
func (d *Drain) showEach(ctx context.Context, ids []string) (map[string]nova.Server, error) {
	return forecast.QueryEach(ctx, ids, func(ctx context.Context, id string) (nova.Server, error) {
		server, err := d.Nova.Server(ctx, id)
		if errors.Is(err, nova.ErrNotFound) {
			return nova.Server{}, nil
		}
		return server, err
	})
}

func (d *Drain) newInstance(source string) *instance {
	return &instance{source: source, cold: coldMove{isAsked: d.MovesStopped}}
}

// update takes Nova's view of an instance that concerns a host.
func (d *Drain) update(host string, server nova.Server) {
	i := d.known[server.ID]
	if i == nil || server.Host == host && !i.wasLastOn(host) { // it has arrived, so its drain begins anew
		i = d.newInstance(host)
		d.known[server.ID] = i
	}
	if !hasSameState(server, i.Server) || !i.isBusy() && !i.isMigrating() && !i.isMovingCold() {
		i.changedAt = d.Now()
	}
	i.Server, i.isGone = server, false
	if !server.Updated.IsZero() {
		i.untouched = d.novaTime(d.Now()).Sub(server.Updated)
	}
	i.wasOnSource = i.wasOnSource || server.Host == host
}

// novaTime returns the earliest time that a local one can be on Nova's clock.
func (d *Drain) novaTime(local time.Time) time.Time {
	return history.ClockOf(d.Nova.Skew()).Time(local).Timestamp()
}

func (i instance) wasLastOn(host string) bool {
	return i.source == host && (i.Host == host || i.Partial || i.isMovingCold()) // a revert is no arrival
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
			i.ranBefore = i.ranBefore || isFound && i.VMState == "active"
			d.follow(i, m)
		} else if m.ID > i.migration.ID { // another move has followed
			i.migration = nova.Migration{}
		}
		i.newestRecord, i.doubt = m.ID, doubts[id]
		if i.migration.Status == nova.StatusQueued {
			queued = append(queued, i)
		} else if i.migration.UnderWay() && d.Now().Sub(i.changedAt) <= d.patience() {
			queueAdvances = true
		}
	}
	for _, i := range queued {
		if queueAdvances {
			i.changedAt = d.Now()
		}
	}
}

// follow takes the current record of an instance's migration. The source saves the bytes of memory and disk that it has
// copied every five seconds (nova/virt/libvirt/migration.py, save_stats). An operator's timeout runs regardless,
// unless the migration can no longer be aborted.
func (d *Drain) follow(i *instance, m nova.Migration) {
	hasNewStatus := m.ID != i.migration.ID || m.Status != i.migration.Status
	if m.ID != i.migration.ID {
		i.transfer, i.aftermath = transfer{}, aftermath{}
	}
	hasTimeout := d.Timeout > 0 && !i.mayBeForced()
	isAdvancing := !hasTimeout && !m.Updated.Equal(i.migration.Updated)
	if hasNewStatus || isAdvancing {
		i.changedAt = d.Now()
	}
	if hasNewStatus {
		i.statusAt = d.Now()
	}
	if hasNewStatus && m.Dest != "" && !m.UnderWay() {
		i.copyEndedAt = d.Now()
	}
	i.migration, i.latest = m, m
}
