package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a site with all that docs/installing.md recommends, and with instance monitors: see site.go

// What only the supervisors of such a site do. A run counts these among its faults.
const (
	didPurge    = "(a purge of a queue)"
	didForecast = "(a forecast that knows its instances)"
	didRestart  = "(a restart of a crashed guest)"
	didVerify   = "(a probe of an evacuated guest)"
)

func (s *site) note(what string) { s.locked(func() { s.faults[what]++ }) }

// recommend gives a supervisor the default settings, the broker, the forecast and the monitors.
func (p *siteProcess) recommend(o *supervisor.Options) {
	o.Settings = defaultSettings()
	p.s.chooseLocalDisks(o)
	o.Policy.Rules.Restarts = rules.Restarts{{Action: rules.Restart, What: rules.All}}
	o.Policy.Rules.Hangs = p.s.hungGuests.rules
	o.Broker, o.Forecast, o.Connections = p, p.forecast, siteConnections{p}
	p.monitorWith(o)
	o.Probe = probeNoAddress
}

func (p *siteProcess) monitorWith(o *supervisor.Options) {
	p.monitors = novasim.Monitors{OnReport: p.askMonitor, OnDisks: p.askDisks, OnGuests: p.askGuests,
		OnKeepalive: p.openKeepalive, OnSample: p.askSample}
	o.InstanceMonitor, o.ConnectMonitors = true, p.monitors.Connect
}

// sharingHosts returns the hosts on shared storage. At half of the recommended sites the last host has local disks. Only
// then must an evacuation name its destinations, which it orders by the forecast.
func (s *site) sharingHosts() []*siteHost {
	if s.recommended && s.chance("a host with local disks") < 0.5 {
		return s.computes[:len(s.computes)-1]
	}
	return s.computes
}

// restartOnRequest is the host's restart watch. runCluster starts nova-compute again. The caller has locked the site.
func (s *site) restartOnRequest(h *siteHost, r record.Record) {
	watches := s.recommended && h.computeStarted && h.link == connected && !h.cut.cluster
	if watches && r.RequestsRestart() && r.RestartID() != h.lastRestart {
		s.log("%s restarts its nova-compute, as its record asks", h.name)
		h.lastRestart, h.computeStarted = r.RestartID(), false
		_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Compute: "kill"})
	}
}

// PurgeQueues fails while RabbitMQ is stopped. The cloud reports a purge of a queue that is in use.
func (p *siteProcess) PurgeQueues(ctx context.Context, host string, scope broker.Scope) (broker.Confirmation, error) {
	runs := false
	if err := p.inCluster("purge "+host, func(s *site) { runs = s.brokerRuns() }); err != nil || !runs {
		return broker.Unconfirmed, broker.ErrUnavailable
	}
	p.s.note(didPurge)
	return p.s.cloud.PurgeQueues(ctx, host, scope)
}

func (p *siteProcess) forecast(ctx context.Context, source string) (evacuate.Forecast, error) {
	services, err := p.Services(ctx)
	if err != nil {
		return nil, err
	}
	outlook := roomyForecast(ctx, p.Direct, services)
	if instances, _ := p.Direct.Servers(ctx, source); slices.ContainsFunc(instances, func(i nova.Server) bool {
		fit := outlook().Fit(i.ID, p.s.computes[0].name)
		return !fit.Refused && fit.Free > 0
	}) {
		p.s.note(didForecast)
	}
	return outlook, nil
}

// reachesMonitor reports whether the process reaches a host's monitor over the cluster's network.
func (p *siteProcess) reachesMonitor(host string) (reaches bool) {
	// A question may still use the key of a node whose name in Nova has become known meanwhile. No machine has that name.
	isReached := func(h *siteHost) bool { return h.name == host && h.daemonRuns() && !h.cut.cluster }
	p.s.locked(func() { reaches = slices.ContainsFunc(p.s.computes, isReached) })
	return reaches && !p.s.silences.isBlind(p.node) && !p.dead.Load()
}

func (p *siteProcess) askMonitor(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
	if !p.reachesMonitor(node.Name) {
		return instancemonitor.Report{}, instancemonitor.ErrSilent
	}
	report, err := p.s.cloud.Monitor(node.Name)
	if err == nil {
		p.s.locked(func() { report.Machine = p.s.compute(node.Name).machine() })
		report.Pulses = p.s.pulsesOf(node.Name, report.Domains)
	}
	return report, err
}

func (p *siteProcess) askDisks(
	ctx context.Context, host string, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	p.s.pause(p.drawName("disks of "+q.Source+" on "+host), 50*time.Millisecond, 300*time.Millisecond)
	return p.s.answerDisks(ctx, host, q, !p.reachesMonitor(host))
}

func (p *siteProcess) InstanceIDsOn(ctx context.Context, host string) ([]string, error) {
	return inNova(p, "ids "+host, func() ([]string, error) { return p.Direct.InstanceIDsOn(ctx, host) })
}

func (p *siteProcess) Diagnostics(ctx context.Context, id string) (nova.Diagnostics, error) {
	p.s.note(didVerify)
	return inNova(p, "diagnostics "+id, func() (nova.Diagnostics, error) { return p.Direct.Diagnostics(ctx, id) })
}

// Start is the restart of a crashed guest. No shutdown, boot or blackout may pass for a crash.
func (p *siteProcess) Start(ctx context.Context, id string) error {
	return p.change("start "+id, func() error {
		if _, hasCrashed := p.s.crashed.Load(id); !hasCrashed {
			p.s.violate("%s restarts %.8s, whose guest has not crashed", p.node, id)
		}
		p.s.note(didRestart)
		return p.Direct.Start(ctx, id)
	})
}
