package drain

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/prefetch"
)

// Plan returns a Drain whose Report says what is expected. It changes nothing.
func Plan(ctx context.Context, o Options) (*Drain, error) { return newDrain(o).plan(ctx) }

func newDrain(o Options) *Drain {
	return &Drain{Options: o, began: o.Now(), requestedAt: o.Now(), observedAt: o.Now(),
		before: map[string]nova.Service{}, known: map[string]*instance{}}
}

func (d *Drain) plan(ctx context.Context) (*Drain, error) {
	if d.MovesStopped {
		if err := d.findColdMoves(ctx); err != nil {
			return nil, err
		}
	}
	if err := d.observe(ctx, true); err != nil {
		return nil, err
	}
	var err error
	if d.novaMayErr, err = d.Nova.MayErrAfterRollback(ctx); err != nil {
		return nil, err
	}
	for _, i := range d.instances() {
		if !d.before[i.source].Up && (i.HasGuest() || i.needsColdMove() || i.isMovingCold()) {
			return nil, fmt.Errorf("%w: no instance can migrate without the nova-compute of %s", ErrHostDown, i.source)
		}
	}
	d.wereEnabled = lists.Filter(d.Hosts, func(host string) bool { return d.before[host].Enabled })
	listPools, stop := prefetch.Start(ctx, d.Nova.VolumePools)
	defer stop()
	d.queryCloud(ctx)
	pools, _ := listPools() // a pool that is missing gets a warning
	if d.back == nil {      // the sources of a way back stay on
		d.findStorage(pools)
	}
	if err := d.observeVolumeUsers(ctx); err != nil {
		return nil, err
	}
	if err := d.findEvacuations(ctx); err != nil {
		return nil, err
	}
	d.predict()
	if d.ForcesCompletion {
		d.note("if a migration does not converge, --force-complete " + ForceHazard)
	}
	servers := d.cloud.ListedInstances()
	for _, i := range d.known { // also the guests that only libvirt knows
		servers = append(servers, i.Server)
	}
	d.notes = append(d.notes, d.MayGoDown.Warnings(ctx, d.Nova, servers, d.cloud.HostFacts())...)
	return d, ctx.Err()
}

// queryCloud reads the whole cloud.
func (d *Drain) queryCloud(ctx context.Context) {
	declarations := d.cloud.Aggregates
	d.cloud.Services.Value = d.services
	d.cloud.QueryInventory(ctx, d.Nova, d.Settings.Policy.Rules)
	d.cloud.Aggregates = declarations // those of the last poll, which never has an error
	ofSources := d.cloud.Disks
	d.cloud.QueryDisks(ctx, d.Nova, d.Settings.Policy.Rules, d.Witnesses.Monitors, d.marks)
	d.cloud.Disks = d.cloud.Disks.With(ofSources) // those also cover the instances that have left
	d.allowCopies()
	factsOf, unknown := d.cloud.HostFacts(), map[string]nova.Server{}
	for id, i := range d.known {
		if _, missing := factsOf(i.source).HasDiskOf(i.Server); missing == rules.RootDisk {
			unknown[id] = i.Server
		}
	}
	maps.Copy(d.cloud.RootOnVolume.Value, forecast.QueryInstances(ctx, unknown, d.Nova.RootOnVolume).Value)
}

// predict makes the forecast for the instances that have yet to move, and for those that have failed to. The way back
// needs none: it has no host to choose, and takes none out of use.
func (d *Drain) predict() {
	if d.back != nil {
		d.isForecastStale = false
		return
	}
	var first, last []nova.Server
	factsOf := d.cloud.HostFacts()
	for _, server := range d.cloud.ListedInstances() { // only this list has the pins
		switch i := d.known[server.ID]; {
		case i == nil || !i.judge().needsHost():
		case d.MayGoDown.Select(server, factsOf(i.source)), i.needsColdMove():
			last = append(last, server)
		default:
			first = append(first, server)
		}
	}
	facts := forecast.Facts{Cloud: &d.cloud, Supervisor: d.Settings, Unhealthy: d.Unhealthy, Disarmed: d.windows}
	d.forecast, d.isForecastStale = forecast.Drain(facts, d.Hosts, first, last), false
	if d.forecast.Room == nil {
		d.note("placement does not answer, so it is unknown where the instances fit, now or after a failure")
	}
	if hosts := d.unlistedHosts(); len(hosts) > 0 {
		d.note("Nova does not list the instances of " + hostname.Abridged(hosts, hostname.MaxNamed) +
			", so it is unknown whether the remaining hosts could absorb a failure")
	}
	if err := d.cloud.Groups.Err; err != nil {
		d.note("the server groups are unknown: " + err.Error())
	}
}

// unlistedHosts returns the hosts whose instances the forecast lacks.
func (d *Drain) unlistedHosts() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.cloud.Instances)), func(host string) bool {
		return d.cloud.Instances[host].Err == nil
	})
}

func (v verdict) needsHost() bool {
	wasRejected := slices.Contains([]Cause{Failed, Refused, LocalDisk}, v.cause)
	return !v.isElsewhere() && (v.state == Waiting || v.state == Busy || wasRejected)
}

// findEvacuations notes the evacuations whose room the drain would take. Their instances are down, so they come first.
// An evacuation that is held may wait for days, and for this very drain.
func (d *Drain) findEvacuations(ctx context.Context) error {
	records, windows, err := d.Records(ctx)
	if err != nil {
		return err
	}
	d.windows = windows
	for _, r := range records {
		awaitsCapacity, err := d.awaitsCapacity(ctx, r.Record)
		if err != nil {
			return err
		}
		_, isDisarmed := hostname.Disarmed(windows, r.Record, r.Host)
		isPostponed := isDisarmed && r.Phase != record.Evacuating && r.Hold != record.Resumed
		switch {
		case r.Err != nil:
			d.note("the record of " + r.Host + " is malformed, and its evacuation may need the room that this drain takes")
		case !r.Unfinished() && !awaitsCapacity:
		case r.OnHold(), r.Hold == record.HeldBySource, isPostponed:
			d.note("the evacuation of " + r.Host + " is held, and may need the room that this drain takes")
		default:
			d.evacuating = append(d.evacuating, r.Host)
			d.note("no drain begins while the evacuation of " + r.Host + " is under way or waits for capacity")
		}
	}
	return nil
}

// awaitsCapacity reports whether an evacuation has left instances on their host because the scheduler found no other.
func (d *Drain) awaitsCapacity(ctx context.Context, r record.Record) (bool, error) {
	if !r.InstancesWait() {
		return false, nil
	}
	var inError []string
	for _, i := range d.cloud.ListedInstances() {
		if hostname.Of(r).Matches(i.Host) && i.VMState == "error" {
			inError = append(inError, i.ID)
		}
	}
	servers, err := d.showEach(ctx, inError) // a list may lack the faults
	return slices.ContainsFunc(slices.Collect(maps.Values(servers)), func(i nova.Server) bool {
		return forecast.FailedToEvacuate(i, d.before[i.Host]) && forecast.FoundNoHost(i)
	}), err
}
