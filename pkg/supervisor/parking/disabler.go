package parking

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Services is the part of the Nova API with which hosts are disabled for their maintenance.
type Services interface {
	Services(ctx context.Context) ([]nova.Service, error)
	Disable(ctx context.Context, service nova.Service, reason string) error
	Enable(ctx context.Context, service nova.Service) error
}

// DisablerOptions are the dependencies of a Disabler.
type DisablerOptions struct {
	Nova Services
	// LastRoster returns a recent Roster without a query. ReadRoster reads the current one.
	LastRoster func() Roster
	ReadRoster func(ctx context.Context) (Roster, error)
	// LastRecords returns recent records without a query.
	LastRecords func() []record.Stored
	// Directory resolves names against Nova's services.
	Directory func(services []nova.Service) hostname.Directory
	// EnsureQuorum returns an error unless this node has quorum.
	EnsureQuorum func(ctx context.Context) error
	Now          func() time.Time
	Log          *logrus.Entry
}

// strayReasonTime is how long a host keeps nova.MaintenanceReason although no window was seen for it. The command
// disables all its hosts before it writes the first window.
const strayReasonTime = timing.DownDetection

// Disabler keeps the hosts in maintenance disabled in Nova, and enables them afterwards. It catches up with what
// the command could not do, and with a maintenance that has ended in another way. It does not poll: it acts on the
// lists of services that its supervisor fetches anyway. Every supervisor runs one.
type Disabler struct {
	DisablerOptions
	wake loop.Wakeup

	mu sync.Mutex
	// enableAt has, by Nova's name, from when a host may be enabled once it has no window.
	enableAt map[string]time.Time
}

// NewDisabler returns a Disabler that is ready to run.
func NewDisabler(o DisablerOptions) *Disabler {
	return &Disabler{DisablerOptions: o, wake: make(loop.Wakeup, 1)}
}

// OnServices takes a list of Nova's services. It does not block.
func (d *Disabler) OnServices(services []nova.Service) {
	if disable, enable := d.plan(d.LastRoster(), services); len(disable)+len(enable) > 0 {
		d.wake.Signal()
	}
}

// Run acts until ctx ends.
func (d *Disabler) Run(ctx context.Context) {
	var failures loop.FailureLog
	for {
		select {
		case <-d.wake:
		case <-ctx.Done():
			return
		}
		if err := d.catchUp(ctx); ctx.Err() == nil {
			failures.Observe(err, d.Log, "disable the hosts in maintenance, or enable those whose maintenance is over")
		}
		loop.Sleep(ctx, pollInterval)
		select {
		case <-d.wake: // its own list may have caused that, and the next one shows what remains
		default:
		}
	}
}

// catchUp makes the changes that are due. Nova's API has no preconditions, so the services are read last.
func (d *Disabler) catchUp(ctx context.Context) error {
	if err := d.EnsureQuorum(ctx); err != nil {
		return err
	}
	roster, err := d.ReadRoster(ctx)
	if err != nil {
		return err
	}
	services, err := d.Nova.Services(ctx)
	if err != nil {
		return err
	}
	disable, enable := d.plan(roster, services)
	var errs []error
	for _, service := range disable {
		d.Log.WithField("host", service.Host).Info("the host is in maintenance: disabling it in Nova")
		errs = append(errs, d.Nova.Disable(ctx, service, nova.MaintenanceReason))
	}
	for _, service := range enable {
		d.Log.WithField("host", service.Host).Info("the host's maintenance is over: enabling it in Nova")
		errs = append(errs, d.Nova.Enable(ctx, service))
	}
	return errors.Join(errs...)
}

// plan returns the services to disable and to enable now. Several clusters may share one Nova, so it enables only this
// cluster's nodes, and the hosts whose windows it has seen.
func (d *Disabler) plan(roster Roster, services []nova.Service) (disable, enable []nova.Service) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.enableAt
	d.enableAt = map[string]time.Time{}
	hasReason := func(s nova.Service) bool { return s.WhyDisabled() == nova.ForMaintenance }
	if !roster.HasMaintenance() && !slices.ContainsFunc(services, hasReason) {
		return nil, nil
	}
	directory, now := d.Directory(services), d.Now()
	inMaintenance, nodes := roster.InMaintenance(directory, now), servicesOf(roster.nodes, directory, now)
	for _, service := range directory.Services {
		_, hasWindow := inMaintenance[service.Host]
		_, isNode := nodes[service.Host]
		enableAt, isKnown := before[service.Host]
		switch {
		case hasWindow:
			d.enableAt[service.Host] = now
			if service.MayReplace(nova.BeginMaintenance) {
				disable = append(disable, service)
			}
		case service.WhyDisabled() != nova.ForMaintenance:
		case isKnown:
			d.enableAt[service.Host] = enableAt
			if service.MayEnable(nova.EndMaintenance) && !now.Before(enableAt) {
				enable = append(enable, service)
			}
		case isNode:
			d.enableAt[service.Host] = now.Add(strayReasonTime)
		}
	}
	if len(disable)+len(enable) == 0 {
		return nil, nil
	}
	records := directory.ByHost(d.LastRecords())
	mustWait := func(s nova.Service) bool { return AwaitsForcedDown(s, records[s.Host]) }
	return slices.DeleteFunc(disable, mustWait), slices.DeleteFunc(enable, mustWait)
}

// AwaitsForcedDown reports whether a maintenance must leave a service alone, given its host's records. The host is known
// to be off, and its evacuation has yet to force it down. Until then, any change would pass for a heartbeat after the
// fencing, and stop the evacuation. Nova schedules nothing to a host that is down.
func AwaitsForcedDown(service nova.Service, records []record.Stored) bool {
	isUnfinished := func(r record.Stored) bool { return r.Err == nil && r.Unfinished() }
	return !service.Up && !service.ForcedDown && slices.ContainsFunc(records, isUnfinished)
}
