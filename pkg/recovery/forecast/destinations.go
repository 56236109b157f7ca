package forecast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// This file serves an evacuation that has to name its destinations.

// Forecast returns the forecast by which an evacuation orders its destinations. It is nil if s is.
func (s *Scheduler) Forecast() evacuate.Forecast {
	if s == nil {
		return nil
	}
	return func() evacuate.Outlook {
		return outlook{s, map[string]*hostCapacity{}, map[string][]string{}, map[string][]string{}}
	}
}

// outlook implements evacuate.Outlook.
type outlook struct {
	*Scheduler
	// changed has copies of the hosts on which instances have arrived, and added the hosts of each such instance.
	changed map[string]*hostCapacity
	added   map[string][]string
	// probes has the instances that may be pinned to another zone than the host that they ask for, by that host.
	probes map[string][]string
}

func (o outlook) Add(instanceID, host string) {
	inst, known := o.instances[instanceID]
	h := o.hosts[host]
	if !known || h == nil || slices.Contains(o.added[instanceID], host) {
		return
	}
	o.added[instanceID] = append(o.added[instanceID], host)
	if h.consumers[instanceID] != nil {
		return
	}
	if o.changed[host] == nil {
		o.changed[host] = h.clone()
	}
	o.changed[host].add(inst)
}

func (o outlook) Request(instanceID, host string) {
	h, origin := o.hosts[host], o.origin[instanceID]
	switch {
	case h == nil || origin == nil:
	case h.zone == origin.zone, o.instances[instanceID].pin.Known, h.consumers[instanceID] != nil:
		o.Add(instanceID, host)
	case !slices.Contains(o.probes[host], instanceID):
		o.probes[host] = append(o.probes[host], instanceID)
	}
}

func (o outlook) Fit(instanceID, host string) evacuate.Fit {
	inst, known := o.instances[instanceID]
	h := o.current(host)
	if !known || h == nil {
		return evacuate.Fit{}
	}
	fit := evacuate.Fit{Refused: h.shortage(inst) != "", Free: h.timesFree(inst.needs)}
	if len(o.probes[host]) > 0 {
		h = h.clone()
		for _, id := range o.probes[host] {
			h.add(o.instances[id])
		}
		fit.Probed = fit.Free - h.timesFree(inst.needs)
	}
	switch inst.softGroup.Policy {
	case softAntiAffinity:
		fit.Crowding = h.members[inst.softGroup.ID]
	case softAffinity:
		fit.Crowding = -h.members[inst.softGroup.ID]
	}
	return fit
}

// current returns a host with its arrivals, or nil if the forecast does not know it.
func (o outlook) current(host string) *hostCapacity { return cmp.Or(o.changed[host], o.hosts[host]) }

// timesFree returns how many times the host's free resources cover the needs.
func (h *hostCapacity) timesFree(needs []need) (times float64) {
	for i, n := range needs {
		if covered := float64(h.free[n.class]) / float64(max(n.amount, 1)); i == 0 || covered < times {
			times = covered
		}
	}
	return times
}

// HasRoom places the instances on copies of the hosts, the largest first. The real requests come in another order and
// pack less tightly, so the room is enough only if each instance would then fit once more.
func (o outlook) HasRoom(hosts, instances []string) bool {
	var copies []*hostCapacity
	for _, host := range hosts {
		if h := o.current(host); h != nil {
			h = h.clone()
			h.usable, copies = true, append(copies, h)
		}
	}
	p := newPool(copies, func(*hostCapacity) bool { return true })
	var rivals []instance
	for _, id := range instances {
		if inst, known := o.instances[id]; known && o.added[id] == nil && p.best(inst) != nil {
			rivals = append(rivals, inst)
		}
	}
	moves, unplaced := p.fit(rivals)
	for _, m := range moves {
		m.to.members[m.instance.group.ID]-- // or its group would refuse it once more
	}
	return len(unplaced) == 0 && !slices.ContainsFunc(rivals, func(inst instance) bool { return p.best(inst) == nil })
}

// capacityMaxAge is for how long the evacuations of several hosts share one query of the cloud's capacity.
const capacityMaxAge = 20 * time.Second

// Forecaster makes the forecasts of a supervisor's evacuations. It is safe for concurrent use.
type Forecaster struct {
	client   *nova.Client
	settings settings.Settings
	// turn admits one caller to the following fields.
	turn      chan struct{}
	capacity  Cloud
	queriedAt time.Time
}

// NewForecaster returns a Forecaster that has sent no request yet.
func NewForecaster(client *nova.Client, s settings.Settings) *Forecaster {
	return &Forecaster{client: client, settings: s, turn: make(chan struct{}, 1)}
}

var errNotQueried = errors.New("not queried")

// Of returns the forecast for the instances of a host. It is nil if the cloud has no placement. Unlike the capacity
// check, it lists no other host's instances, and no volumes: placement shows where the members of a group are.
func (f *Forecaster) Of(ctx context.Context, host string) (evacuate.Forecast, error) {
	cloud, err := f.recentCapacity(ctx)
	if err != nil || cloud.NoPlacement {
		return nil, err
	}
	servers, err := f.client.ServersWithPins(ctx, host)
	if err != nil {
		return nil, err
	}
	cloud.Instances = map[string]Result[[]nova.Server]{}
	for _, h := range cloud.Placement.Value.Hypervisors {
		others := cloud.Instances[h.Host]
		for id := range cloud.Placement.Value.Usage[h.ID].Allocations {
			others.Value = append(others.Value, nova.Server{ID: id, Partial: true})
		}
		cloud.Instances[h.Host] = others
	}
	cloud.Instances[host] = ResultOf(servers, nil)
	cloud.queryImages(ctx, f.client)
	cloud.Volumes.Err = errNotQueried
	cloud.StopsEvacuated, _ = f.client.CanEvacuateStopped(ctx) // Nova's version is known by now
	return NewScheduler(Facts{Cloud: &cloud, Supervisor: f.settings, IgnoresDisks: true}).Forecast(), nil
}

// recentCapacity returns the facts that all hosts' forecasts have in common.
func (f *Forecaster) recentCapacity(ctx context.Context) (Cloud, error) {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return Cloud{}, ctx.Err()
	}
	if time.Since(f.queriedAt) < capacityMaxAge {
		return f.capacity, nil
	}
	cloud := Cloud{Services: ResultOf(f.client.Services(ctx))}
	cloud.queryCapacity(ctx, f.client)
	if err := errors.Join(cloud.Services.Err, cloud.Placement.Err); err != nil {
		return Cloud{}, fmt.Errorf("query the capacity of the hosts: %w", err)
	}
	f.capacity, f.queriedAt = cloud, time.Now()
	return cloud, nil
}
