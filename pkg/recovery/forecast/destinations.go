package forecast

import (
	"context"
	"errors"
	"fmt"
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
	return func() evacuate.Outlook { return outlook{s, map[string]*hostCapacity{}, map[[2]string]bool{}} }
}

// outlook implements evacuate.Outlook.
type outlook struct {
	*Scheduler
	// changed has copies of the hosts on which instances have arrived, and added those instances with their hosts.
	changed map[string]*hostCapacity
	added   map[[2]string]bool
}

func (o outlook) Add(instanceID, host string) {
	inst, known := o.instances[instanceID]
	h := o.hosts[host]
	if !known || h == nil || h.consumers[instanceID] != nil || o.added[[2]string{instanceID, host}] {
		return
	}
	if o.changed[host] == nil {
		o.changed[host] = h.clone()
	}
	o.changed[host].add(inst)
	o.added[[2]string{instanceID, host}] = true
}

func (o outlook) Fit(instanceID, host string) evacuate.Fit {
	inst, known := o.instances[instanceID]
	h, isChanged := o.changed[host]
	if !isChanged {
		h = o.hosts[host]
	}
	if !known || h == nil {
		return evacuate.Fit{}
	}
	fit := evacuate.Fit{Refused: h.shortage(inst) != "", Free: h.freeShare(inst.needs)}
	switch inst.softGroup.Policy {
	case softAntiAffinity:
		fit.Crowding = h.members[inst.softGroup.ID]
	case softAffinity:
		fit.Crowding = -h.members[inst.softGroup.ID]
	}
	return fit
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
	return NewScheduler(Facts{Cloud: &cloud, Supervisor: f.settings}).Forecast(), nil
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
