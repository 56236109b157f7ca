package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the duties that the supervisors of TestChaos have in the recommended configuration
//
// No host of this world leaves its cluster cleanly, and none is a full member. TestChaosOutages shows that those are
// handled. Here, no failure may pass for either.

const recommendedDuties = supervisor.Parking | supervisor.Disabling | supervisor.NotingGates |
	supervisor.JudgingCauses | supervisor.Forecasting | supervisor.FindingDisks | supervisor.ProbingAddresses

// askCluster is one call of a tool of Pacemaker. It takes a moment, and fails now and then.
func (p *process) askCluster(what string) error {
	id := p.w.nthMoment(p.id + " " + what)
	p.w.pause(id, time.Millisecond, 30*time.Millisecond)
	if p.w.chance(id) < 0.05 {
		return errors.New("the cluster does not answer")
	}
	return p.awaitRunnable()
}

// WhyFenced decides what this world's hook always leaves open.
func (p *process) WhyFenced(_ context.Context, node string) (record.Cause, error) {
	return record.HasFailed, p.askCluster("why fenced " + node)
}

func (p *process) CanUnpark(context.Context, cluster.View) (bool, error) {
	return true, p.askCluster("can unpark")
}

func (p *process) Park(_ context.Context, node string) error {
	return p.forbid("parks " + node + ", which has not left cleanly")
}

func (p *process) Unpark(_ context.Context, node string, _ cluster.Connection) error {
	return p.forbid("unparks " + node + ", which is not parked")
}

func (p *process) SetAway(_ context.Context, node string, isAway bool) error {
	err := p.askCluster("away " + node)
	if err == nil {
		p.w.mu.Lock()
		defer p.w.mu.Unlock()
		p.w.machines[p.w.hostOfNode(node)].isAway = isAway
	}
	return err
}

func (p *process) GatedMembers(context.Context) ([]string, error) { return nil, p.awaitRunnable() }

func (p *process) NoteGatedMembers(_ context.Context, nodes []string) error {
	return p.forbid(fmt.Sprint("notes ", nodes, " as full members"))
}

// forbid notes what a process does as a violation, unless the process is dead.
func (p *process) forbid(deed string) error {
	err := p.awaitRunnable()
	if err == nil {
		p.w.violate("%s %s", p.id, deed)
	}
	return err
}

func (p *process) forecast(ctx context.Context, source string) (outlook evacuate.Forecast, err error) {
	err = p.request(ctx, "services", "forecast for "+source, func() error {
		services, err := p.direct().Services(ctx)
		outlook = roomyForecast(ctx, p.direct().Direct, services)
		return err
	})
	if err != nil {
		return nil, err
	}
	return outlook, nil
}

// roomyForecast gives the product's scheduler the cloud's allocations. Each host seems to have room for all instances.
func roomyForecast(ctx context.Context, api novasim.Direct, services []nova.Service) evacuate.Forecast {
	cloud := forecast.Cloud{
		Services: forecast.ResultOf(services, nil), Aggregates: forecast.ResultOf(api.Aggregates(ctx)),
		Instances: map[string]forecast.Result[[]nova.Server]{},
	}
	cloud.Volumes.Err = errors.ErrUnsupported
	placement := &cloud.Placement.Value
	placement.Usage = map[string]nova.ProviderUsage{}
	for _, service := range services {
		host := service.Host
		usage := nova.ProviderUsage{Inventories: map[string]nova.Inventory{"MEMORY_MB": {Total: 64 << 10, Ratio: 1}},
			Allocations: map[string]map[string]int64{}}
		for _, id := range api.Cloud.AllocatedOn(host) {
			usage.Allocations[id] = map[string]int64{"MEMORY_MB": 512}
		}
		placement.Hypervisors = append(placement.Hypervisors, nova.Hypervisor{ID: host, Host: host})
		placement.Providers = append(placement.Providers, nova.Provider{ID: host, Root: host})
		placement.Usage[host], cloud.Instances[host] = usage, forecast.ResultOf(api.Servers(ctx, host))
	}
	return forecast.NewScheduler(forecast.Facts{Cloud: &cloud, Supervisor: defaultSettings()}).Forecast()
}

// probeNoAddress is Options.Probe: the simulated Nova has no addresses of its hosts.
func probeNoAddress(context.Context, string) cluster.ProbeResult { return cluster.NotProbed }

// addConnections adds what the keeper of parked hosts reads to a coverage.
func (w *world) addConnections(c *cluster.Coverage) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, host := range w.hosts {
		m, node := w.machines[host], w.names[host].node
		cover := c.Nodes[node]
		cover.Connection.DroppedAt = m.droppedAt
		if m.connected(time.Now()) {
			cover.Connection.State = cluster.Connected
		}
		c.Nodes[node] = cover
		if m.isAway {
			c.Away = append(c.Away, node)
		}
	}
}
